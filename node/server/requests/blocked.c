/* blocked.c - hands a request that must wait to the lists of waiters (node/server/events/), and takes it back. */
#include "node/server/requests/requests_internal.h"

/* ---- What the lists of waiters call ---- */

static void on_answer(struct request *r, const uint8_t *outcome, size_t len)
{
    pipeline_finish(
        r, &(struct request_result){.outcome = bytes_at(outcome, len), .now_us = now_us(r->pipeline->requests)});
}

static bool has_client(struct request *r)
{
    return r->pipeline->calls != NULL && r->pipeline->calls->has_client(r->pipeline);
}

static void on_leave(void *ctx, struct bytes name, uint64_t session, uint64_t token)
{
    const int64_t nums[] = {(int64_t)session, (int64_t)token};
    if (name.len == 0)
        requests_post(ctx, OP_WAIT_LEAVE, nums + 1, 1, name);
    else
        requests_post(ctx, OP_LOCK_LEAVE, nums, 2, name);
}

static void post(void *ctx, enum command_op op, const int64_t *nums, uint8_t n_nums, struct bytes name)
{
    struct requests *q = ctx;
    if (!q->owner->listeners->lock_waiters.ended) /* The clients of a node that shuts down move to another. */
        requests_post(q, op, nums, n_nums, name);
}

/* The request becomes a write that takes the offered element. If it cannot, the element goes to the next waiter. */
static void on_offer(void *ctx, struct request *r, uint64_t token)
{
    struct requests *q = ctx;
    command_add(&r->bytes, OP_WAIT_TAKE, 0, (int64_t[]){(int64_t)token}, 1, NULL, 0);
    r->command_len = r->bytes.len;
    r->op = OP_WAIT_TAKE;
    r->path = PATH_LOG;
    if (r->bytes.failed || q->is_stopping || admission_judge_node(q) != REQUEST_OK) {
        on_leave(q, (struct bytes){0}, 0, token);
        pipeline_fail(r, REQUEST_UNBLOCKED);
        return;
    }
    r->begun_us = now_us(q);
    deadlines_set(q, r, now_ms(q) + LOCK_WAITERS_TAKE_MS);
    request_move(r, REQUEST_QUEUED);
    r->pipeline->is_deferred = false;
    scheduler_place(r->pipeline);
}

void blocked_init(struct requests *q)
{
    static const struct waiter_calls calls = {on_answer, pipeline_fail, has_client, on_offer, on_leave};
    struct listeners *l = q->owner->listeners;
    l->absences = (struct absences){.store = q->store, .post = post, .ctx = q};
    lock_waiters_init(&l->lock_waiters, q->store, &l->absences, &calls, q);
    key_waiters_init(&l->key_waiters, q->store, &calls);
}

/* ---- Beginning to wait ---- */

void blocked_add(struct requests *q, struct request *r, struct bytes outcome, bool is_from_log)
{
    struct listeners *l = q->owner->listeners;
    struct outcome later;
    outcome_next(outcome.base, outcome.len, &later);
    r->wait = !is_from_log ? WAITS_FOR_KEY : later.len == 0 ? WAITS_FOR_ELEMENT : WAITS_FOR_LOCK;
    r->token = (uint64_t)later.n;
    r->may_block = true;
    r->is_timed = false;
    request_move(r, REQUEST_BLOCKED);
    scheduler_place(r->pipeline);
    buf_release(&r->bytes);
    r->command_len = 0;
    if (is_from_log)
        lock_waiters_add(&l->lock_waiters, r, r->op == OP_LOCK_REQUEST, &later, r->pipeline->lock_grace_ms,
                         q->owner->has_manual_clock ? UINT64_MAX : r->deadline_ms);
    else
        key_waiters_add(&l->key_waiters, r, &later, requests_wait_clock_ms(q));
}

void blocked_withdraw(struct requests *q, struct bytes outcome)
{
    struct outcome later;
    outcome_next(outcome.base, outcome.len, &later);
    lock_waiters_add(&q->owner->listeners->lock_waiters, NULL, false, &later, 0, 0);
}

/* ---- Ending a wait ---- */

void blocked_receive_events(struct requests *q, struct bytes frame)
{
    uint64_t entry_ms = 0;
    for (size_t i = 0; i < frame.len / 16; i++) {
        uint64_t kind = number_at(frame, 2 * i), number = number_at(frame, 2 * i + 1);
        if (kind == EVENTS_CLOCK)
            entry_ms = number;
        else if (kind != STORE_LOCK_BROKEN && kind <= STORE_WAIT_ENDED)
            listeners_event(q->owner->listeners, &(struct store_event){(enum store_event_kind)kind, number, entry_ms});
    }
}

/* The caller keeps the pipeline's memory valid. A reply may free any other DONE request, so each search starts anew. */
void pipeline_abandon(struct pipeline *p)
{
    struct listeners *l = p->requests->owner->listeners;
    for (struct request *r = p->first; r != NULL;) {
        if (r->state != REQUEST_BLOCKED) {
            r = r->next;
            continue;
        }
        if (r->wait == WAITS_FOR_KEY)
            key_waiters_gone(&l->key_waiters, r);
        else
            lock_waiters_gone(&l->lock_waiters, r->token, r);
        r = p->first;
    }
}

bool pipeline_unblock(struct pipeline *p, bool with_error)
{
    struct listeners *l = p->requests->owner->listeners;
    struct request *r = p->first;
    if (r == NULL || r->state != REQUEST_BLOCKED)
        return false;
    if (r->wait == WAITS_FOR_KEY)
        return key_waiters_unblock(&l->key_waiters, r, with_error);
    lock_waiters_unblock(&l->lock_waiters, r->token, r, with_error);
    return true;
}

size_t requests_n_waiting(const struct requests *q)
{
    return q->owner->listeners->lock_waiters.by_token.n + q->owner->listeners->key_waiters.by_request.n;
}

uint64_t requests_wait_clock_ms(const struct requests *q)
{
    return q->owner->waits_on_manual_clock ? clock_ms(q) : now_ms(q);
}
