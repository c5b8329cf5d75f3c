/* job_owners.c - a job may have several owners. The order in which they are called is replicated behavior. */
#include "store/jobs/job_owners.h"
#include "store/schedules/schedule_jobs.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_ops.h"

static const char *admit_revival(struct job_queue *q, const struct job *job)
{
    const char *obstacle = (job->flags & JOB_IS_ITEM) ? workflow_fanout_admit_revival(q, job) : NULL;
    if (obstacle != NULL)
        return obstacle;
    if (q->cx->level >= LEVEL_FOURTH && !schedule_admits_revival(q, job))
        return "its schedule forbids overlaps, and has another job that has not finished";
    return NULL;
}

static void moved(struct job_queue *q, const struct job *job, enum job_state from)
{
    if (job->flags & JOB_IS_RUN)
        workflow_job_changed(q, job, from);
    if (job->flags & JOB_IS_ITEM)
        workflow_fanout_job_changed(q, job, from);
    if (job->state == JOB_DONE && q->cx->level >= LEVEL_FOURTH)
        schedule_job_done(q, job);
    workflow_job_cancel_if_final(q, job);
}

const struct job_owner job_owners = {
    .work_of = workflow_job_work,
    .holds_back = workflow_fanout_holds_back,
    .needs_other_worker = workflow_job_is_mismatched,
    .admit_revival = admit_revival,
    .worker_lost = workflow_job_excuse,
    .attempt_ended = workflow_job_ended,
    .moved = moved,
    .requeued = workflow_job_requeued,
};
