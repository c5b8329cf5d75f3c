/* time_corrections.h - OP_JOBS_TIME, with which the leader sets the cluster's Unix time (job_time.h). */
#pragma once
#include "store/records/jobs.h"

/* The timer of the shared record, which moves the timers of the schedules after a correction. */
void job_time_timer(struct op_context *cx);
