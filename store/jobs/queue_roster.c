/* queue_roster.c - QUEUE WORKERS. Workers do not register, so the workers of a queue are the sessions that hold one of
 * its jobs or are blocked in taking one. */
#include "store/base/buf.h"
#include "store/coordination/session.h"
#include "store/jobs/job_queue.h"
#include <stdlib.h>

struct roster {
    struct family *f;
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
        r->f->out->failed = true;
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
    while (family_step(r->f, WORK_ROW_WALKED) && job_queue_seek(q, JOB_ACTIVE, at, &job)) {
        add_duty(r, job.session, true);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
    jobs_each_waiter(r->f, (struct job_topic){.kind = TOPIC_TAKE, .name = q->name}, add_taker, r);
    jobs_each_waiter(r->f, (struct job_topic){.kind = TOPIC_TAKE_OR_EMPTY, .name = q->name}, add_taker, r);
}

static int by_session(const void *a, const void *b)
{
    uint64_t x = ((const struct duty *)a)->session, y = ((const struct duty *)b)->session;
    return (x > y) - (x < y);
}

/* Replies with the worker whose duties begin at `first`, and returns where those of the next worker begin. */
static size_t reply_worker(const struct roster *r, size_t first)
{
    struct family *f = r->f;
    uint64_t session = r->duties[first].session;
    size_t end = first, n_active = 0;
    for (; end < r->n && r->duties[end].session == session; end++)
        n_active += r->duties[end].is_active;
    outcome_map(f->out, 4);
    jobs_reply_int(f, "session", (int64_t)session);
    jobs_reply_name(f, "name");
    session_put_name(f, session);
    jobs_reply_int(f, "active", (int64_t)n_active);
    jobs_reply_int(f, "idle", (int64_t)(end - first - n_active));
    return end;
}

static void queue_op_workers(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct roster r = {.f = f};
    struct outcome_buf items = {0}, *out = f->out;
    uint32_t n = 0;
    if (!jobs_read_args(f, c, &a))
        return;
    job_queue_open(f, a.text[ARG_NAME], &q);
    collect(&r, &q);
    if (r.n > 0)
        qsort(r.duties, r.n, sizeof *r.duties, by_session);
    f->out = &items;
    for (size_t at = 0; at < r.n && family_step(f, WORK_ROW_WALKED); n++)
        at = reply_worker(&r, at);
    f->out = out;
    jobs_reply_items(out, &items, n);
    free(r.duties);
}

const struct op_row queue_roster_ops[] = {
    {OP_QUEUE_WORKERS, queue_op_workers, JOB_ARGS, TRAIT_READS},
    {0},
};
