/* requests.c - passes the node's events to the parts of this module. */
#include "node/server/requests/requests_internal.h"
#include "store/base/work.h"
#include "store/dry_run.h"
#include <assert.h>
#include <stdlib.h>

/* ---- Opening and closing ---- */

struct requests *requests_open(struct requests_owner *owner)
{
    struct requests *q = calloc(1, sizeof *q);
    if (q == NULL)
        return NULL;
    q->owner = owner;
    q->replica = owner->replica;
    q->store = owner->store;
    q->own.requests = q;
    q->writes.next_seq = 1;
    q->reads.next_id = (owner->start << 32) + 1; /* A leader may still reply to what an earlier process has asked. */
    TAILQ_INIT(&q->writes.in_flight.batches);
    TAILQ_INIT(&q->reads.in_flight.batches);
    TAILQ_INIT(&q->reads.ready.batches);
    STAILQ_INIT(&q->reads.of_peers);
    TAILQ_INIT(&q->long_reads.list);
    TAILQ_INIT(&q->barriers.waiting);
    scheduler_init(&q->scheduler);
    blocked_init(q);
    return q;
}

static void reply_to_rejected(struct requests *q)
{
    while (scheduler_has(&q->scheduler, READY_REPLIES))
        pipeline_reply(TAILQ_FIRST(&q->scheduler.ready[READY_REPLIES]));
}

void requests_stop(struct requests *q)
{
    if (q->is_stopping)
        return;
    q->is_stopping = true;
    deadlines_fail_unsent(q);
    lock_waiters_end(&q->owner->listeners->lock_waiters); /* The writes that remove the waiters are still sent. */
    key_waiters_end(&q->owner->listeners->key_waiters);
}

void requests_close(struct requests *q)
{
    if (q == NULL)
        return;
    barriers_cancel_all(q);
    requests_stop(q);
    deadlines_fail_all(q);
    reply_to_rejected(q);
    batch_close_all(&q->writes.in_flight);
    reads_release(&q->reads);
    proposer_release(&q->proposer);
    request_free_spares(q);
    free(q);
}

/* ---- Each iteration of the loop ---- */

void requests_flush(struct requests *q)
{
    barriers_poll(q);
    q->admission.is_log_full = replica_log_is_full(q->replica);
    reply_to_rejected(q);
    reads_run(q);
    long_reads_run(q);
    pubsub_deliver_queued(&q->owner->listeners->pubsub, requests_slice(q));
    route_update(q);
    deadlines_expire(q);
    writes_send(q);
    reads_send(q);
    if (q->proposer.n > 0 && now_us(q) >= proposer_collects_until_us(q))
        proposer_flush(q);
}

uint64_t requests_wait_ms(const struct requests *q)
{
    if (scheduler_has(&q->scheduler, READY_REPLIES) || reads_are_ready(q) || long_reads_are_ready(q) ||
        reads_may_leave(q) || q->owner->listeners->pubsub.deliveries.first != NULL)
        return 0;
    uint64_t at_us = scheduler_writes_at_us(q), propose_at_us = proposer_due_at_us(q);
    if (at_us != UINT64_MAX && !writes_may_leave(q))
        at_us = UINT64_MAX;
    at_us = propose_at_us < at_us ? propose_at_us : at_us;
    if (at_us == UINT64_MAX)
        return q->scheduler.n_busy > 0 || q->writes.in_flight.n > 0 ? REQUESTS_TICK_MS : UINT64_MAX;
    uint64_t wait_ms = (elapsed(now_us(q), at_us) + 999) / 1000;
    return wait_ms < REQUESTS_TICK_MS ? wait_ms : REQUESTS_TICK_MS;
}

void requests_housekeep(struct requests *q)
{
    admission_tick(q);
    request_free_spares(q);
}

/* ---- Events of Raft ---- */

void requests_receive(struct requests *q, uint64_t from, uint8_t kind, struct bytes frame)
{
    switch (kind) {
    case PEER_FORWARD:
        leader_receive_batch(q, from, frame);
        break;
    case PEER_REFUSED:
        writes_receive_rejection(q, from, frame);
        break;
    case PEER_ANSWER:
        if (frame.len >= 16 && number_at(frame, 0) == q->owner->start && !leader_outcomes_block(bytes_after(frame, 16)))
            writes_answer(q, number_at(frame, 1), bytes_after(frame, 16), now_us(q));
        break;
    case PEER_READS:
    case PEER_INDEX_WANTED:
        reads_receive_request(q, from, kind, frame);
        break;
    case PEER_READ_ANSWERS:
        reads_receive_answers(q, from, frame);
        break;
    case PEER_INDEX:
        barriers_receive_index(q, frame);
        reads_receive_index(q, from, frame);
        break;
    case PEER_EVENTS:
        blocked_receive_events(q, frame);
        break;
    case PEER_TIMES:
        trace_receive_times(q, from, frame);
        break;
    default:
        break;
    }
}

