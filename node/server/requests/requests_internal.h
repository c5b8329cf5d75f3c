/* requests_internal.h - inside of requests.h: the batches on their way, for requests.c (gathering, deadlines, answers),
 * route.c (who leads, and getting batches there), reads_send.c, reads_run.c and cluster.c (which joins them to raft and
 * store). Free of libuv, so that a simulated node runs the same code. */
#pragma once
#include "node/server/requests/admission.h"
#include "node/server/requests/backlog.h"
#include "node/server/requests/deferral.h"
#include "node/server/requests/effort.h"
#include "node/server/requests/long_reads.h"
#include "node/server/requests/proposer.h"
#include "node/server/requests/requests.h"
#include "node/server/requests/trace.h"
#include "node/server/requests/trials.h"
#include "node/server/events/listeners.h"
#include "node/server/events/lock_waiters.h"
#include "raft/io/histogram.h"
#include "raft/replica.h"
#include "store/store.h"

/* Frames between daemons. Numbers are for ever. All numbers little-endian. */
enum peer_kind {
    PEER_FORWARD = 32, /* a batch, as in store/codec/command.h: origin's start and seq are in its header */
    PEER_REFUSED = 33, /* u64 start, u64 seq, u64 enum peer_refusal: the batch was certainly not appended this time */
    PEER_ANSWER = 34,  /* u64 start, u64 seq, then one outcome a command */
    PEER_READS = 35,   /* u64 id, u64 n, then n commands */
    PEER_READ_ANSWERS = 36,  /* u64 id, u64 how many of the first are answered (0: refused), one outcome for each */
    PEER_EVENTS = 37,        /* (u64 enum store_event_kind, u64 token) ...: what an entry decided for those who wait */
    PEER_CHANGE = 38,        /* a change of membership, to the leader (member_changes.h) */
    PEER_CHANGE_ANSWER = 39, /* and what came of it */
    PEER_TIMES = 40,    /* before a 34 or 36 for which the leader took long: u64 that kind, u64 start (reads: 0), u64
                         * seq (id), then u64 us each: sync, replication, apply (round, read, 0) */
    PEER_TOKEN = 41,    /* a token with which nodes may join (tokens.h) */
    PEER_COMPARE = 42,  /* u64 index, u64 fingerprint, u64 0: the leader's state there. What was yours? (compare.h) */
    PEER_COMPARED = 43, /* the same: mine */
    PEER_VERDICT = 44,  /* u64 index, u64 fingerprint, u64 1: that is what most have; u64 2: no majority agrees */
    PEER_CLOCK = 45,    /* u64 term, u64 ms: the replicated clock as the leader counts it (clock.h) */
    PEER_LISTENS = 46,  /* what clients here are subscribed to (audience.h) */
    PEER_LEVEL = 47,    /* u64 highest feature level, u64 largest change that the sender allows (levels.h) */
    PEER_USERS = 48,    /* u64: the revision at which users changed last, as far as the sender has applied the log */
    PEER_ECHO = 50,     /* u64 start, u64 us: send this back (round_trips.h) */
    PEER_ECHOED = 51,   /* the same, on its way back */

    PEER_ACCOUNT_WANTED = 52, /* empty: how are you? (onlooker.h) */
    PEER_ACCOUNT = 53,        /* figures and slow requests (node/server/web/account.h) */
    PEER_CLIENTS_QUERY = 54,  /* list, close or unblock your clients (node/server/conn/peer_clients.h) */
    PEER_CLIENTS = 55,        /* the result */

    PEER_WALL_WANTED = 56, /* u64 term, u64 the replicated clock: the leader wants your wall clock (wall_clocks.h) */
    PEER_WALL = 57,        /* the same two numbers, and u64 Unix ms */

    PEER_INFO_WANTED = 58, /* u64 ticket (node/server/web/survey.c) */
    PEER_INFO = 59,        /* the ticket, and the text of INFO */

    PEER_PROTECTION = 60, /* u32 own, u32 required, u64 as in PEER_USERS, the password's hash (protection.h) */

    PEER_INDEX_WANTED = 61, /* u64 id, u64 the sender's term, or 0: a request for a read index (reads_send.c) */
    PEER_INDEX = 62,        /* u64 id, u64 the read index (0: refused), u64 the replicated clock */

    PEER_SCRIPT = 63, /* u64 1: I am running this script, 0: no longer; u64 my term if I lead; SHA-1 (script_guard.h) */
};
/* From feature level 4, a struct shortage follows PEER_NO_SPACE: u64 admits_scripts, data_bytes and quota_bytes. */
enum peer_refusal { PEER_NOT_LEADER = 1, PEER_NO_SPACE = 2 };
#define REFUSAL_FRAME_BYTES 24
#define SHORTAGE_FRAME_BYTES 48

