/* store_refound.c - a copy may lack the last entries, in which a lock went to somebody else. Were that one's session to
 * live on, it would be renewed, and its client would go on believing in its lock. So none does, and neither does the
 * hold of an owner. */
#include "store/store_refound.h"
#include "store/store_internal.h"
#include "store/base/escape.h"
#include "store/base/little.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/coordination/waiter.h"
#include "store/records/job_holds.h"
#include "store/schedules/schedule_user.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/text/number.h"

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

static bool break_lock(void *ctx, const struct row *row)
{
    struct farewell *f = ctx;
    const struct bytes args[] = {bytes_at(row->key, row->key_len), bytes_of_text(""), bytes_of_text("recover")};
    f->n++;
    return command_add(&f->batch, OP_LOCK_BREAK, 0, NULL, 0, args, 3) >= 0;
}

static int end_clients(struct store *s)
{
    struct farewell f = {0};
    struct outcome_buf outcomes = {0};
    enum store_applied applied;
    batch_begin(&f.batch, 0, 0, 0);
    rows_walk_in(s->rows, SPACE_WAITS, 0, end_wait, &f);
    rows_walk_in(s->rows, SPACE_SESSIONS, 0, end_session, &f);
    rows_walk_in(s->rows, SPACE_LOCKS, 0, break_lock, &f);
    int rc = f.batch.failed ? store_fail(s, STORE_ENOMEM, "out of memory") : 0;
    if (rc == 0) {
        batch_set_count(f.batch.base, f.n);
        rc = store_apply(s, s->applied + 1, s->applied_term + 1, f.batch.base, f.batch.len, &outcomes, &applied);
    }
    buf_release(&f.batch);
    outcome_buf_release(&outcomes);
    return rc;
}

/* Below feature level 4, job IDs come from the queue's own counter and not from the revision (job_ids.h). */
static void refound_queue(struct op_context *cx, struct bytes name, const struct refound *r)
{
    struct job_queue q;
    if (!job_queue_open(cx, name, &q))
        return;
    if (r->may_lack_writes && cx->level < LEVEL_FOURTH && q.fields[QUEUE_SEQUENCE] < (int64_t)r->revision)
        q.fields[QUEUE_SEQUENCE] = (int64_t)r->revision;
    if (r->pauses && q.fields[QUEUE_PAUSED] != 0)
        r->was_paused(r->ctx, false, name);
    q.fields[QUEUE_PAUSED] |= r->pauses;
    job_queue_close(&q);
}

static void pause_schedule(struct op_context *cx, struct bytes name, const struct refound *r)
{
    struct schedule s;
    if (!schedule_load(cx, name, &s))
        return;
    if (s.fields[SCHEDULE_PAUSED] != 0)
        r->was_paused(r->ctx, true, name);
    schedule_pause(cx, &s, PAUSE_BY_COMMAND);
}

/* A schedule that runs must not stop because its user is forgotten. It then belongs to the cluster. */
static void disown_schedule(struct op_context *cx, struct bytes name, const struct refound *r)
{
    struct schedule s;
    (void)r;
    if (!schedule_load(cx, name, &s) || schedule_stop_of(cx, &s) != STOP_NONE)
        return;
    job_names_remove(cx, JOB_KIND_SCHEDULE, name);
    job_names_add(cx, JOB_KIND_SCHEDULE, name);
}

static void each_name(struct op_context *cx, enum job_kind kind, const struct refound *r,
                      void (*visit)(struct op_context *cx, struct bytes name, const struct refound *r))
{
    /* A name with a zero byte appended is the least name after it. */
    for (struct job_key name = {0}; job_names_seek(cx, kind, job_key_bytes(&name), &name);
         job_key_add_number(&name, 0, 1))
        visit(cx, job_key_bytes(&name), r);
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

/* A run gets its locks back under new tokens, before any waiting run can take them. */
static void renew_locks_of_runs(struct op_context *cx)
{
    each_run_with_locks(cx, workflow_locks_release);
    each_run_with_locks(cx, workflow_locks_restore);
    each_run_with_locks(cx, rejoin_queues);
}

static int refound_jobs(struct store *s, const struct refound *r)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    cx.ready = &s->ready;
    each_name(&cx, JOB_KIND_QUEUE, r, refound_queue);
    renew_locks_of_runs(&cx);
    if (r->pauses)
        each_name(&cx, JOB_KIND_SCHEDULE, r, pause_schedule);
    return store_check_run(s, &unused);
}

