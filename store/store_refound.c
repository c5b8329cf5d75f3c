/* store_refound.c - a copy may lack the last entries, in which a lock went to somebody else. An earlier holder must not
 * renew that lock, so all sessions and holds end. The recovery takes their place (lock_recovery.h). */
#include "store/store_refound.h"
#include "store/old_holds.h"
#include "store/store_internal.h"
#include "store/base/little.h"
#include "store/codec/settings_map.h"
#include "store/coordination/lock_recovery.h"
#include "store/coordination/settings_row.h"
#include "store/coordination/users.h"
#include "store/schedules/schedule_user.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/text/number.h"

/* ---- Ending the old clients ---- */

struct farewell {
    struct buf batch;
    uint32_t n;
};

static bool add(struct farewell *f, enum command_op op, int64_t id)
{
    f->n++;
    return command_add(&f->batch, op, 0, &id, 1, NULL, 0) >= 0;
}

static bool end_wait(void *ctx, const struct row *row)
{
    bool is_waiter = row->key_len == 1 + sizeof(uint64_t) && row->key[0] == 't';
    return !is_waiter || add(ctx, OP_WAIT_LEAVE, (int64_t)little_u64(row->key + 1));
}

static bool end_session(void *ctx, const struct row *row)
{
    int64_t id;
    return !number_read_int(row->key, row->key_len, &id) || add(ctx, OP_SESSION_CLOSE, id);
}

static bool add_break(struct farewell *f, struct bytes name)
{
    const struct bytes args[] = {name, bytes_of_text(""), bytes_of_text("recover")};
    f->n++;
    return command_add(&f->batch, OP_LOCK_BREAK, 0, nullptr, 0, args, 3) >= 0;
}

static bool break_lock(void *ctx, const struct row *row)
{
    return add_break(ctx, bytes_at(row->key, row->key_len));
}

static int end_clients(struct store *s)
{
    struct farewell f = {0};
    struct outcome_buf outcomes = {0};
    enum store_applied applied;
    batch_begin(&f.batch, 0, 0, 0);
    add_break(&f, bytes_of_text(LOCK_RECOVERY_NAME)); /* An earlier grace period would keep the other locks. */
    rows_walk_in(s->rows, SPACE_WAITS, 0, end_wait, &f);
    rows_walk_in(s->rows, SPACE_SESSIONS, 0, end_session, &f);
    rows_walk_in(s->rows, SPACE_LOCKS, 0, break_lock, &f);
    int rc = f.batch.failed ? store_fail(s, STORE_ENOMEM, "out of memory") : 0;
    if (rc == 0) {
        batch_set_count(f.batch.base, f.n);
        batch_set_level(f.batch.base, LEVEL_NEWEST);
        rc = store_apply(s, s->applied + 1, s->applied_term + 1, f.batch.base, f.batch.len, &outcomes, &applied);
    }
    buf_release(&f.batch);
    outcome_buf_release(&outcomes);
    return rc;
}

/* ---- Queues, schedules and runs ---- */

static void pause_queue(struct op_context *cx, struct bytes name)
{
    struct job_queue q;
    if (!job_queue_open(cx, name, &q))
        return;
    if (q.fields[QUEUE_PAUSED] == PAUSE_NONE)
        q.fields[QUEUE_PAUSED] = PAUSE_BY_RECOVERY;
    job_queue_close(&q);
}

static void pause_schedule(struct op_context *cx, struct bytes name)
{
    struct schedule s;
    if (schedule_load(cx, name, &s) && s.fields[SCHEDULE_PAUSED] == PAUSE_NONE)
        schedule_pause(cx, &s, PAUSE_BY_RECOVERY);
}

/* A schedule that runs must not stop because its user is forgotten. It then belongs to the cluster. */
static void disown_schedule(struct op_context *cx, struct bytes name)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s) || schedule_stop_of(cx, &s) != STOP_NONE)
        return;
    job_names_remove(cx, JOB_KIND_SCHEDULE, name);
    job_names_add(cx, JOB_KIND_SCHEDULE, name);
}