#define REQUESTS_BATCH_BYTES (1u << 20) /* A gathering batch past this is closed and the next begun. */
#define REQUESTS_BATCH_COMMANDS 65536
/* With the gathering batch that it closes it must fit into an entry of the log, whatever the settings allow. */
#define REQUESTS_COMMAND_BYTES_MAX (LOG_ENTRY_BYTES_MAX - REQUESTS_BATCH_BYTES)
#define REQUESTS_BATCH_REBUILDS 16 /* Commands that copy a value; an entry with many would hold up every node's loop. */
#define REQUESTS_BATCH_US 10000    /* Nor may applying one take longer than about this. */
#define REQUESTS_GATHER_BYTES (32u << 10)
#define REQUESTS_GATHER_US 700
#define REQUESTS_BATCHES_PER_COMMIT 16 /* Over a long link, batches are spread evenly over the time of a commit. */
#define REQUESTS_WRITES_IN_FLIGHT 4
/* More than those may be in flight while they are small, for the log syncs many at once. */
#define REQUESTS_WRITES_IN_FLIGHT_MAX 32
#define REQUESTS_BYTES_IN_FLIGHT (4u << 20)
#define REQUESTS_US_IN_FLIGHT 200000 /* To apply them all. */
#define REQUESTS_CROWDED 2           /* With so many full batches waiting to leave, a connection's share is limited: */
#define REQUESTS_SHARE_US 100000     /* to what takes so long to apply, */
#define REQUESTS_SHARE_MIN 16        /* and to as many requests at least. */
#define REQUESTS_STUCK_MS 1000       /* Without an answer to any write. */
#define REQUESTS_LONG_SCRIPT_MS 400
#define REQUESTS_EXCUSE_MS_MAX 10000
#define REQUESTS_READS_IN_FLIGHT 4
/* If a read index takes this long, more may be requested at once. Over a short link, larger batches are better. */
#define REQUESTS_LONG_LINK_US 1000
#define REQUESTS_INDEXES_IN_FLIGHT 32
#define REQUESTS_LAGGING_MS 200           /* For so long, a follower that was behind a read index forwards its reads. */
#define REQUESTS_RENEWAL_BYTES (1u << 20) /* Renewals of sessions may exceed bytes_max by this much. */
#define REQUESTS_RETRY_MS 10              /* Before what a node refused is offered again; doubles each time, */
#define REQUESTS_RETRY_MAX_MS 160         /* up to here. */
#define REQUESTS_SILENCE_US 1000000 /* Of a leader about what it was sent, before it is sent again; doubles likewise. */
#define REQUESTS_FOREIGN_MAX 10000  /* Read batches of other nodes waiting here. */
#define REQUESTS_TELL_US 1000       /* What a leader did for others in less it does not account for. */
/* Reads are answered in pieces of this size, and what the last of them adds. */
#define REQUESTS_ANSWER_BYTES (4u << 20)
/* Larger replies would hold up a link. The origin computes them itself, once it has applied the log so far. */
#define REQUESTS_SENT_WRITE_REPLIES_MAX (1u << 20)
#define REQUESTS_SENT_READ_REPLY_MAX (BATCH_VALUE_BYTES_MAX + (1u << 20))
#define REQUESTS_READ_US 10000 /* So long a turn of the loop; the rest in the next. */
#define REQUESTS_READ_LOOKS 16 /* The clock is looked at after so many. */

/* In units of store/base/work.h. The simulator sets smaller ones. */
struct requests_budgets {
    uint32_t entry;     /* A batch of writes is cut short beyond this. */
    uint32_t reads;     /* For the reads that are run in one go. */
    uint32_t free_read; /* A read within this is run even when that budget is used up. */
};
#define REQUESTS_BUDGETS ((struct requests_budgets){.entry = 4000000, .reads = 1000000, .free_read = 2000})

