/* workflow_ending.h - how a run fails or is canceled.
 *
 * A run finishes at once unless it has undo steps or an unfinished map, or is a child that is executing a step. Such a
 * run is *ending* first (feature level 4):
 *
 *   1. Its running step and the jobs of its map finish or are canceled.
 *   2. Its worker loses the run. The next start learns that the run is ending, and can begin only undo steps.
 *   3. When the first undo step, which runs last, has succeeded, the run is failed or canceled. */
#pragma once
#include "store/jobs/workflow_events.h"

static inline bool workflow_will_undo(const struct workflow *w)
{
    return w->run.next_undo != 0 && !w->run.skips_undo;
}

/* May a cancellation take work from the workers that are doing it? Not if an undo step could overlap that work.
 * The undo step may be one of any ancestor. The next run of an ordered group and the next holder of a lock must not
 * overlap the work either. */
bool workflow_may_cut_short(struct workflow *w);

/* Lets an open run fail. None of its steps is running. */
void workflow_fail(struct workflow *w, struct bytes reason);
/* Moves an open run that is ending as far as it can go now. Call it after each change of such a run's current step. */
void workflow_settle(struct workflow *w);

/* These close the run if they change it, and return whether they have. No queue may be open for writing. The second
 * leaves the jobs of a map to the timer, so that the cancellation of nested runs does not recurse. */
bool workflow_cancel(struct workflow *w, bool is_forced, enum run_via via);
bool workflow_request_cancel(struct workflow *w, bool is_forced, enum run_via via);
/* Fails a run that has reached its deadline, in the way of a cancellation, and closes it. */
void workflow_exceed_deadline(struct workflow *w);
