/* start_timeouts.c - a job has a limit from its put or retry until it is taken. The limit counts from at_ms, the time
 * since which the job is waiting, so a delay postpones the deadline. Only jobs with a limit have an index entry. */
#include "store/queues/start_timeouts.h"
#include "store/queues/job_owner.h"
#include "store/queues/job_queue_keys.h"

void start_timeouts_arm(struct job_queue *q, struct job *job)
{
    int64_t ms = job->start_timeout_ms != 0 ? job->start_timeout_ms : q->fields[QUEUE_START_TIMEOUT_MS];
    job->start_limit_ms = ms > 0 && !job_owner(q)->work_of(q, job).has_begun ? ms : 0;
}

void start_timeouts_add(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    if (job->start_limit_ms == 0)
        return;
    btree_put(queue_tree(q, TREE_WAITING), start_limit_key(job, &key), job_name_bytes(&job->id), NULL);
    job_queue_lower_timer(q, job->at_ms + job->start_limit_ms);
}

void start_timeouts_remove(struct job_queue *q, const struct job *job)
{
    struct job_key key;
    if (job->start_limit_ms != 0)
        btree_delete(queue_tree(q, TREE_WAITING), start_limit_key(job, &key));
}

bool start_timeouts_next(struct job_queue *q, struct job *ret)
{
    const uint8_t first = KEY_START_LIMIT;
    struct btree_entry entry;
    return job_tree_seek(&q->trees[TREE_WAITING], bytes_at(&first, 1), bytes_at(&first, 1), &entry, NULL) &&
           job_queue_find(q, entry.value, ret);
}
