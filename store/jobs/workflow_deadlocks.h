/* workflow_deadlocks.h - finds runs that wait for each other. */
#pragma once
#include "store/jobs/workflow.h"

/* Does the run wait for a lock whose holder waits for this run, through locks and child runs? Examines up to 100 runs. */
bool workflow_is_deadlocked(struct workflow *w);
