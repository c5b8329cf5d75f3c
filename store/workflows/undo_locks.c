/* undo_locks.c - the positions of the steps show to which locks an undo step belongs, so nothing else is stored. */
#include "store/workflows/undo_locks.h"
#include "store/workflows/needed_locks.h"
#include <stdio.h>

bool workflow_undo_needs_lock(struct workflow *w, const struct workflow_step *lock)
{
    struct workflow_step step;
    uint32_t position = w->run.next_undo;
    while (w->cx->level >= LEVEL_SEVENTH && position < lock->position && workflow_step(w, position, &step) &&
           !workflow_step_is_work(&step))
        position++;
    return position >= lock->position;
}

/* Does this step show that the run lacks a lock? Finds the step that has requested that lock. */
static bool find_missing_lock(struct workflow *w, const struct workflow_step *step, struct workflow_step *ret)
{
    struct bytes name = job_name_bytes(&step->name);
    if (step->kind == STEP_KIND_UNLOCK && step->state == STEP_DONE)
        return workflow_find_step(w, STEP_KIND_LOCK, name, job_name_bytes(&step->key), ret);
    if (step->kind != STEP_KIND_LOCK || step->attempt > 0 || workflow_step_has_succeeded(step))
        return false;
    bool was_granted_later = needed_locks_find(w, name, ret) && ret->attempt > 0;
    *ret = *step;
    return !was_granted_later;
}

static void hold_back(struct workflow *w, struct workflow_step *undo, const struct workflow_step *lock)
{
    char text[JOB_ID_BYTES_MAX + 200];
    snprintf(text, sizeof text,
             "it belongs to lock '%.*s', which the run %s, so it could overwrite the work of another holder; skip that "
             "step, or retry step %u to run it without the lock",
             SHOW(lock->name), lock->attempt > 0 ? "has released" : "has never held", undo->position);
    workflow_set_text(w, undo->position, WORKFLOW_ERROR, bytes_of_text(text));
    undo->state = STEP_FAILED;
    workflow_put_step(w, undo);
}

/* The walk goes backward. `missing` is the earliest missing lock that reaches the current position, if there is one. */
void workflow_hold_back_undos(struct workflow *w)
{
    struct workflow_step step, lock, missing = {};
    if (w->cx->level < LEVEL_SEVENTH || w->run.next_undo == 0 || w->run.skips_undo)
        return;
    for (uint32_t position = w->run.n_steps; workflow_step(w, position, &step); position--) {
        if (workflow_step_is_work(&step) && position < missing.position)
            missing.position = 0;
        else if (step.state == STEP_REGISTERED && missing.position != 0)
            hold_back(w, &step, &missing);
        else if (find_missing_lock(w, &step, &lock) && (missing.position == 0 || lock.position < missing.position))
            missing = lock;
    }
}
