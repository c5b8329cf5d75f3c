/* barriers.h - waiting until this node's own state has every write that the cluster has acknowledged so far. A barrier
 * costs as much as a linearizable read, and concurrent barriers share that cost. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct requests;

/* Zero-initialize. */
struct barrier {
    struct barriers *queue; /* NULL: it is not waiting. */
    struct barrier *prev, *next;
    uint64_t seq;   /* It passes when this node's batch with this sequence number is applied here, */
    uint64_t index; /* or this read index. UINT64_MAX: not known yet. */
    uint64_t round; /* The first request for a read index that is sent after it began. */
    uint64_t deadline_ms;
    bool has_passed;
    void (*ended)(struct barrier *b);
};

/* Zero-initialize, then set `requests`. */
struct barriers {
    struct requests *requests;
    struct barrier *first, *last; /* The oldest is first. */
    uint64_t cut_seq;             /* That of `requests` at the last poll. */
    uint64_t deadline_ms;         /* No barrier has an earlier one. */
    /* The last request for a read index. */
    enum { BARRIERS_IDLE, BARRIERS_ASKED_SELF, BARRIERS_ASKED_LEADER } state;
    uint64_t round, ticket, epoch, retry_ms;
};

/* ended() is called once, later, when the barrier has passed or timed out, unless it is canceled first. It may be NULL,
 * and may cancel other barriers. deadline_ms: on the node's clock, or UINT64_MAX. */
void barrier_begin(struct barriers *all, struct barrier *b, uint64_t deadline_ms, void (*ended)(struct barrier *b));
/* Accepts a barrier that is not waiting. */
void barrier_cancel(struct barrier *b);

static inline bool barrier_is_waiting(const struct barrier *b)
{
    return b->queue != NULL;
}

/* Is this node the leader? It then applies each write before it replies. */
bool barriers_on_leader(const struct barriers *all);
/* Is this node a follower that can get a read index from its leader? */
bool barriers_ask_leader(const struct barriers *all);
/* Call it once in each loop iteration, after entries were applied. */
void barriers_poll(struct barriers *all);
/* Call them for each read_ready() of the replica, and for each PEER_INDEX. */
void barriers_read_ready(struct barriers *all, uint64_t ticket, bool ok);
void barriers_receive_index(struct barriers *all, const uint8_t *payload, size_t len);
/* Cancels the barriers that are left. */
void barriers_release(struct barriers *all);
