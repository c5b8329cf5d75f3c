/* queue_failure_ops.c - the commands that examine failed jobs and retry them. */
#include "store/jobs/error_cause.h"
#include "store/jobs/queue_ops.h"
#include "store/jobs/queue_scan.h"
#include "store/jobs/schedule_jobs.h"
#include "store/jobs/workflow_events.h"
#include "store/jobs/workflow_fanout.h"
#include "store/jobs/workflow_job.h"
#include <stdlib.h>
#include <xxhash.h>

#define WORK_CAUSE (2 * WORK_A_US)

/* ---- Retrying one job ---- */

const char *queue_admit_revival(struct job_queue *q, const struct job *job)
{
    struct job other;
    if (job->unique.len > 0 && job->state != JOB_DEAD && job_queue_find_unique(q, job_name_bytes(&job->unique), &other))
        return "another job with the same unique key is waiting, delayed or dead";
    const char *obstacle = (job->flags & JOB_IS_ITEM) ? workflow_fanout_admit_revival(q, job) : NULL;
    if (obstacle != NULL)
        return obstacle;
    if (q->f->level >= LEVEL_FOURTH && !schedule_admits_revival(q, job))
        return "its schedule forbids overlaps, and has another job that has not finished";
    return NULL;
}

void queue_revive(struct job_queue *q, struct job *job)
{
    job->attempt = 0;
    job->finished_ms = 0;
    if (q->f->level >= LEVEL_FOURTH)
        job->retried_ms = jobs_time_ms(q->f);
    job_queue_requeue(q, job, 0);
    workflow_events_add_for_job(q, job, RUN_RETRIED);
}

/* A retry of the job alone does not overrule the cancellation of its run, or repeat a step that needs a person. */
static const char *admit_retry(struct job_queue *q, const struct job *job)
{
    if (workflow_job_is_final(q, job))
        return "its workflow is strict and has ended; start a run with a new ID";
    if (workflow_job_is_halted(q, job))
        return "its workflow has stopped or was canceled; retry that workflow instead";
    if (workflow_job_needs_position(q, job))
        return "its workflow has been undone, and must be retried from a step that you choose";
    return queue_admit_revival(q, job);
}

/* False: the error has been replied. */
static bool demand_revival(struct job_queue *q, const struct job *job)
{
    if (!queue_demand_room(q, 1))
        return false;
    const char *obstacle = admit_retry(q, job);
    if (obstacle != NULL)
        jobs_refuse(q->f, "REFUSED cannot retry job '%.*s' of queue '%.*s': %s", SHOW(job->id), SHOW(q->name),
                    obstacle);
    return obstacle == NULL;
}

/* A job that is done stays done, so that its effects happen once. */
static void queue_op_retry(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(f, c, &a) || !queue_demand_job(f, &a, &q, &job))
        return;
    bool starts_over = job.state == JOB_DEAD || job.state == JOB_CANCELED;
    if (!starts_over && job.state != JOB_DELAYED) {
        outcome_int(f->out, 0);
        return;
    }
    if (starts_over && !demand_revival(&q, &job))
        return;
    if (starts_over) {
        queue_revive(&q, &job);
    } else {
        job_queue_requeue(&q, &job, 0);
        workflow_events_add_for_job(&q, &job, RUN_RETRIED);
    }
    job_queue_close(&q);
    outcome_int(f->out, 1);
}

/* ---- Retrying in bulk ---- */

static void queue_op_retry_many(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct queue_scan scan;
    int64_t n_retried = 0, n_skipped = 0;
    const char *reason = "";
    if (!jobs_read_args(f, c, &a) || !queue_scan_begin(f, &a, JOB_DEAD, &q, &scan))
        return;
    if (q.fields[JOB_DEAD] > 0 && !queue_demand_room(&q, 1))
        return;
    int64_t count = a.has[ARG_COUNT] ? a.number[ARG_COUNT] : JOB_PAGE_MAX;
    uint64_t work_max = f->work.done + JOBS_PAGE_WORK;
    while (n_retried < count && job_queue_unfinished(&q) < q.fields[QUEUE_MAX_JOBS] && f->work.done < work_max &&
           queue_scan_next(&q, &scan, &job)) {
        if (!queue_job_is_selected(&q, &job, &a))
            continue;
        const char *obstacle = admit_retry(&q, &job);
        if (obstacle == NULL)
            queue_revive(&q, &job);
        n_retried += obstacle == NULL;
        n_skipped += obstacle != NULL;
        reason = obstacle != NULL ? obstacle : reason;
    }
    scan.has_ended = scan.has_ended || q.fields[JOB_DEAD] == 0;
    if (n_retried > 0)
        job_queue_close(&q);
    outcome_map(f->out, 4);
    queue_scan_reply_cursor(f, &scan);
    jobs_reply_int(f, "retried", n_retried);
    jobs_reply_int(f, "skipped", n_skipped);
    jobs_reply_text_or_nil(f, "skip-reason", bytes_of_text(reason));
}

/* ---- Errors by cause ---- */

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
    work_add(&q->f->work, WORK_CAUSE + i);
    causes[i] = (struct cause){.hash = hash, .n_jobs = i < n ? causes[i].n_jobs + 1 : 1, .latest = job->id};
    return i < n ? n : n + 1;
}

static void reply_cause(struct job_queue *q, const struct cause *cause)
{
    struct job_key pattern;
    struct bytes error;
    job_queue_text(q, &(struct job){.id = cause->latest}, JOB_ERROR, &error);
    error_cause(error, &pattern);
    outcome_map(q->f->out, 4);
    jobs_reply_text(q->f, "cause", job_key_bytes(&pattern));
    jobs_reply_int(q->f, "count", cause->n_jobs);
    jobs_reply_text(q->f, "id", job_name_bytes(&cause->latest));
    jobs_reply_text(q->f, "error", jobs_truncate(error, HISTORY_ERROR_BYTES_MAX));
}

static void queue_op_errors(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct queue_scan scan;
    uint32_t n = 0;
    if (!jobs_read_args(f, c, &a) ||
        !queue_scan_begin(f, &a, a.has[ARG_STATE] ? (enum job_state)a.number[ARG_STATE] : JOB_DEAD, &q, &scan))
        return;
    struct cause *causes = family_scratch(f, JOB_PAGE_MAX * sizeof *causes);
    if (causes == NULL)
        return;
    for (int n_jobs = 0; n_jobs < JOB_PAGE_MAX && queue_scan_next(&q, &scan, &job); n_jobs++)
        n = count_cause(&q, &job, causes, n);
    outcome_map(f->out, 2);
    queue_scan_reply_cursor(f, &scan);
    jobs_reply_name(f, "causes");
    outcome_array(f->out, n);
    for (uint32_t i = 0; i < n; i++)
        reply_cause(&q, &causes[i]);
    free(causes);
}

const struct op_row queue_failure_ops[] = {
    {OP_QUEUE_RETRY, queue_op_retry, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_QUEUE_RETRYMANY, queue_op_retry_many, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_HEAVY},
    {OP_QUEUE_ERRORS, queue_op_errors, JOB_ARGS, TRAIT_READS},
    {0},
};
