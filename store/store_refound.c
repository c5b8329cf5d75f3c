/* store_refound.c - a copy may lack the last entries, in which a lock went to somebody else. An earlier holder must not
 * renew that lock, so all sessions and holds end. The recovery takes their place (lock_recovery.h). */
#include "store/store_refound.h"
#include "store/store_internal.h"
#include "store/base/little.h"
#include "store/base/minmax.h"
#include "store/coordination/lock_recovery.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/records/job_holds.h"
#include "store/schedules/schedule_user.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/text/number.h"

constexpr int64_t DEFAULT_SESSION_TTL_MS = 10000; /* Of the clients. */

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

/* ---- What the old clients may still rely on ---- */

struct old_lock {
    struct bytes name;
    uint32_t permits;
    int64_t ms;
};

struct old_holds {
    struct buf names, locks; /* The second has a struct old_lock for each name. */
    int64_t grace_ms;
};

static bool collect_session(void *ids, const struct row *row)
{
    int64_t id;
    return !number_read_int(row->key, row->key_len, &id) || buf_append(ids, &id, sizeof id);
}

static int64_t session_ttl_ms(struct op_context *cx, uint64_t id)
{
    uint64_t ttl_ms, expire_ms;
    return session_times(cx->rows, id, &ttl_ms, &expire_ms) ? (int64_t)ttl_ms : 0;
}

static bool note_lock_holder(void *longest_ms, const struct row *row)
{
    if (session_lock_count(row) > 0)
        *(int64_t *)longest_ms = MAX(*(int64_t *)longest_ms, row->wall_ms);
    return true;
}

/* A worker relies on its job or run until its session ends. If writes are missing, any lock may have a holder, whose
 * TTL is presumably like that of the known holders. */
static int64_t measure_grace_ms(struct op_context *cx, const struct refound *r)
{
    struct buf ids = {0};
    int64_t ms = r->may_lack_writes ? DEFAULT_SESSION_TTL_MS : 0;
    if (r->may_lack_writes)
        rows_walk_in(cx->rows, SPACE_SESSIONS, 0, note_lock_holder, &ms);
    rows_walk_in(cx->rows, SPACE_SESSIONS, 0, collect_session, &ids);
    for (size_t at = 0; !ids.failed && at < ids.len; at += sizeof(uint64_t)) {
        uint64_t id;
        memcpy(&id, ids.base + at, sizeof id);
        if (job_holds_count(cx, id) > 0)
            ms = MAX(ms, session_ttl_ms(cx, id));
    }
    cx->out->failed |= ids.failed;
    buf_release(&ids);
    return ms;
}

/* The copy may lack the last extension, so an owner's whole lease counts. More than that is left if the last extension
 * was shorter than an earlier one. A run keeps its locks. */
static int64_t reliance_ms(struct op_context *cx, const struct lock_record *r)
{
    if (r->owner_len == 0)
        return session_ttl_ms(cx, r->session);
    if ((r->flags & RECORD_OF_RUN) != 0)
        return 0;
    return MAX(r->lease_ms, r->holds ? MIN(r->until_ms - (int64_t)cx->clock_ms, LOCK_MS_MAX) : 0);
}

/* A missing write may have granted the lock to any waiter. */
static struct old_lock measure_lock(struct op_context *cx, struct bytes name, const struct refound *r)
{
    struct lock l;
    struct lock_record record;
    int64_t ms = 0;
    if (!lock_load(cx, name, &l))
        return (struct old_lock){0};
    for (bool more = lock_first_holder(cx, &l, &record); more; more = lock_next(cx, &l, &record))
        ms = MAX(ms, reliance_ms(cx, &record));
    for (bool more = r->may_lack_writes && lock_first_waiter(cx, &l, &record); more; more = lock_next(cx, &l, &record))
        ms = MAX(ms, reliance_ms(cx, &record));
    return (struct old_lock){name, l.permits, ms};
}

static int measure_holds(struct store *s, const struct refound *r, struct old_holds *ret)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    ret->grace_ms = measure_grace_ms(&cx, r);
    lock_collect_names(&cx, &ret->names);
    for (size_t at = 0; !ret->names.failed && at < ret->names.len;) {
        struct old_lock lock = measure_lock(&cx, lock_next_name(&ret->names, &at), r);
        if (bytes_equal(lock.name, bytes_of_text(LOCK_RECOVERY_NAME))) /* The copy is of a recovered cluster. */
            ret->grace_ms = MAX(ret->grace_ms, lock.ms);
        else if (lock.ms > 0)
            buf_append(&ret->locks, &lock, sizeof lock);
    }
    unused.failed |= ret->locks.failed;
    return store_check_run(s, &unused);
}

static void hold_old_locks(struct op_context *cx, const struct old_holds *old, struct refound_holds *ret)
{
    int64_t now_ms = (int64_t)cx->clock_ms;
    *ret = (struct refound_holds){.n_locks = old->locks.len / sizeof(struct old_lock), .grace_ms = old->grace_ms};
    for (size_t at = 0; at < old->locks.len; at += sizeof(struct old_lock)) {
        struct old_lock lock;
        memcpy(&lock, old->locks.base + at, sizeof lock);
        lock.ms = MAX(lock.ms, old->grace_ms);
        lock_recovery_hold(cx, lock.name, lock.permits, now_ms + lock.ms);
        ret->longest_ms = MAX(ret->longest_ms, lock.ms);
    }
    if (old->grace_ms > 0)
        lock_recovery_hold(cx, bytes_of_text(LOCK_RECOVERY_NAME), 0, now_ms + old->grace_ms);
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
    hold_old_locks(&cx, old, ret);
    each_run_with_locks(&cx, rejoin_queues);
    return store_check_run(s, &unused);
}

/* ---- Users ---- */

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
    int rc = store_check_run(s, &unused); /* Only a state with a higher index is flushed. */
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, s->conf, s->conf_len);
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
        rc = measure_holds(s, r, &old);
    s->identity = (struct cluster_identity){r->identity, s->applied + 1};
    s->revision = r->revision;
    s->is_recovering = true;
    if (rc == 0)
        rc = end_clients(s);
    s->is_recovering = false;
    if (rc == 0)
        rc = take_over(s, &old, ret);
    buf_release(&old.names);
    buf_release(&old.locks);
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, r->conf.base, r->conf.len);
}
