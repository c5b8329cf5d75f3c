/* undo_locks.h - the locks to which an undo step belongs.
 *
 * An undo step belongs to the locks that the run holds when it registers the step. From feature level 7, it also belongs
 * to the locks that the run requests before its next step or map, because that is the work that it reverses.
 *
 * A run keeps such a lock until it ends. It can still lack the lock: it may end before the grant, or may have released
 * the lock at an earlier feature level. Nothing records who else has had the lock then. The undo step is *held back*: it
 * fails without an attempt, so the run stops there until a person skips the step or retries it by its position. */
#pragma once
#include "store/workflows/workflow.h"

/* For a lock that the run needs: does the next undo step belong to it? If not, neither does an earlier one. */
bool workflow_undo_needs_lock(struct workflow *w, const struct workflow_step *lock);
/* Call it when the run begins to end, and if it records a lock afterward. Reads every step if there is an undo step. */
void workflow_hold_back_undos(struct workflow *w);

static inline bool workflow_is_held_back(const struct workflow *w, const struct workflow_step *step)
{
    return w->cx->level >= LEVEL_SEVENTH && step->kind == STEP_KIND_UNDO && step->state == STEP_FAILED &&
           step->attempt == 0 && !step->has_items;
}
