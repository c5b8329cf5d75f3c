/* workflow_locks.c - the text WORKFLOW_LOCKS lists the needed locks in the order of their steps. Each entry is
 *
 *     b4 position of the step, b8 token (0: not requested), b1 the run has recorded the grant */
#include "store/jobs/workflow_locks.h"
#include "store/coordination/lock_runs.h"
#include "store/jobs/job_links.h"
#include "store/jobs/workflow_ending.h"
#include "store/jobs/workflow_gaps.h"
#include "store/jobs/workflow_job.h"
#include "store/jobs/workflow_rules.h"
#include "store/text/number.h"
#include <stdio.h>

#define ENTRY_BYTES 13

struct needed_lock {
    uint32_t position;
    uint64_t token;
    bool is_granted;
};

struct needed_locks {
    uint32_t n;
    struct needed_lock at[WORKFLOW_LOCKS_MAX];
};

static void load(struct workflow *w, struct needed_locks *ret)
{
    struct bytes text = {0};
    if (w->run.has_locks)
        workflow_text(w, 0, WORKFLOW_LOCKS, &text);
    ret->n = (uint32_t)(text.len / ENTRY_BYTES);
    for (uint32_t i = 0; i < ret->n; i++) {
        ret->at[i].position = (uint32_t)job_key_take_number(&text.base, 4);
        ret->at[i].token = job_key_take_number(&text.base, 8);
        ret->at[i].is_granted = job_key_take_number(&text.base, 1) != 0;
    }
}

static void store(struct workflow *w, const struct needed_locks *locks)
{
    uint8_t text[WORKFLOW_LOCKS_MAX * ENTRY_BYTES];
    for (size_t i = 0; i < locks->n; i++) {
        struct job_key entry = {0};
        job_key_add_number(&entry, locks->at[i].position, 4);
        job_key_add_number(&entry, locks->at[i].token, 8);
        job_key_add_number(&entry, locks->at[i].is_granted, 1);
        memcpy(text + i * ENTRY_BYTES, entry.base, ENTRY_BYTES);
    }
    if (locks->n > 0)
        workflow_set_text(w, 0, WORKFLOW_LOCKS, bytes_at(text, (size_t)locks->n * ENTRY_BYTES));
    else if (w->run.has_locks)
        workflow_clear_text(w, 0, WORKFLOW_LOCKS);
    w->run.has_locks = locks->n > 0;
}

/* Also reads the lock's step. */
static enum lock_standing standing_of(struct workflow *w, const struct needed_lock *lock, struct workflow_step *ret)
{
    *ret = (struct workflow_step){0};
    if (!workflow_step(w, lock->position, ret) || lock->token == 0)
        return LOCK_GONE;
    return lock_standing(w->f->rows, job_name_bytes(&ret->name), lock->token, &(int64_t){0});
}

static bool is_held(struct workflow *w, const struct needed_lock *lock, struct workflow_step *ret)
{
    return standing_of(w, lock, ret) == LOCK_HELD && lock->is_granted;
}

static bool wants_locks(const struct workflow *w)
{
    return w->run.state == WORKFLOW_IDLE || w->run.state == WORKFLOW_RUNNING;
}

bool workflow_locks_awaited(struct workflow *w, struct workflow_step *ret)
{
    struct needed_locks locks;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (!is_held(w, &locks.at[i], ret))
            return true;
    return false;
}

bool workflow_locks_held_at(struct workflow *w, uint32_t index, struct workflow_step *ret)
{
    struct needed_locks locks;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (locks.at[i].is_granted && index-- == 0)
            return workflow_step(w, locks.at[i].position, ret);
    return false;
}

bool workflow_locks_next_lost(struct workflow *w, struct workflow_step *step)
{
    struct needed_locks locks;
    uint32_t after = step->position;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (locks.at[i].position > after && !is_held(w, &locks.at[i], step) && step->attempt > 0)
            return true;
    return false;
}

/* ---- Which locks the run needs ---- */

static bool find_needed(struct workflow *w, struct bytes name, struct workflow_step *ret)
{
    struct needed_locks locks;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        if (workflow_step(w, locks.at[i].position, ret) && bytes_equal(job_name_bytes(&ret->name), name))
            return true;
    return false;
}

static bool needs(struct workflow *w, struct bytes name)
{
    return find_needed(w, name, &(struct workflow_step){0});
}

static bool find_unlock(struct workflow *w, const struct workflow_step *lock, struct workflow_step *ret)
{
    return workflow_find_step(w, STEP_KIND_UNLOCK, job_name_bytes(&lock->name), job_name_bytes(&lock->key), ret);
}

bool workflow_locks_find_kept(struct workflow *w, struct bytes name, struct workflow_step *ret)
{
    return w->run.is_strict && find_needed(w, name, ret) && find_unlock(w, ret, &(struct workflow_step){0});
}

void workflow_locks_reuse(struct workflow *w, const struct workflow_step *kept, struct workflow_step *step)
{
    struct bytes token;
    workflow_text(w, kept->position, WORKFLOW_RESULT, &token);
    workflow_set_text(w, step->position, WORKFLOW_RESULT, family_kept_copy(w->f, KEEP_JOB_TEXT, token));
    step->result_type = VALUE_INT;
    workflow_finish_step(w, step, STEP_SKIPPED);
}

