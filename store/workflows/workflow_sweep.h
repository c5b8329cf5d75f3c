/* workflow_sweep.h - cancels the dead jobs of a finished run's maps. Feature level 7.
 *
 * A dead job asks for a person, but nobody can retry an item of a finished run. A run with items gets the text
 * WORKFLOW_SWEEP when it finishes, and its timer is due for as long as it has that text. */
#pragma once
#include "store/workflows/workflow.h"

/* For a run that workflow_is_sweeping(), while no queue is open. Does a bounded amount of work, and stores the run. */
void workflow_sweep(struct workflow *w);
