/* start_timeouts.c - a job has a limit from its put or retry until it is taken. The limit counts from at_ms, the time
 * since which the job is waiting, so a delay postpones the deadline. Only jobs with a limit have an index entry. */
#include "store/jobs/start_timeouts.h"
#include "store/jobs/job_queue_keys.h"
#include "store/jobs/workflow_job.h"
#include <stdio.h>

void start_timeouts_arm(struct job_queue *q, struct job *job)
{
    int64_t ms = job->start_timeout_ms != 0 ? job->start_timeout_ms : q->fields[QUEUE_START_TIMEOUT_MS];
    job->start_limit_ms = ms > 0 && !workflow_job_has_begun(q, job) ? ms : 0;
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

static bool find_next(struct job_queue *q, struct job *ret)
{
    const uint8_t first = KEY_START_LIMIT;
    struct btree_entry entry;
    return job_tree_seek(&q->trees[TREE_WAITING], bytes_at(&first, 1), bytes_at(&first, 1), &entry, NULL) &&
           job_queue_find(q, entry.value, ret);
}

void start_timeouts_expire(struct job_queue *q)
{
    struct job job;
    char reason[96];
    for (unsigned n = 0; find_next(q, &job); n++) {
        int64_t due_ms = job.at_ms + job.start_limit_ms;
        if (due_ms > jobs_after_ms(q->f, 0) || n == QUEUE_TIMER_JOBS_MAX) {
            job_queue_lower_timer(q, due_ms);
            return;
        }
        snprintf(reason, sizeof reason, "no worker took the job within its start timeout of %lld ms",
                 (long long)job.start_limit_ms);
        job_queue_set_text(q, &job, JOB_ERROR, bytes_of_text(reason));
        job_queue_finish(q, &job, JOB_DEAD);
    }
}