/* The run that waits for this one: through a map, or because it shares the job and has started this run. */
static bool find_waiting_run(struct workflow *w, struct map_link *ret)
{
    struct bytes text;
    struct job_queue q;
    struct job job;
    if (workflow_text(w, 0, WORKFLOW_PARENT, &text)) {
        map_link_decode(text, ret);
        return true;
    }
    return workflow_job_find(w, &q, &job) &&
           ((job_links_run(&q, &job, &ret->run) && !bytes_equal(job_key_bytes(&ret->run), w->name)) ||
            job_links_parent(&q, &job, ret));
}

static bool is_needed_by_ancestor(struct workflow *w, struct bytes name)
{
    struct workflow ancestor;
    struct map_link link;
    struct job_key ancestor_name;
    for (unsigned n = 0; n < WORKFLOW_ANCESTORS_MAX && find_waiting_run(w, &link); n++, w = &ancestor) {
        ancestor_name = link.run;
        if (workflow_open(w->f, job_key_bytes(&ancestor_name), &ancestor) && needs(&ancestor, name))
            return !workflow_state_is_finished(ancestor.run.state);
    }
    return false;
}

bool workflow_locks_demand_new(struct workflow *w, struct bytes name)
{
    struct needed_locks locks;
    load(w, &locks);
    if (w->name.len > LOCK_OWNER_BYTES_MAX)
        jobs_refuse(w->f, "TOOLARGE the name of the run has %zu bytes (limit for a run that takes a lock: %d)",
                    w->name.len, LOCK_OWNER_BYTES_MAX);
    else if (locks.n == WORKFLOW_LOCKS_MAX)
        jobs_refuse(w->f, "REFUSED workflow '%.*s' holds too many locks (limit: %d)", SHOW(w->name),
                    WORKFLOW_LOCKS_MAX);
    else if (needs(w, name))
        jobs_refuse(w->f, "REFUSED workflow '%.*s' already holds lock '%.*s'", SHOW(w->name), SHOW(name));
    else if (is_needed_by_ancestor(w, name))
        jobs_refuse(w->f,
                    "REFUSED workflow '%.*s' would wait forever for lock '%.*s', because a run that waits for it holds "
                    "that lock; take the lock only in the parent",
                    SHOW(w->name), SHOW(name));
    else
        return lock_run_demand_room(w->f, name);
    return false;
}

void workflow_locks_add(struct workflow *w, const struct workflow_step *step)
{
    struct needed_locks locks;
    load(w, &locks);
    locks.at[locks.n++] = (struct needed_lock){.position = step->position};
    store(w, &locks);
}

static void release(struct workflow *w, struct needed_lock *lock)
{
    struct workflow_step step;
    enum lock_standing standing = standing_of(w, lock, &step);
    if (standing == LOCK_HELD && !w->run.is_strict && w->run.state > WORKFLOW_DONE) /* It may be retried. */
        workflow_gaps_set_last_holder(w->f, job_name_bytes(&step.name), w->name);
    if (standing != LOCK_GONE)
        lock_run_release(w->f, job_name_bytes(&step.name), lock->token);
    *lock = (struct needed_lock){.position = lock->position};
}

void workflow_locks_remove(struct workflow *w, uint32_t position)
{
    struct needed_locks locks;
    uint32_t n_kept = 0;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++) {
        if (locks.at[i].position == position)
            release(w, &locks.at[i]);
        else
            locks.at[n_kept++] = locks.at[i];
    }
    locks.n = n_kept;
    store(w, &locks);
}

static bool is_needed_before(struct workflow *w, const struct workflow_step *step, uint32_t end)
{
    struct workflow_step unlock;
    return step->kind == STEP_KIND_LOCK && (step->state == STEP_DONE || step->state == STEP_LOCKING) &&
           !(find_unlock(w, step, &unlock) && unlock.position < end && unlock.state != STEP_SKIPPED);
}

uint32_t workflow_locks_count(struct workflow *w)
{
    struct workflow_step step;
    uint32_t n = 0;
    for (uint32_t position = 1; workflow_step(w, position, &step); position++)
        n += is_needed_before(w, &step, UINT32_MAX);
    return n;
}

void workflow_locks_rebuild(struct workflow *w, uint32_t end)
{
    struct needed_locks before, locks = {0};
    struct workflow_step step;
    load(w, &before);
    for (uint32_t position = 1; position < end && workflow_step(w, position, &step); position++)
        if (is_needed_before(w, &step, end) && locks.n < WORKFLOW_LOCKS_MAX)
            locks.at[locks.n++].position = position;
    for (uint32_t i = 0, k; i < before.n; i++) {
        for (k = 0; k < locks.n && locks.at[k].position != before.at[i].position;)
            k++;
        if (k < locks.n)
            locks.at[k] = before.at[i];
        else
            release(w, &before.at[i]);
    }
    workflow_gaps_forget(w, end);
    store(w, &locks);
}

