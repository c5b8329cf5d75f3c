/* job_queue_create.c - creates a queue, within the limit on their number. */
#include "store/queues/job_queue.h"
#include "store/queues/queue_sweep.h"

static bool create(struct job_queue *q)
{
    job_names_add(q->cx, JOB_KIND_QUEUE, q->name);
    queue_sweep_start(q->cx);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_create(q->cx, &q->trees[i]);
    q->exists = true;
    return true;
}

bool job_queue_create(struct job_queue *q)
{
    return q->exists || (job_names_allow(q->cx, JOB_KIND_QUEUE, job_queues_max(q->cx)) && create(q));
}

bool job_queue_create_again(struct job_queue *q)
{
    return job_names_count(q->cx, JOB_KIND_QUEUE) < job_queues_max(q->cx) && create(q);
}
