/* queue_worker_ops.c - the attempts of a job: how one begins, and each way in which it ends. The token of an attempt is
 * a new revision, so tokens only grow, and a worker that has lost its job can no longer change it. */
#include "store/jobs/job_holds.h"
#include "store/jobs/queue_copy.h"
#include "store/jobs/queue_ops.h"
#include "store/coordination/session.h"

#define TIMER_JOBS_MAX 500 /* Of each state, for one expiry of the queue's timer. */

/* Replies with the job. */
static void begin_attempt(struct job_queue *q, struct job *job, uint64_t session)
{
    struct family *f = q->f;
    int64_t timeout_ms = queue_timeout_ms_of(q, job);
    job->attempt++;
    job->session = session;
    job->token = ++*f->revision;
    job->started_ms = jobs_time_ms(f);
    job_queue_clear_text(q, job, JOB_PROGRESS);
    job_queue_move(q, job, JOB_ACTIVE, timeout_ms == 0 ? ROW_NO_EXPIRY : jobs_after_ms(f, timeout_ms));
    queue_reply_taken(q, job);
}

static void queue_op_take(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    uint64_t session = (uint64_t)c->nums[JOB_NUM_SESSION];
    if (!jobs_read_args(f, c, &a) || !session_touch(f, session) || !job_holds_have_room(f, session))
        return;
    job_queue_open(f, a.text[ARG_NAME], &q);
    if (a.has[ARG_UNTILEMPTY] && job_queue_unfinished(&q) == 0) {
        outcome_simple(f->out, "EMPTY");
        return;
    }
    if (!job_queue_next(&q, &job)) {
        enum job_topic_kind kind = a.has[ARG_UNTILEMPTY] ? TOPIC_TAKE_OR_EMPTY : TOPIC_TAKE;
        jobs_wait(f, (struct job_topic){.kind = kind, .name = q.name}, a.number[ARG_WAIT]);
        return;
    }
    begin_attempt(&q, &job, session);
    job_queue_close(&q);
}

/* ---- The worker ends its attempt ---- */

/* Reads the arguments, and finds the job that the token holds. False: the error has been replied. */
static bool demand_held(struct family *f, const struct command *c, struct job_args *a, struct job_queue *q,
                        struct job *job)
{
    if (!jobs_read_args(f, c, a))
        return false;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    job_queue_open(f, a->text[ARG_NAME], q);
    bool exists = job_queue_find(q, a->text[ARG_ID], job);
    if (exists && queue_job_is_held(job, token))
        return true;
    if (exists && job->state == JOB_DONE && job->token == token)
        jobs_refuse(f, "COMPLETED job '%.*s' of queue '%.*s' was already completed with this token", SHOW(job->id),
                    SHOW(q->name));
    else
        jobs_refuse(f, "STALETOKEN token %llu does not hold job '%.*s' of queue '%.*s', which is %s%s",
                    (unsigned long long)token, SHOW(job->id), SHOW(q->name),
                    exists ? job_state_name(job->state) : "gone",
                    exists && job->state == JOB_ACTIVE ? " in another attempt" : "");
    return false;
}

static void queue_op_complete(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(f, c, &a, &q, &job) || (a.has[ARG_NEXT] && !session_touch(f, job.session)))
        return;
    uint64_t session = job.session;
    job.result_type = (enum value_type)a.number[ARG_TYPE];
    job_queue_finish(&q, &job, JOB_DONE);
    if (a.has[ARG_RESULT])
        job_queue_set_text(&q, &job, JOB_RESULT, a.text[ARG_RESULT]);
    if (!a.has[ARG_NEXT])
        outcome_ok(f->out);
    else if (job_queue_next(&q, &job))
        begin_attempt(&q, &job, session);
    else
        outcome_nil_array(f->out);
    job_queue_close(&q);
}

static int64_t backoff_ms(const struct job_queue *q, const struct job *job)
{
    return jobs_backoff_ms(q->fields[QUEUE_BACKOFF_MS], q->fields[QUEUE_MAX_BACKOFF_MS], job->attempt);
}

