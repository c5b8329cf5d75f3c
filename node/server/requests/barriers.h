/* barriers.h - waiting until this node's own state has every write that the cluster has acknowledged so far. A barrier
 * costs as much as a linearizable read, and concurrent barriers share that cost. Loop thread. */
#pragma once
#include "store/base/bytes.h"
#include <sys/queue.h>

struct requests;
TAILQ_HEAD(barrier_list, barrier);

/* Zero-initialize. */
struct barrier {
    struct barrier_list *list; /* NULL: it is not waiting. */
    TAILQ_ENTRY(barrier) link;
    uint64_t seq;   /* It passes when this node's batch with this sequence number is applied here, */
    uint64_t index; /* or this read index. UINT64_MAX: not known yet. */
    uint64_t round; /* The first request for a read index that is sent after it began. */
    uint64_t deadline_ms;
    bool has_passed;
    void (*ended)(struct barrier *b);
};

/* ended() is called once, later, when the barrier has passed or timed out, unless it is canceled first. It may be NULL,
 * and may cancel other barriers. deadline_ms: on the node's clock, or UINT64_MAX. */
void barrier_begin(struct requests *q, struct barrier *b, uint64_t deadline_ms, void (*ended)(struct barrier *b));
/* Accepts a barrier that is not waiting. */
void barrier_cancel(struct barrier *b);

static inline bool barrier_is_waiting(const struct barrier *b)
{
    return b->list != NULL;
}

/* Is this node the leader? It then applies each write before it replies. */
bool barriers_on_leader(const struct requests *q);
/* Is this node a follower that can get a read index from its leader? */
bool barriers_ask_leader(const struct requests *q);

/* ---- For this module ---- */

struct barriers {
    struct barrier_list waiting;                                              /* The oldest is first. */
    uint64_t deadline_ms;                                                     /* No barrier has an earlier one. */
    enum { BARRIERS_IDLE, BARRIERS_ASKED_SELF, BARRIERS_ASKED_LEADER } state; /* Of the last request for an index. */
    uint64_t round, ticket, epoch, retry_ms;
};

void barriers_poll(struct requests *q);
void barriers_read_ready(struct requests *q, uint64_t ticket, bool ok);
void barriers_receive_index(struct requests *q, struct bytes frame);
/* This node's batch `seq` was cut short, and writes.next_seq is past the numbers that the cut has skipped. */
void barriers_note_cut(struct requests *q, uint64_t seq);
void barriers_cancel_all(struct requests *q);