static bool is_own(const struct requests *q, const struct applied_entry *e)
{
    return e->header.node == q->owner->id && e->header.start == q->owner->start;
}

struct bytes requests_before_apply(struct requests *q, const struct applied_entry *e)
{
    const struct batch *b = batch_first(&q->writes.in_flight);
    trace_committed(q, e->index, e->begun_us);
    if (b == NULL || b->id != e->header.seq || !is_own(q, e))
        return (struct bytes){0};
    return bytes_at(b->last_copy->bytes, b->last_copy->len);
}

void requests_after_apply(struct requests *q, const struct applied_entry *e)
{
    bool is_applied = e->header.node != 0 && e->result == STORE_APPLIED; /* And it is a batch of requests. */
    uint64_t apply_us = e->done_us - e->begun_us;
    histogram_record(&q->stats.apply_times, apply_us);
    q->stats.duplicates += e->result == STORE_DUPLICATE;
    /* The cost of an entry includes the time for which its scripts have kept the leader busy. */
    if (is_applied && e->header.n > 0)
        scheduler_note_applied(&q->scheduler, e->header.n, apply_us + store_script_work(q->store) / WORK_A_US);
    if (is_applied && is_own(q, e))
        writes_answer(q, e->header.seq, e->outcomes, e->done_us);
    else if (is_applied && replica_leader(q->replica) == q->owner->id)
        leader_send_outcomes(q, e);
    else if (e->result == STORE_OUT_OF_ORDER && is_own(q, e))
        route_retry_later(q); /* An earlier batch was lost. */
    if (e->events.len > 0)
        leader_send_events(q, e->events);
}

void requests_after_install(struct requests *q)
{
    uint64_t start = 0, seq = 0;
    store_origin(q->store, q->owner->id, &start, &seq);
    if (start == q->owner->start)
        writes_skip(q, seq);
    lock_waiters_recheck(&q->owner->listeners->lock_waiters);
}

/* ---- Other calls of the node ---- */

void requests_post(struct requests *q, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes arg)
{
    struct request *r = request_new(q);
    if (r == NULL)
        return;
    command_add(&r->bytes, op, 0, nums, n_nums, &arg, 1);
    r->command_len = r->bytes.len;
    r->path = PATH_LOG;
    r->begun_us = now_us(q);
    pipeline_submit(&q->own, r);
}

const struct requests_stats *requests_stats(const struct requests *q)
{
    return &q->stats;
}

uint64_t requests_now_us(const struct requests *q)
{
    return now_us(q);
}

struct slice requests_slice(const struct requests *q)
{
    return (struct slice){q->owner->now_us, q->owner->ctx, q->owner->budgets.slice_us};
}

bool requests_idle(const struct requests *q)
{
    return q->scheduler.n_busy == 0 && q->scheduler.queues == 0;
}

bool requests_may_serve(const struct requests *q)
{
    return store_level(q->store) >= LEVEL_SERVED && !q->owner->is_held && !q->owner->is_diverged;
}

bool requests_is_diverged(const struct requests *q)
{
    return q->owner->is_diverged;
}

bool requests_has_own_work(const struct requests *q)
{
    return q->is_stopping || q->own.n_pending > 0;
}

/* ---- Invariants ---- */

static size_t check_batches(const struct batch_list *l, unsigned states)
{
    size_t n = 0, n_requests = 0;
    for (const struct batch *b = batch_first(l); b != NULL; b = TAILQ_NEXT(b, link), n++) {
        batch_check(b);
        assert(b->list == l && (states & 1u << b->state) != 0);
        assert(!b->is_write || b->id == batch_first(l)->id + n);
        n_requests += b->n_left;
    }
    assert(n == l->n);
    return n_requests;
}

void requests_check(const struct requests *q)
{
    const struct batch *reads = batch_first(&q->reads.in_flight);
    size_t n_pending = 0, n_sent = 0;
    for (const struct pipeline *p = TAILQ_FIRST(&q->scheduler.busy); p != NULL; p = TAILQ_NEXT(p, busy_link)) {
        pipeline_check(p);
        n_pending += p->n_pending;
        n_sent += p->n_sent;
    }
    n_sent -= check_batches(&q->writes.in_flight, 1u << BATCH_SENT | 1u << BATCH_STRANDED);
    n_sent -= check_batches(&q->reads.in_flight, reads != NULL ? 1u << reads->state : 0);
    n_sent -= check_batches(&q->reads.ready, 1u << BATCH_CONFIRMED | 1u << BATCH_INDEXED);
    assert(n_sent == 0);
    assert(n_pending == q->stats.pending_writes + q->stats.pending_reads + q->own.n_pending);
    assert(n_pending > 0 || q->admission.pending_bytes + q->scheduler.queued_bytes + q->scheduler.n_queued == 0);
    assert(q->writes.in_flight.n <= POLICY_IN_FLIGHT_MAX);
    assert(reads == NULL || reads->state != BATCH_FORWARDED || q->reads.ready.n == 0);
}
