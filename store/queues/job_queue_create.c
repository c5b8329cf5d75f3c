/* job_queue_create.c - creates a queue, within the limit on their number. */
#include "store/queues/job_queue.h"
#include "store/queues/queue_sweep.h"

static bool create(struct job_queue *q)
{
    job_names_add(q->f, JOB_KIND_QUEUE, q->name);
    queue_sweep_start(q->f);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_create(q->f, &q->trees[i]);
    q->exists = true;
    return true;
}

bool job_queue_create(struct job_queue *q)
{
    return q->exists || (job_names_allow(q->f, JOB_KIND_QUEUE, job_queues_max(q->f)) && create(q));
}

bool job_queue_create_again(struct job_queue *q)
{
    return job_names_count(q->f, JOB_KIND_QUEUE) < job_queues_max(q->f) && create(q);
}
