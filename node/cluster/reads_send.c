/* reads_send.c - sends the reads of this node's clients to the leader, and receives its replies. */
#include "node/cluster/requests_internal.h"
#include "store/bytes/little.h"

static bool send_read(struct requests *q, struct batch *b)
{
    if (q->route == ROUTE_SELF) {
        if (replica_read(q->replica, &b->seq) != 0)
            return false;
        trace_sent(q, b);
        batch_list_push(&q->round_reads, b);
        return true;
    }
    size_t at = b->waiters[b->n_answered].at;
    struct blob *blob = blob_copy(b->commands.base + at, b->commands.len - at);
    if (blob == NULL)
        return false;
    uint8_t head[16];
    b->seq = q->next_read_id++;
    little_put_u64(head, b->seq);
    little_put_u64(head + 8, b->n - b->n_answered);
    struct io_slice slice = {blob, 0, blob->len};
    replica_send(q->replica, q->leader, PEER_READS, head, sizeof head, &slice, 1);
    blob_unref(blob);
    trace_sent(q, b);
    batch_list_push(&q->remote_reads, b);
    return true;
}

void reads_send(struct requests *q)
{
    size_t in_flight = q->large_answers ? 1 : REQUESTS_READS_IN_FLIGHT;
    while (q->route == ROUTE_SELF || q->remote_reads.n < in_flight) {
        struct batch *b = batch_list_pop(&q->unsent_reads);
        if (b == NULL && q->gather_reads != NULL && q->gather_reads->n > 0) {
            b = q->gather_reads;
            q->gather_reads = NULL;
        }
        if (b == NULL)
            return;
        if (send_read(q, b))
            continue;
        struct batch_list one = {NULL, &one.first, 0};
        batch_list_push(&one, b);
        batch_list_prepend(&q->unsent_reads, &one);
        route_retry_later(q);
        return;
    }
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
