/* queue_ops.h - the subcommands of QUEUE. node/server/commands/docs/queues.md describes their replies. */
#pragma once
#include "store/queues/job_queue.h"
#include "store/records/attempt_history.h"

#define JOB_RESTORED_REASON "the attempt was ended by a restore or recovery, and may have run"

/* queue_ops.c: for producers and operators. */
/* A job with the options of QUEUE PUT, ready for job_queue_add(). */
void queue_describe_job(struct op_context *cx, const struct job_args *a, struct job *ret);
/* Creates the queue if it does not exist. False: the error has been replied. */
bool queue_demand(struct job_queue *q);
/* Opens the queue and finds the job. False: NOTFOUND has been replied. */
bool queue_demand_job(struct op_context *cx, const struct job_args *a, struct job_queue *ret_queue, struct job *ret);
/* False: QUEUEFULL or REFUSED has been replied. */
bool queue_demand_room(struct job_queue *q, uint32_t n);
/* The last check before a dead or canceled job runs again. Returns NULL, or why the job must not. */
const char *queue_admit_revival(struct job_queue *q, const struct job *job);

/* queue_worker_ops.c: for workers, and the other ways in which an attempt ends. */
void queue_worker_lost(struct op_context *cx, struct bytes name, struct bytes id);
/* Adds an attempt to the history of a job, which the caller must store. */
void queue_add_to_history(struct job_queue *q, struct job *job, const struct past_attempt *attempt);
void queue_timer(struct op_context *cx, struct bytes name);

/* queue_read_ops.c: reading and waiting. */
uint64_t queue_supply(struct op_context *cx, struct job_topic topic);
/* The reply of QUEUE TAKE, or that of QUEUE TAKEANY. */
void queue_reply_taken(struct job_queue *q, const struct job *job, bool names_queue);

static inline int64_t queue_attempts_of(const struct job_queue *q, const struct job *job)
{
    return job->attempts != 0 ? job->attempts : q->fields[QUEUE_ATTEMPTS];
}

static inline int64_t queue_timeout_ms_of(const struct job_queue *q, const struct job *job)
{
    return job->timeout_ms >= 0 ? job->timeout_ms : q->fields[QUEUE_TIMEOUT_MS];
}

static inline bool queue_job_is_held(const struct job *job, uint64_t token)
{
    return job->state == JOB_ACTIVE && job->token == token;
}
