/* job_owner.h - the only way in which a queue calls a higher module.
 *
 * A job may have owners: a run that it has started, the map of which it is an item, or the schedule that has put it.
 * A queue calls these functions for every job, and each finds out whether the job has an owner. store/jobs/job_owners.c
 * implements them.
 *
 * The job's queue is open during a call, so an owner must not open that queue again. No function replies, and each
 * invalidates borrowed rows. */
#pragma once
#include "store/queues/job_queue.h"
#include "store/context/op_hooks.h"

#define JOB_OWNER_RECHECK_MS 3600000 /* How often retention examines a job or an owner that the other still needs. */

/* The work that continues across the attempts of a job. All is false if the job has none. */
struct job_work {
    bool exists;
    bool has_begun;     /* A worker has started it. */
    bool is_unfinished; /* It may continue, even if the job is dead. */
    bool has_stopped;   /* It is unfinished, and waits for a person. */
    bool is_final;      /* It has failed or was canceled, and can never continue. */
};

struct job_owner {
    /* ---- Questions ---- */

    /* Changes nothing. */
    struct job_work (*work_of)(struct job_queue *q, const struct job *job);
    /* Must this waiting job not be taken now? The queue then delays it. */
    bool (*holds_back)(struct job_queue *q, const struct job *job);
    /* Is the worker that releases this job unable to do its work, whereas another worker may be able to? */
    bool (*needs_other_worker)(struct job_queue *q, const struct job *job);
    /* NULL, or why this dead or canceled job must not run again. After NULL, the caller must revive the job. */
    const char *(*admit_revival)(struct job_queue *q, const struct job *job);

    /* ---- Events, in the order in which they occur when a worker is lost ---- */

    /* The session of the active job's worker has ended. May lower job->attempt, so that the attempt does not count. */
    void (*worker_lost)(struct job_queue *q, struct job *job);
    /* The attempt with this token is ending for any reason, including the deletion of the queue. */
    void (*attempt_ended)(struct op_context *cx, uint64_t token);
    /* An existing job has changed its state, and has been stored. */
    void (*moved)(struct job_queue *q, const struct job *job, enum job_state from);
    /* An active job has been given back to the queue. The owner may finish the job instead. */
    void (*requeued)(struct job_queue *q, struct job *job);
};

static inline const struct job_owner *job_owner(const struct job_queue *q)
{
    return q->cx->hooks->job_owner;
}

/* Must this finished job stay, because its work can be retried only with this job? */
static inline bool job_owner_needs(struct job_queue *q, const struct job *job)
{
    return (job->flags & JOB_IS_RUN) && job->state != JOB_DONE && job_owner(q)->work_of(q, job).exists;
}
