/* reads_send.c - gets the reads of this node's clients confirmed by the leader.
 *
 * A follower asks for a read index, and runs the reads itself. The leader sends the commit index and any missing
 * entries ahead of its reply, so a follower that keeps up has applied the read index when the reply arrives. A follower
 * that lags does not wait: it forwards its reads for the leader to run. */
#include "node/server/requests/requests_internal.h"

static enum batch_state way_of_reads(const struct requests *q)
{
    if (q->route.kind == ROUTE_SELF)
        return BATCH_CONFIRMING;
    bool may_run_here = !store_is_damaged(q->store) && now_ms(q) >= q->reads.lagging_until_ms;
    return may_run_here ? BATCH_AWAITS_INDEX : BATCH_FORWARDED;
}

bool reads_may_leave(const struct requests *q)
{
    const struct reads *r = &q->reads;
    if (!scheduler_has(&q->scheduler, READY_READS) || !route_is_open(q))
        return false;
    return policy_may_send_reads(
        &(struct read_facts){.way = way_of_reads(q),
                             .way_before = r->in_flight.n > 0 ? batch_first(&r->in_flight)->state : BATCH_NEW,
                             .n_in_flight = r->in_flight.n,
                             .has_reads_to_run = r->ready.n > 0,
                             .has_large_answers = r->has_large_answers,
                             .index_us = r->index_us});
}

uint64_t reads_ask_for_index(struct requests *q)
{
    route_send(q, q->route.leader, PEER_INDEX_WANTED, (uint64_t[]){q->reads.next_id, replica_read_term(q->replica)}, 2,
               NULL);
    return q->reads.next_id++;
}

static bool forward(struct requests *q, struct batch *b)
{
    struct buf commands = {0};
    batch_encode(b, &commands);
    struct blob *payload = commands.failed ? NULL : blob_own(commands.base, commands.len);
    if (payload == NULL) {
        buf_release(&commands);
        return false;
    }
    b->id = q->reads.next_id++;
    route_send(q, q->route.leader, PEER_READS, (uint64_t[]){b->id, b->n}, 2, payload);
    blob_unref(payload);
    return true;
}

static bool send_batch(struct requests *q, struct batch *b, enum batch_state way)
{
    if (way == BATCH_AWAITS_INDEX)
        b->id = reads_ask_for_index(q);
    else if (way == BATCH_FORWARDED ? !forward(q, b) : replica_read(q->replica, &b->id) != 0)
        return false;
    trace_sent(q, b);
    batch_move(b, way);
    batch_enlist(b, &q->reads.in_flight);
    return true;
}

void reads_send(struct requests *q)
{
    for (struct batch *b; reads_may_leave(q) && (b = scheduler_next_reads(q, READY_READS)) != NULL;) {
        if (!send_batch(q, b, way_of_reads(q))) {
            batch_close(b);
            route_retry_later(q);
        }
    }
}

void reads_recall(struct requests *q)
{
    const struct batch *b = batch_first(&q->reads.in_flight);
    if (b != NULL && b->state == BATCH_CONFIRMING && q->route.kind == ROUTE_SELF)
        return; /* They have not left this node. */
    if (b != NULL)
        trace_add_leaderless(q, b->sent_us);
    batch_close_all(&q->reads.in_flight);
}

void reads_fall_back(struct requests *q)
{
    q->reads.lagging_until_ms = now_ms(q) + READS_LAGGING_MS;
    batch_close_all(&q->reads.in_flight);
}

/* The batch that the reply is for. NULL: its reads have returned to the queue since, or the leader has rejected them. */
static struct batch *batch_of_reply(struct requests *q, uint64_t from, struct bytes frame, enum batch_state state)
{
    struct batch *b = batch_first(&q->reads.in_flight);
    if (b == NULL || b->state != state || b->id != number_at(frame, 0) || from != q->route.leader)
        return NULL;
    if (number_at(frame, 1) != 0)
        return b;
    route_retry_later(q);
    return NULL;
}

void reads_receive_index(struct requests *q, uint64_t from, struct bytes frame)
{
    struct batch *b = frame.len >= 24 ? batch_of_reply(q, from, frame, BATCH_AWAITS_INDEX) : NULL;
    if (b == NULL)
        return;
    if (store_applied(q->store) < number_at(frame, 1)) {
        reads_fall_back(q);
        return;
    }
    b->clock_ms = number_at(frame, 2);
    b->ready_us = now_us(q);
    q->reads.index_us = elapsed(b->sent_us, b->ready_us);
    route_note_reply(q, b, b->ready_us);
    batch_move(b, BATCH_INDEXED);
    batch_enlist(b, &q->reads.ready);
    reads_run(q);
}

void reads_receive_answers(struct requests *q, uint64_t from, struct bytes frame)
{
    struct batch *b = frame.len >= 16 ? batch_of_reply(q, from, frame, BATCH_FORWARDED) : NULL;
    if (b == NULL)
        return;
    uint64_t n = number_at(frame, 1), at_us = now_us(q);
    if (!batch_expects(b, n, bytes_after(frame, 16))) {
        log_line(q, 0, "the leader's replies do not match the forwarded reads");
        route_retry_later(q);
        return;
    }
    q->stats.reads_forwarded += n;
    q->reads.has_large_answers = frame.len >= READS_ANSWER_BYTES / POLICY_FEW_IN_FLIGHT || n < b->n;
    route_note_reply(q, b, at_us);
    batch_answer(q, b, bytes_after(frame, 16), at_us);
    if (b->n_left > 0) /* The leader has run the later batches ahead of the rest of this one. */
        batch_close_all(&q->reads.in_flight);
    else
        batch_close(b);
}
