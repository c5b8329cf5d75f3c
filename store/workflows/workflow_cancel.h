/* workflow_cancel.h - ends a run from outside, by a cancellation or by its deadline. */
#pragma once
#include "store/queues/job_author.h"
#include "store/workflows/workflow.h"

/* May a cancellation take work from the workers that are doing it? Not if an undo step could overlap that work.
 * The undo step may be one of any ancestor. The next run of an ordered group and the next holder of a lock must not
 * overlap the work either. */
bool workflow_may_cut_short(struct workflow *w);
/* Closes the run if it changes the run, and returns whether it has. No queue may be open for writing. Leaves the jobs
 * of a map to the timer, so that the cancellation of nested runs does not recurse. */
bool workflow_request_cancel(struct workflow *w, bool is_forced, enum run_via via);
/* Fails a run that has reached its deadline, in the way of a cancellation, and closes it. */
void workflow_exceed_deadline(struct workflow *w);
