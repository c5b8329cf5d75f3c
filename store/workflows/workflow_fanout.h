/* workflow_fanout.h - the jobs of a map. Feature level 4.
 *
 * A map has a job for each of its open items, and at most `parallel` of those. When such a job changes, its queue is
 * open. So the change only records the item's outcome, and lets the run's timer expire. workflow_fanout_advance() then
 * puts the next jobs, or cancels the open ones, or finishes the step. A map finishes only when no item is open, so
 * nothing that follows it can overlap its jobs. */
#pragma once
#include "store/workflows/workflow_map.h"

/* For a run that is not open, while no queue is open. Does nothing unless its current step is MAPPING. It does a
 * bounded amount of work, and leaves the rest to the timer. */
void workflow_fanout_advance(struct op_context *cx, struct bytes name);
/* The same conditions. Cancels all open items. With `is_forced`, child runs omit their undo steps. */
void workflow_fanout_abandon(struct op_context *cx, struct bytes name, bool is_forced);
/* Does the item of a child run still refer to it? */
bool workflow_fanout_needs_child(struct workflow *child);

/* ---- For the queues. The job's parent must not be open. ---- */

void workflow_fanout_job_changed(struct job_queue *q, const struct job *job, enum job_state from);
/* Is this waiting job an item of a strict run's map that is stopping or paused? Lets the map's timer expire if so. */
bool workflow_fanout_holds_back(struct job_queue *q, const struct job *job);
/* NULL if the map can take this dead or canceled job back; otherwise the reason. */
const char *workflow_fanout_admit_revival(struct job_queue *q, const struct job *job);
/* A queue that only holds the pause of an import counts as missing, because its jobs may still follow. */
bool workflow_fanout_lacks_queue(const struct job_queue *q);
