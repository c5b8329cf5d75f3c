/* barriers.c - a barrier passes when this node has applied a read index that it requested after the barrier began
 * (Ongaro's thesis, 6.4). It also passes with any batch that left this node after it began, because that batch follows
 * every write that was acknowledged by then. Followers below feature level 3 have only the second way. */
#include "node/server/requests/barriers.h"
#include "node/server/requests/requests_internal.h"

#define BARRIERS_SILENCE_MS 2000 /* An unanswered request for a read index is repeated after this time. */

void barrier_begin(struct barriers *all, struct barrier *b, uint64_t deadline_ms, void (*ended)(struct barrier *b))
{
    *b = (struct barrier){.queue = all,
                          .prev = all->last,
                          .seq = all->requests->writes.next_seq,
                          .index = UINT64_MAX,
                          .round = all->round + 1,
                          .deadline_ms = deadline_ms,
                          .ended = ended};
    *(all->last != NULL ? &all->last->next : &all->first) = b;
    all->last = b;
    if (deadline_ms < all->deadline_ms)
        all->deadline_ms = deadline_ms;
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
    if (all->cut_seq == q->writes.cut_seq)
        return;
    all->cut_seq = q->writes.cut_seq;
    for (struct barrier *b = all->last; b != NULL && b->seq > q->writes.cut_seq; b = b->prev)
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

static void pass_reached(struct barriers *all)
{
    move_past_cut(all);
    while (all->first != NULL && is_reached(all->requests, all->first))
        end(all->first, true);
}

/* The expired barriers move to a list of their own first, because a callback may cancel any barrier. */
static void expire(struct barriers *all, uint64_t now_ms)
{
    struct barriers expired = {.requests = all->requests};
    if (now_ms < all->deadline_ms || deadlines_are_excused(all->requests, all->deadline_ms, now_ms))
        return;
    all->deadline_ms = UINT64_MAX;
    for (struct barrier *b = all->first, *next; b != NULL; b = next) {
        next = b->next;
        if (b->deadline_ms <= now_ms) {
            barrier_cancel(b);
            barrier_begin(&expired, b, b->deadline_ms, b->ended);
        } else if (b->deadline_ms < all->deadline_ms) {
            all->deadline_ms = b->deadline_ms;
        }
    }
    while (expired.first != NULL)
        end(expired.first, false);
}

/* ---- The read index ---- */

bool barriers_on_leader(const struct barriers *all)
{
    return all->requests->route.kind == ROUTE_SELF;
}

bool barriers_ask_leader(const struct barriers *all)
{
    return all->requests->route.kind == ROUTE_PEER && store_level(all->requests->store) >= LEVEL_THIRD;
}

static void request_index(struct barriers *all, uint64_t now_ms)
{
    struct requests *q = all->requests;
    if (all->last->index != UINT64_MAX || (all->epoch == q->route.epoch && now_ms < all->retry_ms))
        return;
    if (barriers_ask_leader(all)) {
        all->state = BARRIERS_ASKED_LEADER;
        all->ticket = reads_ask_for_index(q);
    } else if (q->route.kind == ROUTE_SELF && replica_read(q->replica, &all->ticket) == 0) {
        all->state = BARRIERS_ASKED_SELF;
    } else {
        return;
    }
    all->round++;
    all->epoch = q->route.epoch;
    all->retry_ms = now_ms + BARRIERS_SILENCE_MS;
}

/* index 0: the request was rejected. */
static void take_index(struct barriers *all, uint64_t index)
{
    const struct requests *q = all->requests;
    all->state = BARRIERS_IDLE;
    all->retry_ms = index != 0 ? 0 : now_ms(q) + ROUTE_RETRY_MS;
    for (struct barrier *b = all->last; index != 0 && b != NULL && b->index == UINT64_MAX; b = b->prev)
        if (b->round <= all->round)
            b->index = index;
    pass_reached(all);
}

void barriers_read_ready(struct barriers *all, uint64_t ticket, bool ok)
{
    if (all->state == BARRIERS_ASKED_SELF && all->ticket <= ticket)
        take_index(all, ok ? store_applied(all->requests->store) : 0);
}

void barriers_receive_index(struct barriers *all, const uint8_t *payload, size_t len)
{
    if (all->state == BARRIERS_ASKED_LEADER && len >= 24 && little_u64(payload) == all->ticket)
        take_index(all, little_u64(payload + 8));
}

/* Ensures that a batch leaves. It also does so after writes were stuck, to find out whether they still are. */
static void post_no_op(struct barriers *all)
{
    struct requests *q = all->requests;
    bool is_needed = requests_stuck(q) || (q->route.kind == ROUTE_PEER && !barriers_ask_leader(all));
    if (is_needed && q->route.kind != ROUTE_NONE && !requests_has_own_work(q) && all->last->seq >= q->writes.next_seq)
        requests_post(q, OP_NOP, NULL, 0, bytes_of_text(""));
}

void barriers_poll(struct barriers *all)
{
    pass_reached(all);
    expire(all, now_ms(all->requests));
    if (all->first == NULL)
        return;
    post_no_op(all);
    request_index(all, now_ms(all->requests));
}

void barriers_release(struct barriers *all)
{
    while (all->first != NULL)
        barrier_cancel(all->first);
}
