/* requests.h - takes the commands of this node's clients to the cluster, and brings their results back.
 *
 * This header is for the node around the module. Connections use pipeline.h. To learn how the module works, read
 * request.h, batch.h and writes.c, in that order. The module does no I/O of its own. Loop thread. */
#pragma once
#include "store/base/slice.h"
#include "raft/io/histogram.h"
#include "store/store.h"

#define REQUESTS_TICK_MS 10          /* Deadlines and retries are checked this often while requests are pending. */
#define REQUESTS_LONG_SCRIPT_MS 400  /* A script that runs this long extends the deadlines of other requests, */
#define REQUESTS_EXCUSE_MS_MAX 10000 /* by at most this much. */

struct requests;

/* The simulator sets smaller budgets. The first three are in units of store/base/work.h. */
struct requests_budgets {
    uint32_t entry;        /* A batch of writes is cut short beyond this. */
    uint32_t reads;        /* For the reads that are run in one go. */
    uint32_t free_read;    /* A read within this is run even when that budget is used up. */
    uint32_t replay_bytes; /* Of the entries that one dry run replays (proposer.h). */
    uint32_t slice_us;     /* Work that is not replicated stops or yields after this time. */
};
#define REQUESTS_BUDGETS ((struct requests_budgets){4000000, 1000000, 2000, 256u << 10, 5000})

struct blob;

/* What the node provides. The node may change the limits and conditions at any time. */
struct requests_owner {
    struct replica *replica;
    struct store *store;
    struct listeners *listeners;
    uint64_t id, start;

    size_t queue_bytes_max, dirty_bytes_max, value_bytes_max;
    uint64_t quota_bytes; /* 0: none. Change it with requests_set_quota(). */
    struct requests_budgets budgets;

    bool is_held;       /* This node leads, but must check the Unix time before it serves requests. */
    bool awaits_clocks; /* This node leads, but has not read the voters' wall clocks yet. */
    bool is_diverged;   /* This node's state may be wrong, so the node serves no data. */
    bool has_manual_clock, waits_on_manual_clock;
    uint64_t script_begun_ms; /* Of the earliest script that a peer has announced and still runs; 0: none. */

    void *ctx;
    uint64_t (*now_ms)(void *ctx);
    uint64_t (*now_us)(void *ctx);
    uint64_t (*clock_ms)(void *ctx);                      /* The best guess of the replicated clock. */
    void (*stamp)(void *ctx, uint8_t *batch, size_t len); /* Completes the header of a batch for the log. */
    /* Optional. Appends the Unix time to finished entries, whose bytes may move. */
    void (*add_time)(void *ctx, struct blob *const *entries, size_t n);
    void (*log)(void *ctx, int level, const char *text);
    void (*store_failed)(void *ctx, int rc);
};

/* Counted since startup. The histograms are about batches. */
struct requests_stats {
    uint64_t pending_writes, pending_reads; /* Of clients, at present. Blocked requests do not count. */
    uint64_t proposed, forwarded, resent, duplicates;
    uint64_t reads_by_index, reads_forwarded; /* Reads that this follower ran itself, and that the leader ran for it. */
    struct histogram queue_times;             /* From the arrival of the oldest request until the batch is sent. */
    struct histogram commit_times;            /* From sending writes until their outcomes are known. */
    struct histogram round_times;             /* On the leader, until leadership is confirmed for reads. */
    struct histogram replication_times;       /* On the leader, from the proposal until a majority has the entry. */
    struct histogram apply_times;
};

/* The owner is borrowed until requests_close(). NULL: out of memory. */
struct requests *requests_open(struct requests_owner *owner);
/* Fails the requests that are left. Accepts NULL. */
void requests_close(struct requests *q);
/* Rejects new requests, and fails those that are queued or blocked. The others may still finish. */
void requests_stop(struct requests *q);

/* Does all that is due: runs reads, fails expired requests and sends batches. Call it in each loop iteration. */
void requests_flush(struct requests *q);
/* The time until the next flush is needed, if no other event comes first. UINT64_MAX: none is needed. */
uint64_t requests_wait_ms(const struct requests *q);
/* Call it several times a second. */
void requests_housekeep(struct requests *q);

/* ---- Events of Raft ---- */

/* The leader, the term or a link may have changed. */
void requests_route_changed(struct requests *q);
/* Ignores frames of other modules, and of newer versions. */
void requests_receive(struct requests *q, uint64_t from, uint8_t kind, struct bytes frame);
/* Call it for each read_ready() of the replica. */
void requests_read_ready(struct requests *q, uint64_t ticket, bool ok);

struct applied_entry {
    struct batch_header header;
    uint64_t index, begun_us, done_us;
    enum store_applied result;
    struct bytes outcomes;
    struct bytes events; /* As in PEER_EVENTS. Empty unless this node leads. */
};

/* Call it before the entry is applied, when its first three fields are set. Returns what store_use_original() needs. */
struct bytes requests_before_apply(struct requests *q, const struct applied_entry *e);
void requests_after_apply(struct requests *q, const struct applied_entry *e);
/* A snapshot has replaced the state. */
void requests_after_install(struct requests *q);

/* ---- Other calls of the node ---- */

/* Sends a write of the node itself, which has no deadline and no reply. It is dropped if memory runs out. */
void requests_post(struct requests *q, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes arg);
/* A node has run a script. If that took long, no request expires until the script's writes have had time to apply. */
void requests_excuse(struct requests *q, uint64_t begun_ms, uint64_t ended_ms);
void requests_set_quota(struct requests *q, uint64_t bytes);

const struct requests_stats *requests_stats(const struct requests *q);
size_t requests_n_waiting(const struct requests *q); /* The blocked requests. */
uint64_t requests_now_us(const struct requests *q);
/* A new slice of time for work that is not replicated. */
struct slice requests_slice(const struct requests *q);
/* The clock for the timeouts of blocked reads. */
uint64_t requests_wait_clock_ms(const struct requests *q);
/* Is no request left, except blocked ones? */
bool requests_idle(const struct requests *q);
bool requests_may_serve(const struct requests *q);
bool requests_is_diverged(const struct requests *q);
/* Is a write of the node itself pending, or is the node shutting down? */
bool requests_has_own_work(const struct requests *q);
/* Has a write expired after a second without a reply to any write? The next reply ends that. */
bool requests_stuck(const struct requests *q);
/* Has the leader paused its appends? And does it reject or delay some writes? See admission.h. */
bool requests_are_paused(const struct requests *q);
bool requests_are_restricted(const struct requests *q);

/* The cause of the latest REQUEST_NO_SPACE. Both numbers are 0 if it was a full disk. */
struct exceeded_quota {
    uint64_t data_bytes, quota_bytes;
};
struct exceeded_quota requests_exceeded_quota(const struct requests *q);
#define REPLY_FORMER_MEMBER                                                                                            \
    "NOAUTH this certificate belongs to a node that was removed or replaced; use another machine, or log in as a user"
#define REPLY_OVER_QUOTA                                                                                               \
    "MISCONF quota exceeded: the data takes %llu bytes, and data_quota_bytes is %llu; delete data or raise the quota"
#define REPLY_OVER_SHARE                                                                                               \
    "MISCONF quota nearly reached: the data takes %llu bytes, data_quota_bytes is %llu, and the rest is kept for "     \
    "users who have written less; delete data or raise the quota"

/* Asserts the invariants of all pending requests and all batches. It is slow, and meant for tests. */
void requests_check(const struct requests *q);
