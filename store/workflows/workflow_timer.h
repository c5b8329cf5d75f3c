/* workflow_timer.h - what happens when the timer of a run's record expires. */
#pragma once
#include "store/records/jobs.h"

void workflow_timer(struct op_context *cx, struct bytes name);
