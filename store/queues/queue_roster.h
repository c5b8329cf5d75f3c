/* queue_roster.h - whether a queue has workers. From feature level 5, QUEUE DELETE keeps the settings of such a queue,
 * because a worker sends the settings that its code declares only once. */
#pragma once
#include "store/queues/job_queue.h"

/* The session asks for a job. Returns whether the queue has changed, and must be closed. */
bool queue_roster_note(struct job_queue *q, uint64_t session);
bool queue_roster_has_workers(struct job_queue *q);
