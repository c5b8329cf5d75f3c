/* passed_jobs.h - the jobs that workers have passed on, because their code does not match the job's run. Feature level 7.
 *
 * The delay of such a job applies only to the sessions that have passed it on. Any other session receives the job as
 * soon as it has nothing else to take. */
#pragma once
#include "store/queues/job_queue.h"

/* Releases an active job that its session passes on. */
void passed_jobs_release(struct job_queue *q, struct job *job, int64_t delay_ms);
/* Unless a job can be taken, ends the delay of one that this session has not passed on. Returns whether it has. */
bool passed_jobs_offer(struct job_queue *q, uint64_t session);
