/* barriers.c - a batch that leaves this node after a barrier began is appended after every write that was acknowledged
 * before then. So any such batch will do, and the no-op only ensures that there is one. */
#include "node/server/requests/barriers.h"
#include "node/server/requests/requests_internal.h"

void barrier_begin(struct barriers *all, struct barrier *b, void (*passed)(struct barrier *b))
{
    struct requests *q = all->requests;
    *b = (struct barrier){.queue = all, .prev = all->last, .seq = q->next_seq, .passed = passed};
    *(all->last != NULL ? &all->last->next : &all->first) = b;
    all->last = b;
    if (all->posted_seq != b->seq && !q->stopping)
        requests_post(q, OP_NOP, NULL, 0, bytes_of_text(""));
    all->posted_seq = b->seq;
}

void barrier_cancel(struct barrier *b)
{
    struct barriers *all = b->queue;
    if (all == NULL)
        return;
    *(b->prev != NULL ? &b->prev->next : &all->first) = b->next;
    *(b->next != NULL ? &b->next->prev : &all->last) = b->prev;
    b->queue = NULL;
}

/* The state counts the sequence numbers that a cut skips as used, although no batch with them was applied. Barriers that
 * wait for one of those wait for the next batch instead. Every cut is seen here before another can happen. */
static void move_past_cut(struct barriers *all)
{
    struct requests *q = all->requests;
    bool moved = false;
    if (all->cut_seq == q->cut_seq)
        return;
    all->cut_seq = q->cut_seq;
    for (struct barrier *b = all->last; b != NULL && b->seq > q->cut_seq; b = b->prev) {
        b->seq = q->next_seq;
        moved = true;
    }
    if (moved && !q->stopping)
        requests_post(q, OP_NOP, NULL, 0, bytes_of_text(""));
}

void barriers_poll(struct barriers *all)
{
    const struct requests *q = all->requests;
    uint64_t start, seq;
    move_past_cut(all);
    if (all->first == NULL)
        return;
    store_origin(q->store, q->self, &start, &seq);
    while (all->first != NULL && start == q->start && all->first->seq <= seq) {
        struct barrier *b = all->first;
        barrier_cancel(b);
        b->has_passed = true;
        b->passed(b);
    }
}

void barriers_release(struct barriers *all)
{
    while (all->first != NULL)
        barrier_cancel(all->first);
}