/* A batch of writes or of reads, from gathering to its last answer. */
struct batch {
    struct batch *next;
    struct buf commands; /* Writes: begins with a batch header. Empty once it has become `blob`. */
    struct blob *blob;
    struct waiter *waiters;
    size_t cap;
    uint32_t n, n_dead, n_refused, n_own, n_rebuilds;
    uint32_t n_of[EFFORT_KINDS];
    double effort_us;     /* What applying it is likely to take. */
    uint32_t n_answered;  /* Reads: of the first ones. The others are asked (again). */
    uint64_t deadline_ms; /* The earliest of its waiters'. */
    uint64_t seq;         /* Writes: 0 until first sent. Reads: id of the frame, or ticket of the round. */
    uint64_t epoch;       /* Of the route over which it was last sent. */
    uint64_t gathered_us; /* When its first command came, */
    uint64_t away_us;     /* and for how long there had been no leader by then. */
    uint64_t sent_us;     /* When it was first sent; 0: not yet. */
    uint64_t routed_us;   /* And last. */
    uint64_t ready_us;    /* Reads: when the round had confirmed them. */
    uint64_t clock_ms;    /* Reads with a read index: the leader's replicated clock, which came with the index. */
    uint64_t index;       /* Writes last sent by proposing them: where in the log; else 0. */
    bool by_index;        /* Reads: last sent as a request for a read index, to be run on this node. */
    bool may_be_heavy;    /* Writes: the backlog built it from commands that are not known to be cheap. */
    bool maybe;           /* It may stand in a log somewhere. */
    bool again;           /* It was sent more than once: a refusal is about one of those times only. */
};

struct batch_list {
    struct batch *first, **last;
    size_t n;
};

/* Reads of another node, waiting for a round here. */
struct foreign_reads {
    struct foreign_reads *next;
    uint64_t from, id, ticket;
    uint64_t n;                  /* 0: the node wants only a read index. */
    uint64_t asked_us, ready_us; /* When it came, and when its round had confirmed it: then it can be answered. */
    size_t len;
    uint8_t commands[];
};

/* What the leader says of the batch that it answers next. */
struct requests_told {
    uint64_t seq, us[3];
};

/* What is being answered, for those who ask where its time went. */
struct requests_answering {
    const struct batch *batch; /* NULL: none, or a read of this node's own state. */
    bool writes, fails;
    uint64_t now_us; /* 0: ask the clock. */
    bool known;      /* `phases` is filled in, from the first sending on. */
    struct phases phases;
};

struct requests {
    struct replica *replica;
    struct store *store;
    const struct conn_calls *conns;
    uint64_t self, start;
    bool is_held;     /* This node leads, but must check the Unix time before it serves requests (unix_time.c). */
    bool is_diverged; /* This node's state may be wrong (compare.h), so the node serves no data. */
    bool has_manual_clock;
    size_t bytes, bytes_max; /* Of commands waiting or in flight. */
    size_t dirty_bytes_max;
    bool is_log_full;                       /* replica_log_is_full(), as of this turn of the loop. */
    uint64_t quota_bytes;                   /* 0: none. */
    uint64_t lacks_space_since_ms;          /* Since when the state file has been waiting for space; 0: it is not. */
    struct shortage shortage;               /* Why a write was last rejected for lack of space. */
    uint64_t value_bytes_max;               /* Goes with every batch. */
    uint64_t waiting_writes, waiting_reads; /* Requests without an answer. */
    uint64_t waiting_own;                   /* The node's own commands on their way. */
    struct lock_waiters lock_waiters;       /* Requests that are done and have no answer yet. */
    struct listeners *listeners;            /* The owner's. */
    uint64_t (*now_ms)(void *ctx);
    uint64_t (*now_us)(void *ctx);                        /* Finer, for measuring. */
    uint64_t (*clock_ms)(void *ctx);                      /* Best guess of the replicated clock. */
    void (*stamp)(void *ctx, uint8_t *batch, size_t len); /* Completes the header of a batch for the log. */
    void (*log)(void *ctx, int level, const char *text);
    void (*store_failed)(void *ctx, int rc); /* A store_err: this node cannot go on. */
    void *ctx;

    /* Writes: closed and gathering batches that were never sent, then those in flight, oldest first. */
    struct batch_list unsent_writes, flying_writes;
    struct batch *gather_writes;
    struct deferral deferral;
    struct backlog_queue backlog; /* Newer than what is in flight, older than what is unsent. */
    struct requests_budgets budgets;
    struct effort effort;
    uint64_t answered_ms; /* When a batch last was. */
    bool stuck;           /* That was long before a write was given up. */
    uint64_t commit_us;   /* How long the last batch took that was sent only once. */
    uint64_t next_seq;
    uint64_t cut_seq; /* The last batch that was cut short, or 0. The next BATCH_CUT_SKIP were never applied. */
    struct proposer proposer;
    uint64_t flushed_us; /* When route_flush() last began. */
    /* Reads likewise; those that will run here once they are confirmed; and those that wait for the leader's reply. */
    struct batch_list unsent_reads, round_reads, remote_reads;
    struct batch *gather_reads;
    uint64_t next_read_id;
    bool large_answers;        /* The leader's last one was large or partial: one batch at a time is asked. */
    uint64_t index_us;         /* How long the last read index took to arrive. */
    uint64_t lagging_until_ms; /* Until then the leader runs this node's reads. */
    struct foreign_reads *foreign, **foreign_last;
    size_t n_foreign;
    uint64_t read_until_us;   /* Of this turn. */
    uint64_t local_read_work; /* Work done by READONLY reads since the last route_flush(). */
    struct long_reads long_reads;
    struct trials trials;

