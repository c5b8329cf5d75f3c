/* route.c - finds the leader, and decides when what was sent to it counts as lost.
 *
 * Nothing tells a node whether an old leader has appended a batch, or whether a frame got through a link that broke. So
 * on any doubt, restart() has everything sent again. writes.c explains why that is safe. */
#include "node/server/requests/requests_internal.h"
#include <assert.h>

#define NUMBERS_MAX 6

static void restart(struct requests *q)
{
    q->route.epoch++;
    writes_strand(q);
    reads_recall(q);
}

void requests_route_changed(struct requests *q)
{
    struct route next = {.term = replica_term(q->replica), .epoch = q->route.epoch};
    uint64_t leader = replica_leader(q->replica);
    if (replica_ready(q->replica)) {
        next.kind = ROUTE_SELF;
    } else if (leader != 0 && leader != q->owner->id && replica_link_up(q->replica, leader)) {
        next.kind = ROUTE_PEER;
        next.leader = leader;
    }
    trace_route(q, next.kind);
    if (next.kind == q->route.kind && next.leader == q->route.leader && next.term == q->route.term)
        return;
    if (q->route.kind == ROUTE_SELF)
        proposer_reject_all(q);
    q->route = next;
    q->writes.window = (struct window){0};
    restart(q);
}

void route_retry_later(struct requests *q)
{
    struct route *r = &q->route;
    uint64_t wait_ms = (uint64_t)ROUTE_RETRY_MS << r->n_rejections;
    if (r->retry_ms != 0)
        return; /* Nothing has left since the last rejection. */
    r->n_rejections += wait_ms < ROUTE_RETRY_MS_MAX;
    r->retry_ms = now_ms(q) + wait_ms;
    restart(q);
}

bool route_is_open(const struct requests *q)
{
    return q->route.kind != ROUTE_NONE && q->route.retry_ms == 0 && requests_may_serve(q);
}

void route_note_reply(struct requests *q, const struct batch *b, uint64_t now_us)
{
    q->route.n_rejections = 0;
    if (b->n_copies == 1) /* Otherwise it is unknown which copy the reply belongs to. */
        *(b->is_write ? &q->route.write_timeout_us : &q->route.read_timeout_us) = 2 * elapsed(b->sent_us, now_us);
}

/* Doubles the timeout when it has passed, because sending more does not help a slow leader. */
static bool is_overdue(const struct requests *q, const struct batch *b, uint64_t *timeout_us)
{
    if (*timeout_us < ROUTE_SILENCE_US)
        *timeout_us = ROUTE_SILENCE_US;
    if (b == NULL || now_us(q) < b->sent_us + *timeout_us)
        return false;
    *timeout_us *= 2;
    return true;
}

/* Replies travel on the leader's link to this node, which can break while this node's link to the leader works. */
static void check_silence(struct requests *q)
{
    const struct batch *b = batch_first(&q->writes.in_flight);
    bool has_left = b != NULL && b->state == BATCH_SENT && b->last_copy->refs == 1; /* The link no longer holds it. */
    bool writes_are_overdue = is_overdue(q, has_left ? b : NULL, &q->route.write_timeout_us);
    if (is_overdue(q, batch_first(&q->reads.in_flight), &q->route.read_timeout_us) || writes_are_overdue)
        restart(q);
}

void route_update(struct requests *q)
{
    requests_route_changed(q);
    if (q->route.kind == ROUTE_PEER)
        check_silence(q);
    if (q->route.retry_ms != 0 && now_ms(q) >= q->route.retry_ms)
        q->route.retry_ms = 0;
}

void route_send(struct requests *q, uint64_t to, uint8_t kind, const uint64_t *numbers, size_t n, struct blob *payload)
{
    uint8_t head[8 * NUMBERS_MAX];
    const struct io_slice slice = {payload, 0, payload != NULL ? payload->len : 0};
    assert(n <= NUMBERS_MAX);
    for (size_t i = 0; i < n; i++)
        little_put_u64(head + 8 * i, numbers[i]);
    replica_send(q->replica, to, kind, n > 0 ? head : NULL, 8 * n, &slice, payload != NULL);
}
