/* carried_locks.c - a lock names its run, and both runs have the same name. So only the token has to move. */
#include "store/workflows/carried_locks.h"
#include "store/workflows/needed_locks.h"

void carried_locks_take(struct workflow *w, struct carried_locks *ret)
{
    struct needed_locks locks;
    struct workflow_step step;
    uint32_t n_left = 0;
    ret->n = 0;
    if (w->cx->level < LEVEL_SEVENTH)
        return;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++) {
        if (needed_lock_standing(w, &locks.at[i], &step) == LOCK_HELD)
            ret->at[ret->n++] = (struct carried_lock){step.name, locks.at[i].token};
        else
            locks.at[n_left++] = locks.at[i];
    }
    locks.n = n_left;
    needed_locks_store(w, &locks);
}

/* False: the run does not need the lock, or has not held it. */
static bool give(struct workflow *w, const struct carried_lock *carried)
{
    struct needed_locks locks;
    struct workflow_step step;
    if (!needed_locks_find(w, job_name_bytes(&carried->name), &step) || step.state != STEP_DONE)
        return false;
    needed_locks_load(w, &locks);
    for (uint32_t i = 0; i < locks.n; i++) {
        if (locks.at[i].position != step.position)
            continue;
        locks.at[i].token = carried->token;
        workflow_locks_record_grant(w, &locks.at[i], &step);
    }
    needed_locks_store(w, &locks);
    return true;
}

void carried_locks_give(struct workflow *w, const struct carried_locks *carried)
{
    for (uint32_t i = 0; i < carried->n; i++)
        if (!give(w, &carried->at[i]))
            lock_run_release(w->cx, job_name_bytes(&carried->at[i].name), carried->at[i].token);
}
