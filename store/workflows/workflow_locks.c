/* workflow_locks.c - changes which locks a run needs, and releases those that it no longer needs. */
#include "store/workflows/workflow_locks.h"
#include "store/coordination/lock_runs.h"
#include "store/workflows/needed_locks.h"
#include "store/workflows/workflow_gaps.h"

static bool find_unlock(struct workflow *w, const struct workflow_step *lock, struct workflow_step *ret)
{
    return workflow_find_step(w, STEP_KIND_UNLOCK, job_name_bytes(&lock->name), job_name_bytes(&lock->key), ret);
}

bool workflow_locks_find_kept(struct workflow *w, struct bytes name, struct workflow_step *ret)
{
    return workflow_is_strict(w) && needed_locks_find(w, name, ret) && find_unlock(w, ret, &(struct workflow_step){0});
}

void workflow_locks_add(struct workflow *w, const struct workflow_step *step)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    locks.at[locks.n++] = (struct needed_lock){.position = step->position};
    needed_locks_store(w, &locks);
}

static void release(struct workflow *w, struct needed_lock *lock)
{
    struct workflow_step step;
    enum lock_standing standing = needed_lock_standing(w, lock, &step);
    if (standing == LOCK_HELD && !workflow_is_strict(w) && w->run.state > WORKFLOW_DONE) /* It may be retried. */
        workflow_gaps_set_last_holder(w->cx, job_name_bytes(&step.name), w->name);
    if (standing != LOCK_GONE)
        lock_run_release(w->cx, job_name_bytes(&step.name), lock->token);
    *lock = (struct needed_lock){.position = lock->position};
}

void workflow_locks_remove(struct workflow *w, uint32_t position)
{
    struct needed_locks locks;
    uint32_t n_kept = 0;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++) {
        if (locks.at[i].position == position)
            release(w, &locks.at[i]);
        else
            locks.at[n_kept++] = locks.at[i];
    }
    locks.n = n_kept;
    needed_locks_store(w, &locks);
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
    needed_locks_load(w, &before);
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
    needed_locks_store(w, &locks);
}

void workflow_locks_release(struct workflow *w)
{
    struct needed_locks locks;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++)
        release(w, &locks.at[i]);
    needed_locks_store(w, &locks);
}

void workflow_lock_changed(struct op_context *cx, struct bytes run)
{
    jobs_expire_timer(cx, JOB_KIND_WORKFLOW, run);
}