    uint64_t epoch; /* Grows whenever what was sent may have been lost. */
    enum route route;
    uint64_t leader;                              /* With ROUTE_PEER: whom to send to. */
    uint64_t term;                                /* Of that route. */
    uint64_t retry_ms;                            /* Nothing is sent before. */
    unsigned refusals;                            /* In a row. */
    uint64_t write_patience_us, read_patience_us; /* How long a leader may say nothing; 0: REQUESTS_SILENCE_US. */
    uint64_t script_begun_ms;  /* Of the earliest script that a peer has announced and still runs; 0: none. */
    uint64_t excused_until_ms; /* requests_excuse() */
    bool stopping;
    struct batch *spare;               /* One batch kept for reuse. */
    struct outcome_buf outcomes;       /* Scratch for reads that went through a round. */
    struct outcome_buf local_outcomes; /* And for stale ones, which may be asked while those are handed out. */
    uint64_t proposed, forwarded, resent, duplicates;
    uint64_t reads_by_index,
        reads_forwarded;                /* Reads that this node ran as a follower, and that the leader ran for it. */
    struct histogram commit_times;      /* Of write batches, from when they were sent until their answers were known. */
    struct histogram queue_times;       /* Of batches, from their first command until they were sent. */
    struct histogram round_times;       /* Leader: of batches of reads, until their round had confirmed them. */
    struct histogram apply_times;       /* Of entries with commands. */
    struct histogram replication_times; /* Leader: from being proposed until a majority had it. */
    struct trace trace;
    uint64_t away_us, away_since_us; /* How long there was no leader in all, but for now; since when there is none. */
    struct requests_told told_writes, told_reads;
    struct requests_answering answering;
};

/* requests.c. `conns` is filled in before. */
void requests_init(struct requests *q, struct replica *replica, struct store *store, uint64_t self, uint64_t start);
void requests_release(struct requests *q);
/* Put a command of the node's own into the gathering batch of writes. Without memory it is dropped. */
void requests_post(struct requests *q, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes arg);
/* A node has run a script. If that took long, no request expires until the script's writes have had time to be applied. */
void requests_excuse(struct requests *q, uint64_t begun_ms, uint64_t ended_ms);
/* May a request keep waiting although its deadline has passed? */
bool requests_is_excused(const struct requests *q, uint64_t deadline_ms, uint64_t now_ms);
/* Fail what has passed its deadline. */
void requests_expire(struct requests *q, uint64_t now_ms);
/* Our own batch `seq` was applied with these outcomes (or they came from the leader) by now_us: answer it. */
void requests_answered(struct requests *q, uint64_t seq, const uint8_t *outcomes, size_t len, uint64_t now_us);
/* The former: applying it here took from begun_us to done_us. */
void requests_applied(struct requests *q, uint64_t seq, const uint8_t *outcomes, size_t len, uint64_t begun_us,
                      uint64_t done_us);
/* The state jumped ahead by a snapshot that contains our batches up to seq: their answers are lost. */
void requests_skipped(struct requests *q, uint64_t seq);
/* Has a request of this connection been sent, and not been answered? */
bool requests_has_in_flight(const struct requests *q, const struct conn *conn);
/* Refuses new requests, and those that were not sent. Replies must stay in order, so a connection with a request in
 * flight keeps its unsent ones. */
