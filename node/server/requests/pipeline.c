/* pipeline.c - how a request enters and leaves its pipeline. */
#include "node/server/requests/requests_internal.h"
#include "store/ops/op_table.h"
#include <assert.h>

/* ---- Entering ---- */

static void append(struct pipeline *p, struct request *r)
{
    if (p->first == NULL && !p->is_replying && p->calls != NULL)
        p->calls->ref(p);
    *(p->first == NULL ? &p->first : &p->last->next) = r;
    p->last = r;
    p->n++;
    r->pipeline = p;
    r->user_slot = p->user_slot;
    r->serial = ++p->n_submitted;
}

void pipeline_submit(struct pipeline *p, struct request *r)
{
    struct requests *q = p->requests;
    append(p, r);
    r->op = op_inside(r->bytes.base, r->command_len);
    r->failure = r->bytes.failed ? REQUEST_NO_MEMORY : p == &q->own ? REQUEST_OK : admission_judge(q, r);
    if (r->failure == REQUEST_OK) {
        r->leaderless_us = trace_leaderless_us(q, r->begun_us);
        deadlines_set(q, r, p == &q->own ? UINT64_MAX : now_ms(q) + p->timeout_ms);
        r->growth_bytes = quota_estimate_growth(q, r);
        trials_mark(r);
        p->is_deferred = (p->is_deferred || p->first_queued == NULL) && deferral_add(q, r);
        p->is_slow = p->is_slow && q->scheduler.is_careful;
    }
    r->is_timed = r->is_timed && r->failure == REQUEST_OK && !p->is_deferred;
    request_move(r, r->failure == REQUEST_OK ? REQUEST_QUEUED : REQUEST_DONE);
    scheduler_place(p);
}

/* Long pipelines leave half of the queue to the other clients. */
bool pipeline_has_room(const struct pipeline *p, size_t len)
{
    return p->n == 0 || p->requests->admission.pending_bytes + len <= p->requests->owner->queue_bytes_max / 2;
}

void pipeline_requeue(struct request *r)
{
    request_move(r, REQUEST_QUEUED);
    r->pipeline->is_deferred = false;
    scheduler_place_first(r->pipeline);
}

void pipeline_requeue_after(struct request *r)
{
    size_t n_staying = r->state == REQUEST_SENT;
    for (struct request *later = r->next; later != NULL && r->pipeline->n_sent > n_staying; later = later->next)
        if (later->state == REQUEST_SENT)
            pipeline_requeue(later);
}

/* ---- Leaving ---- */

/* Stores the result until the earlier requests have had their replies. */
static void keep_result(struct request *r, const struct request_result *result)
{
    r->bytes.len = r->command_len = 0;
    r->is_timed = false;
    r->failure = result->failure;
    if (r->failure == REQUEST_OK && !buf_append(&r->bytes, result->outcome.base, result->outcome.len))
        r->failure = REQUEST_UNKNOWN;
}

/* `result` is that of the first request, or NULL if that request has stored its own. */
static void reply_in_order(struct pipeline *p, const struct request_result *result)
{
    p->is_replying = true;
    for (struct request *r; (r = p->first) != NULL && r->state == REQUEST_DONE; result = NULL) {
        p->first = r->next;
        p->n--;
        if (p->calls != NULL && result != NULL)
            p->calls->reply(p, r, result);
        else if (p->calls != NULL)
            p->calls->reply(p, r, &(struct request_result){r->failure, buf_bytes(&r->bytes), now_us(p->requests)});
        request_free(p->requests, r);
    }
    p->is_replying = false;
    scheduler_place(p);
    if (p->first == NULL && p->calls != NULL)
        p->calls->unref(p);
}

void pipeline_reply(struct pipeline *p)
{
    reply_in_order(p, NULL);
}

void pipeline_finish(struct request *r, const struct request_result *result)
{
    struct pipeline *p = r->pipeline;
    request_move(r, REQUEST_DONE);
    if (result->failure == REQUEST_OK)
        p->answered_ms = now_ms(p->requests);
    if (r == p->first && !p->is_replying) {
        reply_in_order(p, result);
        return;
    }
    keep_result(r, result);
    scheduler_place(p);
}

void pipeline_fail(struct request *r, enum request_failure why)
{
    pipeline_finish(r, &(struct request_result){why, .now_us = now_us(r->pipeline->requests), .batch = r->batch});
}

void pipeline_answer(struct request *r, const struct request_result *result)
{
    struct requests *q = r->pipeline->requests;
    struct bytes outcome = result->outcome;
    uint64_t index;
    if (outcome.base[0] == OUTCOME_LATER) {
        blocked_add(q, r, outcome, result->write_seq != 0);
    } else if (outcome.base[0] != OUTCOME_REFUSAL) {
        pipeline_finish(r, result);
    } else if (result->write_seq == 0 && r->state == REQUEST_SENT && is_notice(outcome, REFUSAL_LONG_READ, &index)) {
        long_reads_add(q, r, index);
    } else if (result->write_seq == 0 && outcome_is_refusal(outcome.base, outcome.len, REFUSAL_NEEDS_LOG)) {
        trials_move(q, r, outcome);
    } else if (outcome_is_refusal(outcome.base, outcome.len, REFUSAL_SCRIPT_NO_SPACE)) {
        /* For the message. All nodes have the same data size. */
        if (admission_is_short(q, &q->admission.shortage) || !quota_reject_script(q, r, result))
            pipeline_fail(r, REQUEST_NO_SPACE);
    } else {
        pipeline_finish(r, result);
    }
}

void pipeline_check(const struct pipeline *p)
{
    size_t n = 0, n_pending = 0, n_sent = 0;
    for (const struct request *r = p->first; r != NULL; r = r->next) {
        request_check(r);
        n++;
        assert(r->pipeline == p && r->serial == p->n_submitted - p->n + n);
        n_pending += request_is_pending(r);
        n_sent += r->state == REQUEST_SENT;
    }
    assert(n == p->n && n_pending == p->n_pending && n_sent == p->n_sent);
    assert(p->is_busy == (n_pending > 0));
    assert(p->queue == policy_queue(p, p->requests->scheduler.is_careful));
}