/* A negative delay makes the job dead whatever its attempts. */
static void fail_attempt(struct job_queue *q, struct job *job, struct bytes reason, int64_t delay_ms)
{
    q->fields[QUEUE_TOTAL_FAILED]++;
    job_queue_set_text(q, job, JOB_ERROR, jobs_truncate_reason(reason));
    if (delay_ms < 0 || job->attempt >= queue_attempts_of(q, job))
        job_queue_finish(q, job, JOB_DEAD);
    else
        job_queue_requeue(q, job, delay_ms);
}

static void queue_op_fail(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(f, c, &a, &q, &job))
        return;
    int64_t delay_ms = a.has[ARG_DELAY] ? a.number[ARG_DELAY] : backoff_ms(&q, &job);
    fail_attempt(&q, &job, a.text[ARG_REASON], a.has[ARG_DEAD] ? -1 : delay_ms);
    job_queue_close(&q);
    outcome_simple(f->out, job_state_name(job.state));
}

static void queue_op_release(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(f, c, &a, &q, &job))
        return;
    job.attempt--;
    job_queue_requeue(&q, &job, a.number[ARG_DELAY]);
    job_queue_close(&q);
    outcome_ok(f->out);
}

static void queue_op_progress(struct family *f, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(f, c, &a, &q, &job))
        return;
    job_queue_set_text(&q, &job, JOB_PROGRESS, a.text[ARG_PROGRESS]);
    job_queue_close(&q);
    outcome_ok(f->out);
}

/* ---- The cluster ends the attempt ---- */

/* There is no backoff, because the session's TTL has delayed the job already. */
void queue_worker_lost(struct family *f, struct bytes name, struct bytes id)
{
    struct job_queue q;
    struct job job;
    if (!job_queue_open(f, name, &q) || !job_queue_find(&q, id, &job))
        return; /* A read has failed, and the store stops. */
    const char *reason = f->is_recovery ? JOB_RESTORED_REASON : "the worker's session ended";
    fail_attempt(&q, &job, bytes_of_text(reason), 0);
    job_queue_close(&q);
}

static void time_out(struct job_queue *q, struct job *job)
{
    int64_t later_ms = jobs_deadline_after_outage(q->f, job->token);
    if (later_ms != 0)
        job_queue_postpone(q, job, later_ms);
    else
        fail_attempt(q, job, bytes_of_text("the attempt exceeded its timeout"), backoff_ms(q, job));
}

static void expire(struct job_queue *q, struct job *job)
{
    if (job->state == JOB_DELAYED)
        job_queue_move(q, job, JOB_WAITING, job->at_ms);
    else if (job->state == JOB_ACTIVE)
        time_out(q, job);
    else
        job_queue_remove(q, job);
}

/* Handles the jobs of one state whose time has come. Returns the time of the next one. */
static int64_t expire_state(struct job_queue *q, enum job_state state)
{
    struct job job;
    for (unsigned n = 0; job_queue_seek(q, state, (struct job_cursor){0}, &job); n++) {
        int64_t due_ms = job_state_is_finished(state) ? job_queue_removal_ms(q, state, job.at_ms) : job.at_ms;
        if (due_ms > jobs_after_ms(q->f, 0) || n == TIMER_JOBS_MAX)
            return due_ms;
        expire(q, &job);
    }
    return ROW_NO_EXPIRY;
}

void queue_timer(struct family *f, struct bytes name)
{
    struct job_queue q;
    if (!job_queue_open(f, name, &q))
        return;
    q.due_ms = ROW_NO_EXPIRY;
    for (enum job_state state = JOB_DELAYED; state < JOB_STATES; state++) {
        int64_t due_ms = expire_state(&q, state);
        q.due_ms = due_ms < q.due_ms ? due_ms : q.due_ms;
    }
    /* The earliest timers run first, so a backlog must continue behind those that have expired in the meantime. */
    if (q.due_ms < jobs_after_ms(f, 0))
        q.due_ms = jobs_after_ms(f, 0);
    job_queue_close(&q);
}

const struct op_row queue_worker_ops[] = {
    {OP_QUEUE_TAKE, queue_op_take, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_COMPLETE, queue_op_complete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_FAIL, queue_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_RELEASE, queue_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_PROGRESS, queue_op_progress, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