/* A walk must not look up other rows, so the keys are collected first. */
static bool collect_key(void *keys, const struct row *row)
{
    uint8_t len[WAITER_LENGTH_BYTES];
    little_put_u32(len, row->key_len);
    return buf_append(keys, len, sizeof len) && buf_append(keys, row->key, row->key_len);
}

/* A run's lock protects the steps that a worker is running, and that worker relies on its session. */
static void note_session(struct op_context *cx, struct bytes key, struct longest_hold *longest)
{
    int64_t id;
    const struct row *row = rows_get_in(cx->rows, SPACE_SESSIONS, key.base, key.len);
    int64_t ttl_ms = row != NULL ? row->wall_ms : 0;
    if (ttl_ms > longest->ms && number_read_int(key.base, key.len, &id) &&
        (session_lock_count(row) > 0 || job_holds_count(cx, (uint64_t)id) > 0))
        *longest = (struct longest_hold){.ms = ttl_ms};
}

/* The copy may lack the last extension, or a waiter's grant, so the full lease counts. More than that is left if the
 * last extension was shorter than an earlier one. */
static void note_lease(struct op_context *cx, struct bytes key, struct longest_hold *longest)
{
    struct bytes name;
    uint64_t token;
    struct lock_record r;
    if (!lock_record_key_parse(key, &name, &token) || !lock_peek(cx->rows, name, token, &r))
        return;
    int64_t left_ms = r.holds ? r.until_ms - (int64_t)cx->clock_ms : 0,
            ms = left_ms > r.lease_ms ? left_ms : r.lease_ms;
    if (lock_record_has_entries(&r) && ms > longest->ms) {
        longest->ms = ms;
        escape_line(name, longest->lock, sizeof longest->lock);
    }
}

int store_longest_hold(struct store *s, struct longest_hold *longest)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    struct buf keys = {0};
    rows_walk_in(s->rows, SPACE_SESSIONS, 0, collect_key, &keys);
    rows_walk_in(s->rows, SPACE_WAITS, 0, collect_key, &keys);
    for (size_t at = 0; !keys.failed && at < keys.len;) {
        struct bytes key = waiter_next_key(bytes_at(keys.base, keys.len), &at);
        note_session(&cx, key, longest); /* Each ignores the keys of other rows. */
        note_lease(&cx, key, longest);
    }
    int rc = keys.failed ? store_fail(s, STORE_ENOMEM, "out of memory") : store_check_run(s, &unused);
    buf_release(&keys);
    return rc;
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
    int rc = store_check_run(s, &unused); /* Only a state with a higher index is flushed. */
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, s->conf, s->conf_len);
}

static int forget_users(struct store *s, const struct refound *r)
{
    struct outcome_buf unused = {0};
    struct op_context cx = store_context(s, &unused, s->clock_ms);
    if (store_has_jobs(s))
        each_name(&cx, JOB_KIND_SCHEDULE, r, disown_schedule);
    rows_clear_in(s->rows, SPACE_USERS);
    return store_check_run(s, &unused);
}

int store_refound(struct store *s, const struct refound *r)
{
    int rc = r->forgets_users && rows_total(s->rows, SPACE_USERS).count > 0 ? forget_users(s, r) : 0;
    if (rc != 0)
        return rc;
    if (store_level(s) >= LEVEL_THIRD)
        s->identity = (struct cluster_identity){r->identity, s->applied + 1};
    s->revision = r->revision;
    s->is_recovering = true;
    rc = end_clients(s);
    s->is_recovering = false;
    if (rc == 0 && store_has_jobs(s))
        rc = refound_jobs(s, r);
    return rc != 0 ? rc : store_configure(s, s->applied + 1, s->applied_term, r->conf.base, r->conf.len);
}
