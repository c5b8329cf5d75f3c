/* held.h - requests that were taken out of their batches to wait for their turn (backlog.h, long_reads.h). A held
 * request still counts as waiting, and its bytes count against the queue's limit. Loop thread. */
#pragma once
#include "node/server/events/conn_calls.h"
#include <sys/queue.h>

struct batch;
struct requests;

/* The client that waits for a command. */
struct waiter {
    struct conn *conn; /* NULL: it has had its answer (the deadline passed), or the command is the node's own. */
    bool own;          /* The node's own: nobody is answered. */
    bool refused;      /* Never to be done: blanked out, and failed for `refusal` in its turn. */
    enum request_failure refusal;
    uint64_t deadline_ms;
    uint32_t at; /* Offset of its command in the batch. */
};

struct held {
    STAILQ_ENTRY(held) link;
    struct waiter waiter;
    size_t len;
    uint8_t command[];
};
STAILQ_HEAD(held_queue, held);

/* Copies a command. Takes over the waiter's reference to its connection. NULL: out of memory. */
struct held *held_new(struct requests *q, const struct waiter *w, struct bytes command);
/* Takes request i out of a batch. NULL: nobody waits for it, or memory ran out (see held_no_memory()). */
struct held *held_take(struct requests *q, struct batch *b, uint32_t i, bool writes);
/* Takes all unanswered reads of the connection out of their batches, in their order. */
void held_take_reads(struct requests *q, const struct conn *conn, struct held_queue *to);
/* Appends the request to a batch, and frees h. */
void held_put_back(struct requests *q, struct held *h, struct batch *b, bool writes);
/* Replies with an error, and frees h. */
void held_fail(struct requests *q, struct held *h, bool writes, enum request_failure why);
/* Replies to a read, and frees h. */
void held_answer(struct requests *q, struct held *h, const uint8_t *outcome, size_t len);
/* Stops the node. Failing only this request would let its reply overtake earlier replies on its connection. */
void held_no_memory(struct requests *q);

static inline struct held *held_pop(struct held_queue *queue)
{
    struct held *h = STAILQ_FIRST(queue);
    if (h != NULL)
        STAILQ_REMOVE_HEAD(queue, link);
    return h;
}
