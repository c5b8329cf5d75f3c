/* start_timeouts.h - the deadline for a job that no worker takes. Feature level 5. */
#pragma once
#include "store/queues/job_queue.h"

/* Gives a job that is not waiting its own start timeout, or the queue's. A run that has begun gets none. */
void start_timeouts_arm(struct job_queue *q, struct job *job);
/* The job has become waiting, or ceases to be. */
void start_timeouts_add(struct job_queue *q, const struct job *job);
void start_timeouts_remove(struct job_queue *q, const struct job *job);
/* The waiting job with the earliest deadline. False: no waiting job has one. */
bool start_timeouts_next(struct job_queue *q, struct job *ret);
