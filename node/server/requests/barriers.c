/* barriers.c - a barrier passes when this node has applied a read index that it requested after the barrier began
 * (Ongaro's thesis, 6.4). It also passes with any batch that left this node after it began, because that batch follows
 * every write that was acknowledged by then. */
#include "node/server/requests/requests_internal.h"

#define SILENCE_MS 2000 /* An unanswered request for a read index is repeated after this time. */

static void enlist(struct barrier *b, struct barrier_list *to)
{
    b->list = to;
    TAILQ_INSERT_TAIL(to, b, link);
}

void barrier_begin(struct requests *q, struct barrier *b, uint64_t deadline_ms, void (*ended)(struct barrier *b))
{
    struct barriers *all = &q->barriers;
    *b = (struct barrier){.seq = q->writes.next_seq,
                          .index = UINT64_MAX,
                          .round = all->round + 1,
                          .deadline_ms = deadline_ms,
                          .ended = ended};
    enlist(b, &all->waiting);
    if (deadline_ms < all->deadline_ms)
        all->deadline_ms = deadline_ms;
}

void barrier_cancel(struct barrier *b)
{
    if (b->list != NULL)
        TAILQ_REMOVE(b->list, b, link);
    b->list = NULL;
}

void barriers_cancel_all(struct requests *q)
{
    while (!TAILQ_EMPTY(&q->barriers.waiting))
        barrier_cancel(TAILQ_FIRST(&q->barriers.waiting));
}

/* The state counts the sequence numbers that a cut skips as used, although no batch with them was applied. */
void barriers_note_cut(struct requests *q, uint64_t seq)
{
    for (struct barrier *b = TAILQ_FIRST(&q->barriers.waiting); b != NULL; b = TAILQ_NEXT(b, link))
        if (b->seq > seq)
            b->seq = q->writes.next_seq;
}

/* ---- Ending ---- */

static void end(struct barrier *b, bool has_passed)
{
    barrier_cancel(b);
    b->has_passed = has_passed;
    if (b->ended != NULL)
        b->ended(b);
}

static bool is_reached(const struct requests *q, const struct barrier *b)
{
    uint64_t start, seq;
    store_origin(q->store, q->owner->id, &start, &seq);
    return b->index <= store_applied(q->store) || (start == q->owner->start && b->seq <= seq);
}

static void pass_reached(struct requests *q)
{
    for (struct barrier *b; (b = TAILQ_FIRST(&q->barriers.waiting)) != NULL && is_reached(q, b);)
        end(b, true);
}

/* The expired barriers move to a list of their own first, because a callback may cancel any barrier. */
static void expire(struct requests *q, uint64_t now_ms)
{
    struct barriers *all = &q->barriers;
    struct barrier_list expired = TAILQ_HEAD_INITIALIZER(expired);
    if (now_ms < all->deadline_ms || deadlines_are_excused(q, all->deadline_ms, now_ms))
        return;
    all->deadline_ms = UINT64_MAX;
    for (struct barrier *b = TAILQ_FIRST(&all->waiting), *next; b != NULL; b = next) {
        next = TAILQ_NEXT(b, link);
        if (b->deadline_ms <= now_ms) {
            barrier_cancel(b);
            enlist(b, &expired);
        } else if (b->deadline_ms < all->deadline_ms) {
            all->deadline_ms = b->deadline_ms;
        }
    }
    while (!TAILQ_EMPTY(&expired))
        end(TAILQ_FIRST(&expired), false);
}

/* ---- The read index ---- */

bool barriers_on_leader(const struct requests *q)
{
    return q->route.kind == ROUTE_SELF;
}

bool barriers_ask_leader(const struct requests *q)
{
    return q->route.kind == ROUTE_PEER;
}

static void request_index(struct requests *q)
{
    struct barriers *all = &q->barriers;
    if (all->epoch == q->route.epoch && now_ms(q) < all->retry_ms)
        return;
    if (barriers_ask_leader(q)) {
        all->state = BARRIERS_ASKED_LEADER;
        all->ticket = reads_ask_for_index(q);
    } else if (q->route.kind == ROUTE_SELF && replica_read(q->replica, &all->ticket) == 0) {
        all->state = BARRIERS_ASKED_SELF;
    } else {
        return;
    }
    all->round++;
    all->epoch = q->route.epoch;
    all->retry_ms = now_ms(q) + SILENCE_MS;
}

/* index 0: the request was rejected. */
static void take_index(struct requests *q, uint64_t index)
{
    struct barriers *all = &q->barriers;
    all->state = BARRIERS_IDLE;
    all->retry_ms = index != 0 ? 0 : now_ms(q) + ROUTE_RETRY_MS;
    for (struct barrier *b = TAILQ_LAST(&all->waiting, barrier_list); index != 0 && b != NULL && b->index == UINT64_MAX;
         b = TAILQ_PREV(b, barrier_list, link))
        if (b->round <= all->round)
            b->index = index;
    pass_reached(q);
}

void barriers_read_ready(struct requests *q, uint64_t ticket, bool ok)
{
    if (q->barriers.state == BARRIERS_ASKED_SELF && q->barriers.ticket <= ticket)
        take_index(q, ok ? store_applied(q->store) : 0);
}

void barriers_receive_index(struct requests *q, struct bytes frame)
{
    if (q->barriers.state == BARRIERS_ASKED_LEADER && frame.len >= 24 && number_at(frame, 0) == q->barriers.ticket)
        take_index(q, number_at(frame, 1));
}

/* After writes were stuck, a no-op finds out whether they still are. */
void barriers_poll(struct requests *q)
{
    pass_reached(q);
    expire(q, now_ms(q));
    const struct barrier *last = TAILQ_LAST(&q->barriers.waiting, barrier_list);
    if (last == NULL)
        return;
    if (requests_stuck(q) && q->route.kind != ROUTE_NONE && !requests_has_own_work(q) &&
        last->seq >= q->writes.next_seq)
        requests_post(q, OP_NOP, NULL, 0, bytes_of_text(""));
    if (last->index == UINT64_MAX)
        request_index(q);
}