/* ---- Getting and losing them ---- */

static void record_grant(struct workflow *w, struct needed_lock *lock, struct workflow_step *step)
{
    char token[NUMBER_INT_BYTES_MAX];
    lock->is_granted = true;
    step->attempt++;
    step->result_type = VALUE_INT;
    workflow_set_text(w, step->position, WORKFLOW_RESULT,
                      bytes_at(token, number_write_int(token, (int64_t)lock->token)));
    workflow_finish_step(w, step, STEP_DONE);
    struct workflow_step later = *step;
    while (w->run.is_strict && step->attempt > 1 && workflow_step(w, later.position + 1, &later))
        if (later.kind == STEP_KIND_LOCK && later.state == STEP_SKIPPED &&
            bytes_equal(job_name_bytes(&later.name), job_name_bytes(&step->name)))
            workflow_locks_reuse(w, step, &later);
}

/* A worker must not use the earlier token, so the step is unfinished again. */
static void reopen_step(struct workflow *w, const struct needed_lock *lock)
{
    struct workflow_step step;
    if (lock->is_granted || !workflow_step(w, lock->position, &step) || step.state != STEP_DONE)
        return;
    step.state = STEP_LOCKING;
    step.finished_ms = 0;
    workflow_put_step(w, &step);
    workflow_clear_text(w, step.position, WORKFLOW_RESULT);
}

static void request(struct workflow *w, bool only_restores)
{
    struct needed_locks locks;
    struct workflow_step step;
    uint32_t i = 0;
    load(w, &locks);
    while (i < locks.n && locks.at[i].is_granted)
        i++;
    if (i == locks.n || locks.at[i].token != 0)
        return;
    for (; i < locks.n && workflow_step(w, locks.at[i].position, &step); i++) {
        struct needed_lock *lock = &locks.at[i];
        if (lock->token == 0 && (!only_restores || step.state == STEP_DONE))
            lock->token = lock_run_request(w->f, job_name_bytes(&step.name), w->name);
        if (standing_of(w, lock, &step) != LOCK_HELD)
            break;
        if (!lock->is_granted)
            record_grant(w, lock, &step);
    }
    for (; i < locks.n; i++)
        reopen_step(w, &locks.at[i]);
    store(w, &locks);
}

void workflow_locks_request(struct workflow *w)
{
    request(w, false);
}

void workflow_locks_restore(struct workflow *w)
{
    request(w, true);
}

void workflow_locks_release(struct workflow *w)
{
    struct needed_locks locks;
    load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        release(w, &locks.at[i]);
    store(w, &locks);
}

/* A lock is requested when the run has all earlier ones. If it then has no token, the request has failed. */
static bool find_change(struct workflow *w, struct needed_locks *locks, struct needed_lock **ret_lock,
                        struct workflow_step *ret)
{
    bool is_next = wants_locks(w);
    for (uint32_t i = 0; i < locks->n; i++) {
        struct needed_lock *lock = *ret_lock = &locks->at[i];
        enum lock_standing expected = lock->is_granted ? LOCK_HELD : LOCK_WAITING;
        if (standing_of(w, lock, ret) != expected && (lock->token != 0 || is_next))
            return true;
        is_next = is_next && lock->is_granted;
    }
    return false;
}

bool workflow_locks_have_changed(struct workflow *w)
{
    struct needed_locks locks;
    struct needed_lock *lock;
    struct workflow_step step;
    load(w, &locks);
    return find_change(w, &locks, &lock, &step);
}

static void stop_without(struct workflow *w, struct needed_lock *lock, const struct workflow_step *step)
{
    char text[JOB_ID_BYTES_MAX + 128];
    snprintf(text, sizeof text,
             lock->token != 0 ? "the run has lost lock '%.*s', because somebody broke the lock"
                              : "the run cannot wait for lock '%.*s', which is a semaphore or has a full queue",
             SHOW(step->name));
    *lock = (struct needed_lock){.position = lock->position};
    reopen_step(w, lock);
    workflow_interrupt(w, bytes_of_text(text));
    workflow_set_text(w, 0, WORKFLOW_ERROR, bytes_of_text(text));
    workflow_leave(w, WORKFLOW_STOPPED);
}

void workflow_locks_update(struct workflow *w)
{
    struct needed_locks locks;
    struct needed_lock *lock;
    struct workflow_step step, gap;
    load(w, &locks);
    if (!find_change(w, &locks, &lock, &step))
        return;
    bool is_too_late = workflow_gaps_forbid(w, &gap) && gap.position == lock->position; /* Only after an import. */
    if (is_too_late)
        lock_run_release(w->f, job_name_bytes(&step.name), lock->token);
    if (!is_too_late && standing_of(w, lock, &step) == LOCK_HELD)
        record_grant(w, lock, &step);
    else
        stop_without(w, lock, &step);
    store(w, &locks);
    if (w->run.state == WORKFLOW_STOPPED)
        workflow_settle(w);
}

void workflow_lock_changed(struct family *f, struct bytes run)
{
    jobs_expire_timer(f, JOB_KIND_WORKFLOW, run);
}
