/* queue_run_ops.c - the QUEUE commands that also act on the runs of jobs: they cancel or retry jobs, or delete a queue.
 * Each checks everything before its first change. */
#include "store/queues/queue_ops.h"
#include "store/queues/queue_roster.h"
#include "store/queues/queue_scan.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_ops.h"

#define DELETED_HOLDS_MAX 2000

/* Records a command on a job in the job's run, which must not be open. */
static void record_in_run(struct job_queue *q, const struct job *job, enum run_action action)
{
    struct job_key name;
    struct workflow w;
    if (q->cx->level < LEVEL_FIFTH || !workflow_job_open_run(q, job, &name, &w) || w.run.state == WORKFLOW_DONE)
        return;
    workflow_events_add(&w, action, VIA_QUEUE);
    workflow_close(&w);
}

/* ---- Canceling ---- */

static void queue_op_cancel(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a) || !queue_demand_job(cx, &a, &q, &job))
        return;
    struct job_key name;
    struct workflow run;
    if ((job.flags & JOB_IS_RUN) && workflow_job_open_run(&q, &job, &name, &run)) {
        workflow_reply_to_cancel(&run, false, VIA_QUEUE);
        return;
    }
    outcome_int(cx->out, !job_state_is_finished(job.state));
    if (job_state_is_finished(job.state))
        return;
    record_in_run(&q, &job, RUN_CANCELED);
    job_queue_finish(&q, &job, JOB_CANCELED);
    job_queue_close(&q);
}

/* Cancels an unfinished job as QUEUE CANCEL does. False: its run was ending already. */
static bool cancel_open_job(struct job_queue *q, struct job *job)
{
    struct job_key name;
    struct workflow run;
    if (!(job->flags & JOB_IS_RUN) || !workflow_job_open_run(q, job, &name, &run)) {
        record_in_run(q, job, RUN_CANCELED);
        job_queue_finish(q, job, JOB_CANCELED);
        return true;
    }
    job_queue_close(q); /* The run changes its job. */
    bool has_changed = workflow_cancel(&run, false, VIA_QUEUE);
    job_queue_open(q->cx, q->name, q);
    return has_changed;
}

static void queue_op_cancel_many(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct queue_scan scan;
    int64_t n_canceled = 0;
    if (!jobs_read_args(cx, c, &a) || !queue_scan_begin(cx, &a, (enum job_state)a.number[ARG_OPEN_STATE], &q, &scan))
        return;
    int64_t count = a.has[ARG_COUNT] ? a.number[ARG_COUNT] : JOB_PAGE_MAX;
    uint64_t work_max = cx->work.done + JOBS_PAGE_WORK;
    while (n_canceled < count && cx->work.done < work_max && queue_scan_next(&q, &scan, &job))
        if (queue_scan_covers(&scan, &job) && queue_job_is_selected(&q, &job, &a))
            n_canceled += cancel_open_job(&q, &job);
    if (n_canceled > 0)
        job_queue_close(&q);
    outcome_map(cx->out, 2);
    queue_scan_reply_cursor(cx, &scan);
    jobs_reply_int(cx, "canceled", n_canceled);
}

/* ---- Retrying ---- */

/* Gives a dead or canceled job all its attempts again. */
static void queue_revive(struct job_queue *q, struct job *job)
{
    job->attempt = 0;
    job->finished_ms = 0;
    if (q->cx->level >= LEVEL_FOURTH)
        job->retried_ms = jobs_time_ms(q->cx);
    job_queue_requeue(q, job, 0);
    record_in_run(q, job, RUN_RETRIED);
}

/* A retry of the job alone does not overrule the cancellation of its run, or repeat a step that needs a person. */
static const char *admit_retry(struct job_queue *q, const struct job *job)
{
    if (workflow_job_is_final(q, job))
        return q->cx->level >= LEVEL_SEVENTH ? "its workflow has failed or was canceled; start a run with a new ID"
                                             : "its workflow is strict and has ended; start a run with a new ID";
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
        jobs_refuse(q->cx, "REFUSED cannot retry job '%.*s' of queue '%.*s': %s", SHOW(job->id), SHOW(q->name),
                    obstacle);
    return obstacle == NULL;
}

/* A job that is done stays done, so that its effects happen once. */
static void queue_op_retry(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a) || !queue_demand_job(cx, &a, &q, &job))
        return;
    bool starts_over = job.state == JOB_DEAD || job.state == JOB_CANCELED;
    if (!starts_over && job.state != JOB_DELAYED) {
        outcome_int(cx->out, 0);
        return;
    }
    if (starts_over && !demand_revival(&q, &job))
        return;
    if (starts_over) {
        queue_revive(&q, &job);
    } else {
        job_queue_requeue(&q, &job, 0);
        record_in_run(&q, &job, RUN_RETRIED);
    }
    job_queue_close(&q);
    outcome_int(cx->out, 1);
}

