/* older_retries.h - what WORKFLOW RETRY does only for runs that are not strict. No such run exists from feature level 7,
 * so this code serves the replay of logs. */
#pragma once
#include "store/workflows/workflow.h"

/* May the run be retried with FROMSTEP? False: the error has been replied. */
bool older_retries_demand_rewind(struct workflow *w, uint32_t position);
/* May it be retried without FROMSTEP? False: the error has been replied. */
bool older_retries_demand_no_repeated_writes(struct workflow *w);
void older_retries_rewind(struct workflow *w, uint32_t position);
/* Repeats the current step, or ends its delay. False: the step needs no change. */
bool older_retries_repeat(struct workflow *w, struct workflow_step *step);
