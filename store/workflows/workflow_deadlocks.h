/* workflow_deadlocks.h - finds runs that wait for each other, or would if one asked for a lock. */
#pragma once
#include "store/workflows/workflow.h"

/* Does the run wait for a lock whose holder waits for this run, through locks and child runs? Examines up to 100
 * runs. */
bool workflow_is_deadlocked(struct workflow *w);
/* May the run ask for this lock? False: the error has been replied. */
bool workflow_demand_new_lock(struct workflow *w, struct bytes name);
