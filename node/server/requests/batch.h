/* batch.h - requests that travel together, in one log entry or one frame. Loop thread.
 *
 * A batch of writes (writes.c):
 *
 *     state         event                                                     next state
 *     NEW           it is proposed, or forwarded to the leader                SENT
 *     SENT          the leader changes, rejects it, or stays silent           STRANDED
 *     STRANDED      it is sent again, with the same sequence number           SENT
 *     any           it is applied, or skipped by a cut or by a snapshot       DONE
 *
 * The state machine *cuts* a batch short when its work budget is used up. The rest of that batch, and the later batches
 * in flight, then have no effect.
 *
 * A batch of reads (reads_send.c and reads_run.c):
 *
 *     NEW           this node leads, and starts to confirm that               CONFIRMING
 *                   this node asks the leader for a read index                AWAITS_INDEX
 *                   this node lags, and asks the leader to run the reads      FORWARDED
 *                   the reads are READONLY                                    STALE
 *     CONFIRMING    a majority has confirmed the leadership                   CONFIRMED
 *     AWAITS_INDEX  the index arrives, and this node has applied it           INDEXED
 *     any           the reads have run, or return to the queue                DONE
 *
 * Reads have no effect, so they are never sent again in the same batch. A batch only points to its requests, which
 * their pipelines own. */
#pragma once
#include "node/server/requests/request.h"
#include <sys/queue.h>

enum batch_state {
    BATCH_NEW,
    BATCH_SENT,
    BATCH_STRANDED,
    BATCH_CONFIRMING,
    BATCH_AWAITS_INDEX,
    BATCH_FORWARDED,
    BATCH_STALE,
    BATCH_CONFIRMED,
    BATCH_INDEXED,
    BATCH_DONE,
    BATCH_STATES
};

struct batch {
    TAILQ_ENTRY(batch) link;
    struct batch_list *list; /* NULL: it is in none. */
    enum batch_state state;
    bool is_write;
    bool is_heavy; /* The scheduler has built it from commands that may be heavy. */
    bool has_bulk; /* It has requests from READY_BULK. */
    uint64_t id;   /* The sequence number of writes. For reads, the id of the frame or the ticket of the round. */

    struct request **requests; /* NULL where a request has left the batch. */
    size_t cap;
    uint32_t n, n_left, n_answered;
    size_t bytes;           /* Of all commands that were added. */
    size_t bytes_in_flight; /* Of this batch of writes and the earlier ones, when it left. */

    unsigned n_copies;      /* How often it was sent. Any copy of a batch of writes may be in a log. */
    struct blob *last_copy; /* Of writes. */
    uint64_t clock_ms;      /* With BATCH_INDEXED: the leader's replicated clock. */

    /* For trace.c: when its oldest request arrived, when its first and last copies left, and when it could run. */
    uint64_t begun_us, first_sent_us, sent_us, ready_us;
    uint64_t leaderless_us; /* trace_leaderless_us() at first_sent_us. */
    uint64_t index;         /* The log index of the last copy, if this node has proposed it; otherwise 0. */
};

struct batch_list {
    TAILQ_HEAD(batches, batch) batches; /* The oldest is first. */
    size_t n;
};

static inline struct batch *batch_first(const struct batch_list *l)
{
    return TAILQ_FIRST(&l->batches);
}

/* NULL: out of memory. */
struct batch *batch_new(bool is_write);
/* Makes a QUEUED request SENT. False: out of memory. */
bool batch_add(struct batch *b, struct request *r);
/* For request_move(). */
void batch_remove(struct batch *b, struct request *r);
/* The only function that changes the state. */
void batch_move(struct batch *b, enum batch_state to);
/* Moves the batch to the end of a list, or out of its list if `l` is NULL. */
void batch_enlist(struct batch *b, struct batch_list *l);
/* Appends the commands that have no outcome yet. A request that has left the batch becomes a no-op. */
void batch_encode(const struct batch *b, struct buf *out);
/* Are these the complete outcomes of the next n commands? */
bool batch_expects(const struct batch *b, uint64_t n, struct bytes outcomes);
/* Passes outcomes for which batch_expects() is true to their requests. */
void batch_answer(struct requests *q, struct batch *b, struct bytes outcomes, uint64_t now_us);
/* Returns the requests from the given slot on to the queue. */
void batch_requeue(struct batch *b, uint32_t from);
void batch_fail(struct batch *b, enum request_failure why);
/* Frees the batch. The requests that are still in it return to the queue. */
void batch_close(struct batch *b);
/* The same for a whole list. */
void batch_close_all(struct batch_list *l);
/* Asserts the invariants of the batch and of its requests. */
void batch_check(const struct batch *b);