static void each_name(struct op_context *cx, enum job_kind kind,
                      void (*visit)(struct op_context *cx, struct bytes name))
{
    /* A name with a zero byte appended is the least name after it. */
    for (struct job_key name = {0}; job_names_seek(cx, kind, job_key_bytes(&name), &name);
         job_key_add_number(&name, 0, 1))
        visit(cx, job_key_bytes(&name));
}

static void rejoin_queues(struct workflow *w)
{
    if (w->run.state == WORKFLOW_STOPPED)
        return;
    workflow_close(w);
    workflow_job_wake(w, false);
}

/* No run has a worker any more. */
static void each_run_with_locks(struct op_context *cx, void (*change)(struct workflow *w))
{
    struct workflow w;
    for (enum workflow_state state = WORKFLOW_IDLE; state <= WORKFLOW_STOPPED; state++) {
        for (struct job_key name = {0}; job_names_seek(cx, workflows_names_kind(state), job_key_bytes(&name), &name);
             job_key_add_number(&name, 0, 1)) {
            if (!workflow_open(cx, job_key_bytes(&name), &w) || !w.run.has_locks)
                continue;
            change(&w);
            workflow_store(&w);
        }
    }
}

/* A run gets its locks back under new tokens. Waiting runs then queue behind those runs and the recovery. */
static int take_over(struct store *s, const struct old_holds *old, struct refound_holds *ret)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    cx.ready = &s->ready;
    each_name(&cx, JOB_KIND_QUEUE, pause_queue);
    each_name(&cx, JOB_KIND_SCHEDULE, pause_schedule);
    each_run_with_locks(&cx, workflow_locks_release);
    each_run_with_locks(&cx, workflow_locks_restore);
    old_holds_take_over(&cx, old, ret);
    each_run_with_locks(&cx, rejoin_queues);
    return store_check_run(s, &unused);
}

/* ---- Users and settings ---- */

/* Only a state with a higher index is flushed. */
static int finish_change(struct store *s, struct outcome_buf *outcomes)
{
    int rc = store_check_run(s, outcomes);
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, s->conf, s->conf_len);
}

int store_refound_settings(struct store *s, struct bytes map)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    struct buf patch = {0};
    settings_map_diff(settings_row_get(s->rows), map, &patch);
    unused.failed = patch.failed;
    settings_row_patch(&cx, buf_bytes(&patch));
    buf_release(&patch);
    return finish_change(s, &unused);
}

int store_refound_user(struct store *s, struct bytes name, const struct bytes *text)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    struct user u = {0};
    uint64_t version = s->revision + 2; /* As for ACL SETUSER. */
    if (!users_find(s->rows, name, &u) && cx.level >= LEVEL_THIRD)
        u.created = version;
    if (text != NULL) {
        u.text = *text;
        u.narrowed = version;
        users_put(&cx, name, &u);
    } else {
        rows_delete_in(s->rows, SPACE_USERS, name.base, name.len);
    }
    return finish_change(s, &unused);
}

static int forget_users(struct store *s)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    if (store_has_jobs(s))
        each_name(&cx, JOB_KIND_SCHEDULE, disown_schedule);
    rows_clear_in(s->rows, SPACE_USERS);
    return store_check_run(s, &unused);
}

/* ---- All of it ---- */

int store_refound(struct store *s, const struct refound *r, struct refound_holds *ret)
{
    struct old_holds old = {0};
    int rc = r->forgets_users && rows_total(s->rows, SPACE_USERS).count > 0 ? forget_users(s) : 0;
    if (rc == 0)
        rc = old_holds_measure(s, r, &old);
    s->revision = r->revision;
    s->is_recovering = true;
    if (rc == 0)
        rc = end_clients(s);
    s->is_recovering = false;
    s->identity = (struct cluster_identity){r->identity, s->applied}; /* The old one has named the waiters' queues. */
    if (rc == 0)
        rc = take_over(s, &old, ret);
    old_holds_release(&old);
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, r->conf.base, r->conf.len);
}