void requests_stop(struct requests *q);
bool requests_idle(const struct requests *q);
/* The work limit for the next read, after reads that have done `work`. */
uint64_t requests_read_limit(const struct requests *q, uint64_t work);
/* Replies to a read, or makes it wait for its key. Consumes a reference to conn. */
void requests_answer_read(struct requests *q, struct conn *conn, const uint8_t *outcome, size_t len);
/* Puts a held read back into the gathering batch. */
void requests_read_again(struct requests *q, struct held *h);
/* Puts a held read into the gathering batch of writes. */
void requests_write_instead(struct requests *q, struct held *h);
/* Our batch `seq` as it was last sent. Empty: it is not in flight. */
struct bytes requests_flying_batch(const struct requests *q, uint64_t seq);
/* Has the deadline of a waiter with a connection passed? It is extended first if the connection has had a reply. */
bool waiter_has_expired(struct requests *q, struct waiter *w, bool writes, uint64_t now_ms);
/* An empty batch; NULL: out of memory. */
struct batch *batch_open(struct requests *q, bool writes);
/* Appends a request that was admitted before. The waiter is copied, with its reference. Errors: REQUESTS_ENOMEM. */
int batch_append(struct requests *q, struct batch *b, bool writes, const struct waiter *w, struct bytes command);
bool batch_is_full(const struct batch *b);
size_t batch_bytes(const struct batch *b);
struct bytes batch_command(const struct batch *b, uint32_t i);
void batch_fail_one(struct requests *q, struct batch *b, struct waiter *w, bool writes, enum request_failure why);
struct batch *batch_list_pop(struct batch_list *l);
void batch_list_push(struct batch_list *l, struct batch *b);
void batch_list_prepend(struct batch_list *l, struct batch_list *front);
void batch_fail(struct requests *q, struct batch *b, bool writes, enum request_failure why);
/* Rejects the commands that the shortage does not allow, or all if it is NULL. The others are sent again. Returns
 * whether there were any to reject. */
bool batch_refuse(struct batch *b, const struct shortage *shortage, enum request_failure why);
void batch_free(struct requests *q, struct batch *b);
/* Give the next n waiters of a read or write batch their outcomes. False when the outcomes do not fit; nobody was
 * answered then. */
bool batch_answer(struct requests *q, struct batch *b, bool writes, uint32_t n, const uint8_t *outcomes, size_t len,
                  uint64_t now_us);

/* route.c */
/* Send what can be sent: called once each turn of the loop. */
void route_flush(struct requests *q);
/* Leadership, readiness or a link changed: what is in flight is sent again. */
void route_changed(struct requests *q);
/* The leader has answered this batch of ours: so long, and some, it may take for the next. */
void route_answered(struct requests *q, const struct batch *b, bool writes, uint64_t now_us);
/* Our batch met a gap (an earlier one is missing): send all again. */
void route_gap(struct requests *q);
void route_message(struct requests *q, uint64_t from, uint8_t kind, const uint8_t *payload, size_t len);
/* Sends nothing for a while, and then everything that is unanswered. */
void route_retry_later(struct requests *q);
/* Leader: tell the others what has been decided for those who wait at them; they would find out with the next entry. */
void route_events(struct requests *q, const uint8_t *events, size_t len);
/* Leader: tell the origin what its batch came to, which was applied at this index by now_us. */
void route_answer(struct requests *q, const struct batch_header *h, uint64_t index, uint64_t now_us,
                  const struct outcome_buf *outcomes);

/* gathering.c */
/* May another batch of this node's writes leave? */
bool gathering_may_send(const struct requests *q);
/* Leader: is it time to propose the batches that other nodes have forwarded? */
bool gathering_may_propose(const struct requests *q);
/* The time until route_flush() sends the writes that are gathering. UINT64_MAX: no timer is needed. */
uint64_t gathering_left_ms(const struct requests *q);

/* reads_send.c */
void reads_send(struct requests *q);
/* Sends PEER_INDEX_WANTED to the leader. id comes from next_read_id. */
void reads_ask_for_index(struct requests *q, uint64_t id);
void reads_receive_answers(struct requests *q, uint64_t from, const uint8_t *payload, size_t len);
void reads_receive_index(struct requests *q, uint64_t from, const uint8_t *payload, size_t len);
/* This follower cannot run its reads now: the leader is to run all that are unanswered, and those of the near future. */
void reads_fall_back(struct requests *q);

/* reads_run.c */
void reads_run(struct requests *q);
void reads_receive_request(struct requests *q, uint64_t from, const uint8_t *payload, size_t len);
void reads_receive_index_request(struct requests *q, uint64_t from, const uint8_t *payload, size_t len);
void route_read_ready(struct requests *q, uint64_t ticket, bool ok);
/* Are there reads that could be answered now, but for the time it takes? Then there is to be another turn. */
bool route_has_reads(const struct requests *q);

static inline bool requests_may_serve(const struct requests *q)
{
    return !q->is_held && !q->is_diverged;
}

/* The clock for the timeouts of blocked reads. */
static inline uint64_t requests_wait_clock_ms(const struct requests *q)
{
    return q->has_manual_clock ? q->clock_ms(q->ctx) : q->now_ms(q->ctx);
}
