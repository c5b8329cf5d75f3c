/* policy.h - decides what leaves this node next, and when. These are pure functions: they read only their arguments
 * and change nothing. scheduler.c collects the facts and acts on the decisions. */
#pragma once
#include "node/server/requests/batch.h"

#define BATCH_BYTES_MAX (1u << 20) /* A batch takes no further command once it has this size. */
#define BATCH_COMMANDS_MAX 65536
#define BATCH_APPLY_US 10000          /* A node serves nothing else while it applies a batch. */
#define BATCH_LARGE_BYTES (32u << 10) /* A batch of this size is worth a log entry of its own. */
#define POLICY_GATHER_US 700          /* Smaller batches wait this long for more writes, unless none is in flight. */
#define POLICY_FEW_IN_FLIGHT 4        /* Beyond this, only full batches and those for a distant leader leave. */
#define POLICY_IN_FLIGHT_MAX 32       /* Of writes, and of requests for a read index. */
#define POLICY_APPLY_US_IN_FLIGHT 200000
#define POLICY_BYTES_IN_FLIGHT (4u << 20) /* The largest window. */
#define POLICY_BATCHES_PER_COMMIT 16      /* Over a long link, batches are spread evenly over the time of a commit. */

/* What a pipeline needs next. The queues of writes are in the order in which a batch takes from them. */
enum ready_queue {
    READY_NONE,     /* Nothing: it is empty, or waits for its earlier requests. */
    READY_REPLIES,  /* Its first request was rejected, and the reply is due. */
    READY_DEFERRED, /* Writes that are not urgent (deferral.h). */
    READY_UPKEEP,   /* Renewals of sessions and the node's own writes, which go on when the disk falls behind. */
    READY_WRITES,
    READY_BULK,  /* The writes of a pipeline that has many bytes pending. */
    READY_HEAVY, /* Only while the scheduler is careful: a write that may be heavy, */
    READY_SLOW,  /* and such a write of a pipeline that has sent a heavy one before. */
    READY_READS,
    READY_STALE_READS,
    READY_QUEUES
};
#define READY_BIT(queue) (1u << (queue))
#define READY_RENEWAL_BITS (READY_BIT(READY_DEFERRED) | READY_BIT(READY_UPKEEP))
#define READY_CHEAP_BITS (READY_RENEWAL_BITS | READY_BIT(READY_WRITES) | READY_BIT(READY_BULK))
#define READY_HEAVY_BITS (READY_BIT(READY_HEAVY) | READY_BIT(READY_SLOW))

/* is_careful: a batch of this node was recently cut short for its work. */
enum ready_queue policy_queue(const struct pipeline *p, bool is_careful);

/* command_us: the expected time to apply one command. 0 for reads, which are run in pieces. Four batches fit into the
 * window, so that all links stay busy while a batch passes them one after another. */
bool policy_is_full(size_t n, size_t bytes, double command_us, size_t window_bytes);

struct write_facts {
    unsigned queues; /* A READY_BIT() for each queue that is not empty. */
    size_t n_queued, queued_bytes;
    size_t n_in_flight, bytes_in_flight;
    double apply_us_in_flight; /* The expected time to apply those batches. */
    size_t window_bytes;       /* writes_window_bytes() */
    bool has_heavy_in_flight, has_bulk_in_flight;
    bool is_careful;
    bool is_flooded; /* The state file is too far behind. */
    double command_us;
    uint64_t commit_us;         /* How long a recent batch took. */
    uint64_t last_sent_us;      /* When the newest batch in flight left. */
    uint64_t last_bulk_us;      /* The same for bulk writes, */
    size_t last_bulk_bytes;     /* and the size of that batch. */
    uint64_t collects_until_us; /* This node leads, and collects the batches of all nodes until then. */
    uint64_t deferred_until_us, heavy_at_us;
};

struct write_plan {
    uint64_t at_us;     /* When the next batch of writes is due. UINT64_MAX: only after another event. */
    unsigned queues;    /* It takes the pipelines of these queues, */
    unsigned followers; /* and goes on with a pipeline while its next request belongs to one of these. */
    bool begins_with_bulk;
};
struct write_plan policy_next_writes(const struct write_facts *f);

struct read_facts {
    enum batch_state way;        /* How the next batch would leave: BATCH_CONFIRMING, AWAITS_INDEX or FORWARDED. */
    enum batch_state way_before; /* The same, of the batches in flight. */
    size_t n_in_flight;
    bool has_reads_to_run;  /* Confirmed reads are waiting to run on this node. */
    bool has_large_answers; /* The leader's last reply to forwarded reads was large or partial. */
    uint64_t index_us;      /* How long the last read index took to arrive. */
};
bool policy_may_send_reads(const struct read_facts *f);
