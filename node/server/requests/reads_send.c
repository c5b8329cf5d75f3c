/* reads_send.c - gets the reads of this node's clients confirmed by the leader.
 *
 * A follower asks for a read index, and runs the reads itself. The leader sends the commit index and any missing
 * entries ahead of its reply, so a follower that keeps up has applied the read index when the reply arrives. A follower
 * that lags does not wait: it forwards its reads for the leader to run, as all followers do below feature level 3.
 *
 * The two ways are never in use at once. The reads of a pipeline would otherwise run on two states, and a later read
 * could see the older one. */
#include "node/server/requests/requests_internal.h"
#include "store/base/little.h"

static bool may_run_here(const struct requests *q)
{
    return store_level(q->store) >= LEVEL_THIRD && !store_is_damaged(q->store) &&
           q->now_ms(q->ctx) >= q->lagging_until_ms;
}

static bool may_send(const struct requests *q, bool by_index)
{
    const struct batch *in_flight = q->remote_reads.first;
    if (q->route == ROUTE_SELF)
        return true;
    if (in_flight != NULL ? in_flight->by_index != by_index : !by_index && q->round_reads.first != NULL)
        return false;
    if (by_index && q->index_us >= REQUESTS_LONG_LINK_US)
        return q->remote_reads.n < REQUESTS_INDEXES_IN_FLIGHT;
    return q->remote_reads.n < (q->large_answers && !by_index ? 1 : REQUESTS_READS_IN_FLIGHT);
}

void reads_ask_for_index(struct requests *q, uint64_t id)
{
    uint8_t head[16];
    little_put_u64(head, id);
    little_put_u64(head + 8, replica_read_term(q->replica));
    replica_send(q->replica, q->leader, PEER_INDEX_WANTED, head, sizeof head, NULL, 0);
}

static bool forward(struct requests *q, const struct batch *b)
{
    size_t at = b->waiters[b->n_answered].at;
    struct blob *blob = blob_copy(b->commands.base + at, b->commands.len - at);
    if (blob == NULL)
        return false;
    uint8_t head[16];
    little_put_u64(head, b->seq);
    little_put_u64(head + 8, b->n - b->n_answered);
    struct io_slice slice = {blob, 0, blob->len};
    replica_send(q->replica, q->leader, PEER_READS, head, sizeof head, &slice, 1);
    blob_unref(blob);
    return true;
}

static bool send_read(struct requests *q, struct batch *b)
{
    if (q->route == ROUTE_SELF) {
        if (replica_read(q->replica, &b->seq) != 0)
            return false;
        trace_sent(q, b);
        batch_list_push(&q->round_reads, b);
        return true;
    }
    b->seq = q->next_read_id++;
    if (b->by_index)
        reads_ask_for_index(q, b->seq);
    else if (!forward(q, b))
        return false;
    trace_sent(q, b);
    batch_list_push(&q->remote_reads, b);
    return true;
}

void reads_send(struct requests *q)
{
    bool by_index = q->route == ROUTE_PEER && may_run_here(q);
    while (may_send(q, by_index)) {
        struct batch *b = batch_list_pop(&q->unsent_reads);
        if (b == NULL && q->gather_reads != NULL && q->gather_reads->n > 0) {
            b = q->gather_reads;
            q->gather_reads = NULL;
        }
        if (b == NULL)
            return;
        b->by_index = by_index;
        if (send_read(q, b))
            continue;
        struct batch_list one = {NULL, &one.first, 0};
        batch_list_push(&one, b);
        batch_list_prepend(&q->unsent_reads, &one);
        route_retry_later(q);
        return;
    }
}

void reads_fall_back(struct requests *q)
{
    q->lagging_until_ms = q->now_ms(q->ctx) + REQUESTS_LAGGING_MS;
    batch_list_prepend(&q->unsent_reads, &q->remote_reads);
}

void reads_receive_index(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    struct batch *b = q->remote_reads.first;
    if (len < 24 || b == NULL || !b->by_index || b->seq != little_u64(payload) || from != q->leader)
        return; /* The reply to a request that was sent again since. */
    uint64_t index = little_u64(payload + 8);
    if (index == 0) {
        route_retry_later(q);
        return;
    }
    if (store_applied(q->store) < index) {
        reads_fall_back(q);
        return;
    }
    b->clock_ms = little_u64(payload + 16);
    b->ready_us = q->now_us(q->ctx);
    q->index_us = b->ready_us - b->routed_us;
    route_answered(q, b, false, b->ready_us);
    batch_list_push(&q->round_reads, batch_list_pop(&q->remote_reads));
    reads_run(q);
}

void reads_receive_answers(struct requests *q, uint64_t from, const uint8_t *payload, size_t len)
{
    struct batch *b = q->remote_reads.first;
    if (len < 16 || b == NULL || b->seq != little_u64(payload) || from != q->leader)
        return; /* Of an earlier asking. */
    uint64_t n = little_u64(payload + 8);
    if (n == 0) {
        route_retry_later(q);
        return;
    }
    if (n > b->n || !batch_answer(q, b, false, (uint32_t)n, payload + 16, len - 16, q->now_us(q->ctx))) {
        q->log(q->ctx, 0, "the leader's replies do not match the forwarded reads");
        route_retry_later(q);
        return;
    }
    q->reads_forwarded += n;
    /* After a partial answer the leader runs the other batches in flight in vain, so only one is sent at a time. */
    q->large_answers = len >= REQUESTS_ANSWER_BYTES / REQUESTS_READS_IN_FLIGHT || b->n_answered < b->n;
    if (b->n_answered < b->n) { /* The rest is asked next, before what was asked after it. */
        batch_list_prepend(&q->unsent_reads, &q->remote_reads);
        return;
    }
    route_answered(q, b, false, q->now_us(q->ctx));
    batch_list_pop(&q->remote_reads);
    batch_free(q, b);
}
