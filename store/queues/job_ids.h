/* job_ids.h - generated job IDs, `auto-N`. Applications make idempotency keys from them, so a queue name does not get
 * the same N twice. The exception is QUEUE DELETE, which is documented to reset the numbers.
 *
 * N is normally the job's sequence number in its queue. That counter goes back when the queue is reclaimed or restored.
 * From feature level 4, a cluster in which either has happened takes N from the revision, which never goes back. */
#pragma once
#include "store/queues/job_queue.h"

#define JOB_IDS_RECORD "retired-ids"

/* Sets the ID of a job that has its sequence number. */
void job_ids_generate(struct job_queue *q, struct job *job);
/* Call before adding an imported job. The queue will not generate this ID. */
void job_ids_reserve(struct job_queue *q, struct bytes id);
/* The same for a queue that stays. Its sequence number goes on counting its jobs, so the revision passes the ID. */
void job_ids_pass(struct job_queue *q, struct bytes id);
/* Call before reclaiming or replacing a queue. A later queue of that name will not generate the IDs of this queue. */
void job_ids_retire(struct job_queue *q);
