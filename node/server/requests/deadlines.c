/* deadlines.c - see deadlines.h. */
#include "node/server/requests/requests_internal.h"

#define STUCK_MS 1000

void deadlines_set(struct requests *q, struct request *r, uint64_t deadline_ms)
{
    r->deadline_ms = deadline_ms;
    if (deadline_ms < q->deadlines.next_ms)
        q->deadlines.next_ms = deadline_ms;
}

void requests_excuse(struct requests *q, uint64_t begun_ms, uint64_t ended_ms)
{
    uint64_t until_ms = ended_ms + 2 * (ended_ms - begun_ms);
    if (ended_ms >= begun_ms + REQUESTS_LONG_SCRIPT_MS && until_ms > q->deadlines.excused_until_ms)
        q->deadlines.excused_until_ms = until_ms;
}

bool deadlines_are_excused(const struct requests *q, uint64_t deadline_ms, uint64_t now_ms)
{
    uint64_t script_ms = q->owner->script_begun_ms == 0 ? 0 : elapsed(q->owner->script_begun_ms, now_ms);
    bool script_is_long = script_ms >= REQUESTS_LONG_SCRIPT_MS && script_ms < REQUESTS_EXCUSE_MS_MAX;
    return (script_is_long || now_ms < q->deadlines.excused_until_ms) && now_ms - deadline_ms < REQUESTS_EXCUSE_MS_MAX;
}

bool requests_stuck(const struct requests *q)
{
    return q->deadlines.is_stuck;
}

/* ---- Why a request fails ---- */

static bool may_be_in_a_log(const struct request *r)
{
    return r->state == REQUEST_SENT && r->batch->is_write;
}

static enum request_failure why_unsent(const struct requests *q, const struct request *r)
{
    uint64_t leader = replica_leader(q->replica);
    if (q->is_stopping)
        return REQUEST_STOPPING;
    if (r->path == PATH_STALE_READ)
        return REQUEST_OVERLOADED;
    if (r->path == PATH_LOG && r->op != OP_SESSION_KEEPALIVE && admission_is_flooded(q))
        return REQUEST_FLOODED;
    if (leader == 0)
        return REQUEST_NO_LEADER;
    if (leader != q->owner->id && !replica_link_up(q->replica, leader))
        return REQUEST_NO_LINK;
    bool writes_move = q->route.kind != ROUTE_NONE && !q->deadlines.is_stuck;
    return r->path == PATH_LOG && writes_move ? REQUEST_OVERLOADED : REQUEST_NO_QUORUM;
}

/* A long read runs to its end, unless this node lags or the client has gone. */
static enum request_failure why_long_read_ends(const struct requests *q, struct pipeline *p)
{
    if (store_applied(q->store) < p->long_read.index)
        return REQUEST_NO_QUORUM;
    return p->calls->has_client(p) ? REQUEST_OK : REQUEST_OVERLOADED;
}

/* A write does not fail because it has to wait for the writes of other clients, as long as those advance. */
static uint64_t extended_deadline_ms(const struct requests *q, const struct request *r)
{
    const struct pipeline *p = r->pipeline;
    bool waits_for_window = r->path == PATH_LOG && q->writes.advanced_ms > p->answered_ms;
    uint64_t from_ms = waits_for_window ? q->writes.advanced_ms : p->answered_ms;
    return from_ms != 0 && from_ms + p->timeout_ms > r->deadline_ms ? from_ms + p->timeout_ms : r->deadline_ms;
}

/* REQUEST_OK: the request may go on, and so may the later ones of its pipeline. */
static enum request_failure judge(struct requests *q, struct request *r)
{
    struct pipeline *p = r->pipeline;
    uint64_t at_ms = now_ms(q);
    deadlines_set(q, r, extended_deadline_ms(q, r));
    if (r->deadline_ms > at_ms || deadlines_are_excused(q, r->deadline_ms, at_ms))
        return REQUEST_OK;
    if (r->state == REQUEST_LONG_READ)
        return why_long_read_ends(q, p);
    if (r->state == REQUEST_SENT && !may_be_in_a_log(r))
        return REQUEST_NO_QUORUM;
    if (may_be_in_a_log(r) || (r->path == PATH_LOG && !admission_is_flooded(q)))
        q->deadlines.is_stuck |= at_ms >= q->writes.answered_ms + STUCK_MS;
    return may_be_in_a_log(r) ? REQUEST_UNKNOWN : why_unsent(q, r);
}

/* ---- Failing requests. A reply may free its request, and the pipeline if no later request is pending. ---- */

static struct request *first_pending(struct request *r)
{
    while (r != NULL && !request_is_pending(r))
        r = r->next;
    return r;
}

static void expire_pipeline(struct requests *q, struct pipeline *p)
{
    enum request_failure why = REQUEST_OK;
    for (struct request *r = first_pending(p->first), *next; r != NULL; r = next) {
        next = first_pending(r->next);
        if (why == REQUEST_FLOODED && r->path != PATH_LOG) /* A slow disk does not keep this read from running. */
            deadlines_set(q, r, now_ms(q) + p->timeout_ms);
        else if ((why = judge(q, r)) != REQUEST_OK)
            pipeline_fail(r, why);
        else
            return;
    }
}

static void fail_unsent(struct requests *q, struct pipeline *p)
{
    for (struct request *r = p != &q->own ? first_pending(p->first) : NULL, *next; r != NULL; r = next) {
        next = first_pending(r->next);
        if (r->state != REQUEST_SENT && r->path != PATH_STALE_READ)
            pipeline_fail(r, REQUEST_STOPPING);
    }
}

static void fail_all(struct requests *q, struct pipeline *p)
{
    (void)q;
    for (struct request *r = first_pending(p->first), *next; r != NULL; r = next) {
        next = first_pending(r->next);
        pipeline_fail(r, may_be_in_a_log(r) ? REQUEST_UNKNOWN : REQUEST_STOPPING);
    }
}

/* A reply may close any connection, so each pipeline is taken from the front of the list as it is then. */
static void visit_busy(struct requests *q, void (*visit)(struct requests *q, struct pipeline *p))
{
    struct scheduler *s = &q->scheduler;
    for (size_t left = s->n_busy; left > 0 && s->n_busy > 0; left--) {
        struct pipeline *p = TAILQ_FIRST(&s->busy);
        TAILQ_REMOVE(&s->busy, p, busy_link);
        TAILQ_INSERT_TAIL(&s->busy, p, busy_link);
        visit(q, p);
    }
}

void deadlines_expire(struct requests *q)
{
    uint64_t at_ms = now_ms(q);
    if (at_ms < q->deadlines.next_ms)
        return;
    q->deadlines.next_ms = UINT64_MAX;
    visit_busy(q, expire_pipeline);
    if (q->deadlines.next_ms < at_ms + REQUESTS_TICK_MS)
        q->deadlines.next_ms = at_ms + REQUESTS_TICK_MS;
    if (q->reads.in_flight.n > 0 && batch_first(&q->reads.in_flight)->n_left == 0)
        batch_close_all(&q->reads.in_flight); /* The leader has not replied, so the later reads are sent again. */
}

void deadlines_fail_unsent(struct requests *q)
{
    visit_busy(q, fail_unsent);
}

void deadlines_fail_all(struct requests *q)
{
    visit_busy(q, fail_all);
}
