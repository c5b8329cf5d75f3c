/* queue_failure_ops.c - QUEUE ERRORS, which counts failed jobs by the cause of their errors. */
#include "store/queues/error_cause.h"
#include "store/queues/queue_scan.h"
#include "store/records/attempt_history.h"
#include <stdlib.h>
#include <xxhash.h>

#define WORK_CAUSE (2 * WORK_A_US)

struct cause {
    uint64_t hash;
    int64_t n_jobs;
    struct job_name latest;
};

/* Returns the new number of causes. */
static uint32_t count_cause(struct job_queue *q, const struct job *job, struct cause *causes, uint32_t n)
{
    struct job_key pattern;
    struct bytes error;
    uint32_t i = 0;
    if (!job_queue_text(q, job, JOB_ERROR, &error))
        return n;
    error_cause(error, &pattern);
    uint64_t hash = XXH3_64bits(pattern.base, pattern.len);
    while (i < n && causes[i].hash != hash)
        i++;
    work_add(&q->cx->work, WORK_CAUSE + i);
    causes[i] = (struct cause){.hash = hash, .n_jobs = i < n ? causes[i].n_jobs + 1 : 1, .latest = job->id};
    return i < n ? n : n + 1;
}

static void reply_cause(struct job_queue *q, const struct cause *cause)
{
    struct job_key pattern;
    struct bytes error;
    job_queue_text(q, &(struct job){.id = cause->latest}, JOB_ERROR, &error);
    error_cause(error, &pattern);
    outcome_map(q->cx->out, 4);
    jobs_reply_text(q->cx, "cause", job_key_bytes(&pattern));
    jobs_reply_int(q->cx, "count", cause->n_jobs);
    jobs_reply_text(q->cx, "id", job_name_bytes(&cause->latest));
    jobs_reply_text(q->cx, "error", jobs_truncate(error, HISTORY_ERROR_BYTES_MAX));
}

static void queue_op_errors(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct queue_scan scan;
    uint32_t n = 0;
    if (!jobs_read_args(cx, c, &a) ||
        !queue_scan_begin(cx, &a, a.has[ARG_STATE] ? (enum job_state)a.number[ARG_STATE] : JOB_DEAD, &q, &scan))
        return;
    struct cause *causes = op_allocate(cx, JOB_PAGE_MAX * sizeof *causes);
    if (causes == NULL)
        return;
    for (int n_jobs = 0; n_jobs < JOB_PAGE_MAX && queue_scan_next(&q, &scan, &job); n_jobs++)
        n = count_cause(&q, &job, causes, n);
    outcome_map(cx->out, 2);
    queue_scan_reply_cursor(cx, &scan);
    jobs_reply_name(cx, "causes");
    outcome_array(cx->out, n);
    for (uint32_t i = 0; i < n; i++)
        reply_cause(&q, &causes[i]);
    free(causes);
}

const struct op_row queue_failure_ops[] = {
    {OP_QUEUE_ERRORS, queue_op_errors, JOB_ARGS, TRAIT_READS},
    {0},
};
