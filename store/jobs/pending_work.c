/* pending_work.c - the timer of a record also serves retention and periodic checks, so the timers that a test waits for
 * are read from the jobs and steps themselves. */
#include "store/jobs/pending_work.h"
#include "store/base/little.h"
#include "store/context/session_keys.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"
#include "store/coordination/waiter.h"
#include "store/jobs/job_view.h"
#include "store/records/job_holds.h"
#include "store/text/number.h"

#define NEVER_MS (JOB_MS_MAX / 2) /* The job of a run that waits without a timeout is delayed for longer. */

static bool is_connected(const struct pending_work *p, uint64_t session)
{
    for (size_t at = 0; at < p->connected.len; at += sizeof session)
        if (little_u64(p->connected.base + at) == session)
            return true;
    return false;
}

static void add_timer(const struct op_context *cx, struct pending_work *p, int64_t at_ms)
{
    if (at_ms < p->next_ms && at_ms < jobs_after_ms(cx, NEVER_MS))
        p->next_ms = at_ms;
}

/* ---- Sessions and locks ---- */

static bool copy_key(void *ctx, const struct row *row)
{
    return buf_append(ctx, &(size_t){row->key_len}, sizeof(size_t)) && buf_append(ctx, row->key, row->key_len);
}

/* Unlike the callback of a walk, `visit` may look up rows. */
static void each_key(struct op_context *cx, enum space space, void (*visit)(struct op_context *, struct bytes, void *),
                     void *ctx)
{
    struct buf keys = {0};
    rows_walk_in(cx->rows, space, 0, copy_key, &keys);
    cx->out->failed |= keys.failed;
    for (size_t at = 0, len; !keys.failed && at < keys.len; at += sizeof len + len) {
        memcpy(&len, keys.base + at, sizeof len);
        visit(cx, bytes_at(keys.base + at + sizeof len, len), ctx);
    }
    buf_release(&keys);
}

static void read_session(struct op_context *cx, struct bytes key, void *ctx)
{
    struct pending_work *p = ctx;
    int64_t id;
    const struct row *row = rows_get_in(cx->rows, SPACE_SESSIONS, key.base, key.len);
    if (row == NULL || !number_read_int(key.base, key.len, &id) || is_connected(p, (uint64_t)id))
        return;
    int64_t expire_ms = row->expire_ms;
    bool has_locks = session_lock_count(row) > 0;
    bool is_worker =
        job_holds_count(cx, (uint64_t)id) > 0 || row_queue_length(cx, waiter_queue_of_session((uint64_t)id)) > 0;
    if (!is_worker && !has_locks && session_keys_count(cx, (uint64_t)id) == 0)
        return;
    add_timer(cx, p, expire_ms);
    p->has_lost_worker |= is_worker;
    if (expire_ms < p->orphan_ms)
        p->orphan_ms = expire_ms;
}

struct extension {
    const struct pending_work *work;
    int64_t jump_ms;
    struct buf *commands;
    uint32_t n_commands;
};

static void add_extension(struct extension *e, struct bytes name, const struct lock_record *r, int64_t lease_ms)
{
    const int64_t nums[] = {(int64_t)r->session, (int64_t)r->token, lease_ms};
    const struct bytes args[] = {name, lock_record_owner(r)};
    if (r->owner_len > 0)
        command_add(e->commands, OP_LOCK_OWNER_EXTEND, 0, nums + 1, 2, args, 2);
    else
        command_add(e->commands, OP_LOCK_EXTEND, 0, nums, 3, args, 1);
    e->n_commands++;
}

/* An extension never shortens a lease, so the second one only restores the length that a reentry uses. */
static void extend_leases(struct op_context *cx, struct bytes name, void *ctx)
{
    struct extension *e = ctx;
    struct lock l;
    struct lock_record r;
    for (bool more = lock_load(cx, name, &l) && lock_first_holder(cx, &l, &r); more; more = lock_next(cx, &l, &r)) {
        if (r.lease_ms == 0 || !is_connected(e->work, r.owner_len > 0 ? r.requester : r.session))
            continue;
        add_extension(e, name, &r, e->jump_ms + r.lease_ms);
        add_extension(e, name, &r, r.lease_ms);
    }
}

uint32_t pending_work_extend_leases(struct op_context *cx, const struct pending_work *p, int64_t jump_ms,
                                    struct buf *ret)
{
    struct extension e = {p, jump_ms, ret, 0};
    each_key(cx, SPACE_LOCKS, extend_leases, &e);
    return e.n_commands;
}

