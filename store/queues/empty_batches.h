/* empty_batches.h - batches that were put with an empty list of jobs. Feature level 5. */
#pragma once
#include "store/queues/job_queue.h"

/* The batch exists for keep_ms from now, whether or not it has a job. */
void empty_batches_put(struct job_queue *q, struct bytes batch, int64_t keep_ms);
bool empty_batches_have(struct job_queue *q, struct bytes batch);
uint64_t empty_batches_count(struct job_queue *q);
/* The batch that expires after `index` others, and its time on the replicated clock. False: there are no more. */
bool empty_batches_at(struct job_queue *q, uint64_t index, struct job_name *ret, int64_t *ret_due_ms);
/* Removes the batches that have expired, and lowers the queue's timer to the next expiry. */
void empty_batches_expire(struct job_queue *q);