static void queue_op_retry_many(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct queue_scan scan;
    int64_t n_retried = 0, n_skipped = 0;
    const char *reason = "";
    if (!jobs_read_args(cx, c, &a) || !queue_scan_begin(cx, &a, JOB_DEAD, &q, &scan))
        return;
    if (q.fields[JOB_DEAD] > 0 && !queue_demand_room(&q, 1))
        return;
    int64_t count = a.has[ARG_COUNT] ? a.number[ARG_COUNT] : JOB_PAGE_MAX;
    uint64_t work_max = cx->work.done + JOBS_PAGE_WORK;
    while (n_retried < count && job_queue_unfinished(&q) < q.fields[QUEUE_MAX_JOBS] && cx->work.done < work_max &&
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
    outcome_map(cx->out, 4);
    queue_scan_reply_cursor(cx, &scan);
    jobs_reply_int(cx, "retried", n_retried);
    jobs_reply_int(cx, "skipped", n_skipped);
    jobs_reply_text_or_nil(cx, "skip-reason", bytes_of_text(reason));
}

/* ---- Deleting a queue ---- */

/* Each hold is ended in the same entry, whereas the other jobs are freed incrementally. */
static bool has_too_many_holds(struct job_queue *q)
{
    struct job job;
    struct job_key workflow;
    uint64_t n = 0;
    for (struct job_cursor at = {0}; n <= DELETED_HOLDS_MAX && job_queue_seek(q, JOB_ACTIVE, at, &job);) {
        n += 1 + workflows_of_job(q->cx, job.token, &workflow);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
    return n > DELETED_HOLDS_MAX;
}

static void replace_with_empty_queue(struct job_queue *q, bool keeps_settings, bool keeps_pause)
{
    struct job_queue next;
    job_queue_delete(q);
    job_queue_open(q->cx, q->name, &next);
    if (!job_queue_create_again(&next))
        return;
    for (enum queue_field setting = QUEUE_ATTEMPTS; keeps_settings && setting < QUEUE_SETTINGS_END; setting++)
        next.fields[setting] = q->fields[setting];
    next.fields[QUEUE_WORKER] = q->fields[QUEUE_WORKER];
    next.fields[QUEUE_PAUSED] = keeps_pause ? q->fields[QUEUE_PAUSED] : PAUSE_NONE;
    job_queue_close(&next);
}

/* An unfinished run outlives its queue, and may create it again to put old work. No index leads from a queue to them. */
static bool must_stay_paused(const struct job_queue *q)
{
    if (q->fields[QUEUE_PAUSED] != PAUSE_BY_RECOVERY)
        return false;
    return workflows_count(q->cx, WORKFLOW_IDLE) + workflows_count(q->cx, WORKFLOW_RUNNING) +
               workflows_count(q->cx, WORKFLOW_STOPPED) >
           0;
}

static void queue_op_delete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    if (!jobs_read_args(cx, c, &a))
        return;
    bool exists = job_queue_open(cx, a.text[ARG_NAME], &q);
    if (job_queue_unfinished(&q) > 0 && !a.has[ARG_FORCE]) {
        jobs_refuse(cx, "REFUSED queue '%.*s' has %lld unfinished jobs; use FORCE to delete them too", SHOW(q.name),
                    (long long)job_queue_unfinished(&q));
        return;
    }
    if (has_too_many_holds(&q)) {
        jobs_refuse(cx,
                    "REFUSED queue '%.*s' has too many active jobs and workflows to be deleted (limit: %d); pause the "
                    "queue, and cancel the jobs or wait for them",
                    SHOW(q.name), DELETED_HOLDS_MAX);
        return;
    }
    bool keeps_settings = cx->level >= LEVEL_FIFTH && job_queue_has_settings(&q) && queue_roster_has_workers(&q);
    bool keeps_pause = must_stay_paused(&q);
    if (keeps_settings || keeps_pause)
        replace_with_empty_queue(&q, keeps_settings, keeps_pause);
    else if (exists)
        job_queue_delete(&q);
    outcome_int(cx->out, exists);
}

const struct op_row queue_run_ops[] = {
    {OP_QUEUE_CANCEL, queue_op_cancel, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_CANCELMANY, queue_op_cancel_many, JOB_ARGS,
     TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_HEAVY},
    {OP_QUEUE_RETRY, queue_op_retry, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_QUEUE_RETRYMANY, queue_op_retry_many, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_HEAVY},
    {OP_QUEUE_DELETE, queue_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_HEAVY},
    {0},
};
