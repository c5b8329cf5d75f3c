/* workflow_locks.h - the locks that a run needs. Feature level 5.
 *
 * A run needs a lock from its step of the kind LOCK until the step of the kind UNLOCK that has the same name and key.
 * While it lacks one of these locks, no step and no item of a map begins.
 *
 * A strict run keeps a lock for the undo steps that belong to it (undo_locks.h). The step of the kind UNLOCK is
 * then SKIPPED, and so are all later steps for that lock.
 *
 * Closing a run requests the locks that it lacks, one after the other, or releases them all if the run has finished. So
 * a run that is retried or imported gets its locks again, and no command can forget one. */
#pragma once
#include "store/workflows/workflow.h"

#define WORKFLOW_LOCKS_MAX 100     /* That a run needs at a time. */
#define WORKFLOW_ANCESTORS_MAX 100 /* That are examined. An edited import can have a cycle. */

/* A lock step counts its grants as attempts. */
static inline bool workflow_step_regains_lock(const struct workflow_step *step)
{
    return step->state == STEP_LOCKING && step->attempt > 0;
}

/* needed_locks.c: reading. */
/* The step of the first lock that the run needs and does not hold. False: it holds them all. */
bool workflow_locks_awaited(struct workflow *w, struct workflow_step *ret);
/* The steps of the locks that the run holds, from index 0. False: there are no more. */
bool workflow_locks_held_at(struct workflow *w, uint32_t index, struct workflow_step *ret);
/* Advances *step to the next lock that the run has held, still needs, and lacks. Begin with the position 0. */
bool workflow_locks_next_lost(struct workflow *w, struct workflow_step *step);
/* Has a lock been granted to the run or taken from it, or could it not be requested? */
bool workflow_locks_have_changed(struct workflow *w);

/* workflow_locks.c: which locks the run needs. */
/* The step of a lock that a strict run has kept in spite of an unlock. */
bool workflow_locks_find_kept(struct workflow *w, struct bytes name, struct workflow_step *ret);
/* The run needs the lock of this step from now on. */
void workflow_locks_add(struct workflow *w, const struct workflow_step *step);
void workflow_locks_remove(struct workflow *w, uint32_t position);
/* Derives the needed locks from the steps before that position, and releases the others. Reads those steps. */
void workflow_locks_rebuild(struct workflow *w, uint32_t end);
/* How many locks the run would need after a rebuild from all its steps. */
uint32_t workflow_locks_count(struct workflow *w);
void workflow_locks_release(struct workflow *w);
/* The hook of lock_runs.h. It only lets the run's timer expire, because any run or queue may be open. */
void workflow_lock_changed(struct op_context *cx, struct bytes run);

/* workflow_lock_grants.c: getting and losing them. */
void workflow_locks_request(struct workflow *w);
/* After an import or a recovery: requests only the locks that the run held, even if it has stopped. */
void workflow_locks_restore(struct workflow *w);
/* Finishes a later step for a kept lock with the same token. */
void workflow_locks_reuse(struct workflow *w, const struct workflow_step *kept, struct workflow_step *step);
/* Records what workflow_locks_have_changed() has found. Stops the run if it has lost a lock. The caller saves the
 * run. */
void workflow_locks_update(struct workflow *w);