static void read_lock(struct op_context *cx, struct bytes name, void *ctx)
{
    struct lock l;
    struct lock_record r;
    if (lock_load(cx, name, &l) && l.n_waiters > 0 && lock_first_holder(cx, &l, &r) &&
        !is_connected(ctx, r.owner_len > 0 ? r.requester : r.session))
        add_timer(cx, ctx, r.until_ms);
}

/* ---- Jobs and runs ---- */

static void read_queue(struct op_context *cx, struct pending_work *p, struct bytes name)
{
    struct job_queue q;
    struct job job;
    struct job_key run;
    uint64_t attempts_before = p->attempts;
    job_queue_open(cx, name, &q);
    for (struct job_cursor at = {0}; job_queue_seek(&q, JOB_ACTIVE, at, &job);
         at = (struct job_cursor){job.at_ms, job.sequence + 1})
        if (is_connected(p, job.session) && workflows_of_job(cx, job.token, &run) == 0)
            p->attempts += job.token;
    if (job_queue_seek(&q, JOB_DELAYED, (struct job_cursor){0}, &job))
        add_timer(cx, p, job.at_ms);
    if (q.fields[JOB_WAITING] > 0 && p->attempts == attempts_before)
        add_timer(cx, p, q.due_ms); /* The end of a rate limit, or the timeout of a job that nobody takes. */
    if (job_queue_next(&q, &job))
        p->offers += q.trees[TREE_JOBS].head.id + job.sequence + job.token;
}

static void read_run(struct op_context *cx, struct pending_work *p, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    workflow_open(cx, name, &w);
    bool is_blocked = workflow_current_step(&w, &step) && workflow_step_blocks(&step);
    if (is_blocked && step.state != STEP_MAPPING)
        add_timer(cx, p, step.due_ms);
    if (workflow_has_deadline(&w))
        add_timer(cx, p, w.run.deadline_ms);
    if (is_blocked && step.state == STEP_WAITING)
        p->signals += w.run.revision;
    if (w.run.state != WORKFLOW_RUNNING || !is_connected(p, w.run.session))
        return;
    p->attempts += is_blocked ? 0 : w.run.revision;
    p->n_idle_workers += is_blocked;
    p->awaits_work |= is_blocked && w.run.job_token == 0;
}

static void read_schedule(struct op_context *cx, struct pending_work *p, struct bytes name)
{
    const struct row *row = jobs_record(cx, JOB_KIND_SCHEDULE, name);
    if (row != NULL)
        add_timer(cx, p, row->expire_ms);
}

static void each_name(struct op_context *cx, struct pending_work *p, enum job_kind kind,
                      void (*read)(struct op_context *, struct pending_work *, struct bytes))
{
    for (struct job_view_name name = {0}; job_view_next_name(cx, kind, &name);)
        read(cx, p, job_view_name_bytes(&name));
}

void pending_work_read(struct op_context *cx, struct pending_work *p)
{
    *p = (struct pending_work){.connected = p->connected, .next_ms = ROW_NO_EXPIRY, .orphan_ms = ROW_NO_EXPIRY};
    each_key(cx, SPACE_SESSIONS, read_session, p);
    each_key(cx, SPACE_LOCKS, read_lock, p);
    each_name(cx, p, JOB_KIND_QUEUE, read_queue);
    each_name(cx, p, JOB_KIND_SCHEDULE, read_schedule);
    for (enum workflow_state state = WORKFLOW_PENDING; state < WORKFLOW_STOPPED; state++)
        each_name(cx, p, workflows_names_kind(state), read_run);
}

/* ---- Blocked requests ---- */

void pending_work_add_waiter(struct op_context *cx, struct pending_work *p, uint64_t token)
{
    struct waiter w;
    if (!waiter_load(cx, token, &w) || w.kind != WAIT_FOR_JOBS)
        return;
    struct job_topic t = jobs_topic_decode(waiter_nth(&w, 0));
    p->n_idle_workers += t.kind == TOPIC_TAKE || t.kind == TOPIC_TAKE_OR_EMPTY || t.kind == TOPIC_WORKFLOW_START;
    p->awaits_work |= t.kind == TOPIC_TAKE_OR_EMPTY || t.kind == TOPIC_WORKFLOW_START;
    /* With a number, a worker is watching its own attempt. */
    p->awaits_result |=
        t.kind == TOPIC_BATCH || ((t.kind == TOPIC_JOB || t.kind == TOPIC_WORKFLOW_END) && t.number == 0);
}

void pending_work_add_awaited_key(struct op_context *cx, struct pending_work *p, unsigned database, struct bytes key)
{
    op_enter_database(cx, database);
    const struct row *row = key_find(cx, key);
    if (row != NULL)
        add_timer(cx, p, row->expire_ms);
    p->awaits_result = true;
}
