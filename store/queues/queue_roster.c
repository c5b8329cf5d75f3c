/* queue_roster.c - QUEUE WORKERS. Workers do not register, so the workers of a queue are the sessions that hold one of
 * its jobs or are blocked in taking one. A worker may also be between two requests, or busy with another queue. So a
 * queue with settings remembers one session that has asked it for a job. */
#include "store/queues/queue_roster.h"
#include "store/base/buf.h"
#include "store/coordination/session.h"
#include <stdlib.h>

struct roster {
    struct op_context *cx;
    struct duty {
        uint64_t session;
        bool is_active;
    } *duties;
    size_t n, cap;
};

static void add_duty(struct roster *r, uint64_t session, bool is_active)
{
    if (vec_reserve(&r->duties, &r->cap, r->n + 1))
        r->duties[r->n++] = (struct duty){session, is_active};
    else
        r->cx->out->failed = true;
}

static void add_taker(void *roster, const struct command *take)
{
    if (take->op == OP_QUEUE_TAKE || take->op == OP_QUEUE_TAKEANY)
        add_duty(roster, (uint64_t)take->nums[JOB_NUM_SESSION], false);
}

static void collect(struct roster *r, struct job_queue *q)
{
    struct job job;
    struct job_cursor at = {0};
    while (op_step(r->cx, WORK_ROW_WALKED) && job_queue_seek(q, JOB_ACTIVE, at, &job)) {
        add_duty(r, job.session, true);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
    jobs_each_waiter(r->cx, (struct job_topic){.kind = TOPIC_TAKE, .name = q->name}, add_taker, r);
    jobs_each_waiter(r->cx, (struct job_topic){.kind = TOPIC_TAKE_OR_EMPTY, .name = q->name}, add_taker, r);
}

static bool knows_worker(const struct job_queue *q)
{
    int64_t ttl_ms;
    return q->fields[QUEUE_WORKER] != 0 &&
           session_version(q->cx->rows, (uint64_t)q->fields[QUEUE_WORKER], &ttl_ms) != 0;
}

bool queue_roster_note(struct job_queue *q, uint64_t session)
{
    if (q->cx->level < LEVEL_FIFTH || q->fields[QUEUE_WORKER] == (int64_t)session || !job_queue_has_settings(q) ||
        knows_worker(q))
        return false;
    q->fields[QUEUE_WORKER] = (int64_t)session;
    return true;
}

bool queue_roster_has_workers(struct job_queue *q)
{
    struct roster r = {.cx = q->cx};
    collect(&r, q);
    free(r.duties);
    return r.n > 0 || knows_worker(q);
}

static int by_session(const void *a, const void *b)
{
    uint64_t x = ((const struct duty *)a)->session, y = ((const struct duty *)b)->session;
    return (x > y) - (x < y);
}

/* Replies with the worker whose duties begin at `first`, and returns where those of the next worker begin. */
static size_t reply_worker(const struct roster *r, size_t first)
{
    struct op_context *cx = r->cx;
    uint64_t session = r->duties[first].session;
    size_t end = first, n_active = 0;
    for (; end < r->n && r->duties[end].session == session; end++)
        n_active += r->duties[end].is_active;
    outcome_map(cx->out, 4);
    jobs_reply_int(cx, "session", (int64_t)session);
    jobs_reply_name(cx, "name");
    session_put_name(cx, session);
    jobs_reply_int(cx, "active", (int64_t)n_active);
    jobs_reply_int(cx, "idle", (int64_t)(end - first - n_active));
    return end;
}

static void queue_op_workers(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct roster r = {.cx = cx};
    struct outcome_buf items = {0}, *out = cx->out;
    uint32_t n = 0;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    collect(&r, &q);
    if (r.n > 0)
        qsort(r.duties, r.n, sizeof *r.duties, by_session);
    cx->out = &items;
    for (size_t at = 0; at < r.n && op_step(cx, WORK_ROW_WALKED); n++)
        at = reply_worker(&r, at);
    cx->out = out;
    jobs_reply_items(out, &items, n);
    free(r.duties);
}

const struct op_row queue_roster_ops[] = {
    {OP_QUEUE_WORKERS, queue_op_workers, JOB_ARGS, TRAIT_READS},
    {0},
};
