/* job_batches.h - the batches of a queue: their members, their counts, and the jobs that they keep from retention. */
#pragma once
#include "store/queues/job_queue.h"

bool job_queue_batch(struct job_queue *q, struct bytes name, struct job_batch *ret);
/* The first job of a batch at or after the cursor, in the order of arrival. */
bool job_queue_seek_batch(struct job_queue *q, struct bytes batch, struct job_cursor from, struct job *ret);
/* Adds finished jobs that are no longer stored to the counts of a batch. Does nothing if the batch has no job. */
void job_queue_count_removed(struct job_queue *q, struct bytes name, struct job_batch removed);

/* JOB_STATES stands for outside the queue: as `from` for a new job, and as `to` for one that is removed. */
void job_batches_update(struct job_queue *q, const struct job *job, enum job_state from, enum job_state to);
/* For a job that is past its retention: for how many more ms does its batch need it? 0: it can be removed. */
int64_t job_batches_keep_ms(struct job_queue *q, const struct job *job);
