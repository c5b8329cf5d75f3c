/* queue_worker_ops.c - the attempts of a job: how one begins, and each way in which it ends. The token of an attempt is
 * a new revision, so tokens only grow, and a worker that has lost its job can no longer change it. */
#include "store/base/little.h"
#include "store/coordination/session.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_batches.h"
#include "store/queues/job_links.h"
#include "store/queues/job_owner.h"
#include "store/queues/passed_jobs.h"
#include "store/queues/queue_ops.h"
#include "store/queues/queue_rate.h"
#include "store/queues/queue_roster.h"
#include "store/queues/start_timeouts.h"
#include "store/records/job_holds.h"
#include <stdio.h>
#include <xxhash.h>

#define KEPT_STEP_MS 1000 /* So that one entry examines many jobs that are kept for their batch. */
#define HELD_BACK_MS 1000
#define HELD_BACK_MAX 100 /* In one take. A blocked worker is woken again if jobs remain. */

static void reopen(struct job_queue *q)
{
    job_queue_close(q);
    job_queue_open(q->cx, q->name, q);
}

/* Delays the jobs that must not begin, until their owners have withdrawn them. */
static bool find_next(struct job_queue *q, uint64_t session, struct job *ret)
{
    if (passed_jobs_offer(q, session))
        reopen(q);
    for (int n = 0; n < HELD_BACK_MAX && job_queue_next(q, ret); n++) {
        if (!job_owner(q)->holds_back(q, ret))
            return true;
        job_queue_requeue(q, ret, HELD_BACK_MS);
        reopen(q);
    }
    return false;
}

/* Replies with the job. */
static void begin_attempt(struct job_queue *q, struct job *job, uint64_t session, bool names_queue)
{
    struct op_context *cx = q->cx;
    int64_t timeout_ms = queue_timeout_ms_of(q, job);
    job->attempt++;
    job->session = session;
    job->token = ++*cx->revision;
    job->started_ms = jobs_time_ms(cx);
    job_queue_clear_text(q, job, JOB_PROGRESS);
    job_queue_move(q, job, JOB_ACTIVE, timeout_ms == 0 ? ROW_NO_EXPIRY : jobs_after_ms(cx, timeout_ms));
    queue_rate_count(q, job->token);
    queue_reply_taken(q, job, names_queue);
}

static void open_for_worker(struct op_context *cx, struct bytes name, uint64_t session, struct job_queue *ret)
{
    if (job_queue_open(cx, name, ret) && queue_roster_note(ret, session)) {
        job_queue_close(ret);
        job_queue_open(cx, name, ret);
    }
}

static void queue_op_take(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    uint64_t session = (uint64_t)c->nums[JOB_NUM_SESSION];
    if (!jobs_read_args(cx, c, &a) || !session_touch(cx, session) || !job_holds_have_room(cx, session))
        return;
    open_for_worker(cx, a.text[ARG_NAME], session, &q);
    if (a.has[ARG_UNTILEMPTY] && job_queue_unfinished(&q) == 0) {
        outcome_simple(cx->out, "EMPTY");
        return;
    }
    if (!find_next(&q, session, &job)) {
        enum job_topic_kind kind = a.has[ARG_UNTILEMPTY] ? TOPIC_TAKE_OR_EMPTY : TOPIC_TAKE;
        jobs_wait(cx, (struct job_topic){.kind = kind, .name = q.name}, a.number[ARG_WAIT]);
        return;
    }
    begin_attempt(&q, &job, session, false);
    job_queue_close(&q);
}

/* For one of several queues. True: the job has been replied. False: *q has none, and needs no closing. */
static bool take_from(struct op_context *cx, struct bytes name, uint64_t session, struct job_queue *q)
{
    struct job job;
    open_for_worker(cx, name, session, q);
    if (!find_next(q, session, &job))
        return false;
    begin_attempt(q, &job, session, true);
    job_queue_close(q);
    return true;
}

/* The command is woken when one more queue becomes empty, and then returns nil unless all are. */
static void queue_op_take_any(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job_topic topics[QUEUE_TAKE_ANY_MAX];
    uint64_t session = (uint64_t)c->nums[JOB_NUM_SESSION];
    if (!jobs_read_args(cx, c, &a))
        return;
    if (!a.has[ARG_QUEUES]) {
        jobs_refuse(cx, "ERR syntax error: QUEUES is missing");
        return;
    }
    if (!session_touch(cx, session) || !job_holds_have_room(cx, session))
        return;
    bool ends = a.has[ARG_UNTILEMPTY];
    for (uint32_t i = 0; i < a.n_rest; i++) {
        if (take_from(cx, a.rest[i], session, &q))
            return;
        bool awaits_end = a.has[ARG_UNTILEMPTY] && job_queue_unfinished(&q) > 0;
        topics[i] = (struct job_topic){.kind = awaits_end ? TOPIC_TAKE_OR_EMPTY : TOPIC_TAKE, .name = q.name};
        ends = ends && !awaits_end;
    }
    if (ends)
        outcome_simple(cx->out, "EMPTY");
    else
        jobs_wait_any(cx, topics, a.n_rest, a.number[ARG_WAIT]);
}

/* ---- The worker ends its attempt ---- */

/* Reads the arguments, and finds the job that the token holds. False: the error has been replied. */
static bool demand_held(struct op_context *cx, const struct command *c, struct job_args *a, struct job_queue *q,
                        struct job *job)
{
    if (!jobs_read_args(cx, c, a))
        return false;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    job_queue_open(cx, a->text[ARG_NAME], q);
    bool exists = job_queue_find(q, a->text[ARG_ID], job);
    if (exists && queue_job_is_held(job, token))
        return true;
    if (exists && job->state == JOB_DONE && job->token == token)
        jobs_refuse(cx, "COMPLETED job '%.*s' of queue '%.*s' was already completed with this token", SHOW(job->id),
                    SHOW(q->name));
    else
        jobs_refuse(cx, "STALETOKEN token %llu does not hold job '%.*s' of queue '%.*s', which is %s%s",
                    (unsigned long long)token, SHOW(job->id), SHOW(q->name),
                    exists ? job_state_name(job->state) : "gone",
                    exists && job->state == JOB_ACTIVE ? " in another attempt" : "");
    return false;
}

static void queue_op_complete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(cx, c, &a, &q, &job) ||
        ((a.has[ARG_NEXT] || a.has[ARG_QUEUES]) && !session_touch(cx, job.session)))
        return;
    uint64_t session = job.session;
    job.result_type = (enum value_type)a.number[ARG_TYPE];
    if (job.flags & JOB_IS_RUN) {
        jobs_refuse(cx, "REFUSED job '%.*s' of queue '%.*s' is the run of a defined workflow; use WORKFLOW RESUME",
                    SHOW(job.id), SHOW(q.name));
        return;
    }
    bool is_item = (job.flags & JOB_IS_ITEM) != 0; /* Its map copies the result as the job finishes. */
    if (a.has[ARG_RESULT] && is_item)
        job_queue_set_text(&q, &job, JOB_RESULT, a.text[ARG_RESULT]);
    job_queue_finish(&q, &job, JOB_DONE);
    if (a.has[ARG_RESULT] && !is_item)
        job_queue_set_text(&q, &job, JOB_RESULT, a.text[ARG_RESULT]);
    if (a.has[ARG_QUEUES]) {
        job_queue_close(&q);
        for (uint32_t i = 0; i < a.n_rest; i++)
            if (take_from(cx, a.rest[i], session, &q))
                return;
        outcome_nil_array(cx->out);
        return;
    }
    if (!a.has[ARG_NEXT])
        outcome_ok(cx->out);
    else if (find_next(&q, session, &job))
        begin_attempt(&q, &job, session, false);
    else
        outcome_nil_array(cx->out);
    job_queue_close(&q);
}

/* Jitter shortens the delay by a part that depends on the token, so every node computes the same. */
static int64_t backoff_ms(const struct job_queue *q, const struct job *job)
{
    uint8_t token[8];
    little_put_u64(token, job->token);
    int64_t ms = jobs_backoff_ms(q->fields[QUEUE_BACKOFF_MS], q->fields[QUEUE_MAX_BACKOFF_MS], job->attempt);
    uint64_t range_ms = (uint64_t)(ms * q->fields[QUEUE_JITTER_PERCENT] / 100);
    return ms - (int64_t)(XXH3_64bits(token, sizeof token) % (range_ms + 1));
}

void queue_add_to_history(struct job_queue *q, struct job *job, const struct past_attempt *attempt)
{
    struct bytes history;
    job_queue_text(q, job, JOB_HISTORY, &history);
    job_queue_set_text(q, job, JOB_HISTORY, attempt_history_add(q->cx, history, attempt));
    job->flags |= JOB_HAS_HISTORY;
}

/* `attempt` has the outcome, the error and any trace. */
static void record_failure(struct job_queue *q, struct job *job, struct past_attempt attempt)
{
    struct job_name worker;
    job_queue_set_text(q, job, JOB_ERROR, jobs_truncate_reason(attempt.error));
    if (q->cx->level < LEVEL_FOURTH)
        return;
    attempt.worker = job_holds_worker(q->cx, job->session, &worker);
    attempt.number = job->attempt;
    attempt.started_ms = job->started_ms;
    attempt.ended_ms = jobs_time_ms(q->cx);
    queue_add_to_history(q, job, &attempt);
}

/* A negative delay makes the job dead whatever its attempts. */
static void fail_attempt(struct job_queue *q, struct job *job, struct past_attempt attempt, int64_t delay_ms)
{
    q->fields[QUEUE_TOTAL_FAILED]++;
    record_failure(q, job, attempt);
    if (attempt.outcome == ATTEMPT_LOST)
        job_owner(q)->worker_lost(q, job);
    if (delay_ms < 0 || job->attempt >= queue_attempts_of(q, job))
        job_queue_finish(q, job, JOB_DEAD);
    else
        job_queue_requeue(q, job, delay_ms);
}

static void queue_op_fail(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(cx, c, &a, &q, &job))
        return;
    int64_t delay_ms = a.has[ARG_DELAY] ? a.number[ARG_DELAY] : backoff_ms(&q, &job);
    const struct past_attempt attempt = {ATTEMPT_FAILED, .error = a.text[ARG_REASON], .trace = a.text[ARG_TRACE]};
    bool is_final = a.has[ARG_DEAD] || job_links_is_bad_result(&q, &job, attempt.error);
    fail_attempt(&q, &job, attempt, is_final ? -1 : delay_ms);
    job_queue_close(&q);
    outcome_simple(cx->out, job_state_name(job.state));
}

static void queue_op_release(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(cx, c, &a, &q, &job))
        return;
    job.attempt--;
    if (q.fields[QUEUE_DEFINED]) /* The worker may have been unable to start the run. */
        start_timeouts_arm(&q, &job);
    if (cx->level >= LEVEL_SEVENTH && job_owner(&q)->needs_other_worker(&q, &job))
        passed_jobs_release(&q, &job, a.number[ARG_DELAY]);
    else
        job_queue_requeue(&q, &job, a.number[ARG_DELAY]);
    job_queue_close(&q);
    outcome_ok(cx->out);
}

static void queue_op_progress(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!demand_held(cx, c, &a, &q, &job))
        return;
    job_queue_set_text(&q, &job, JOB_PROGRESS, a.text[ARG_PROGRESS]);
    job_queue_close(&q);
    outcome_ok(cx->out);
}

/* ---- The cluster ends the attempt ---- */

/* There is no backoff, because the session's TTL has delayed the job already. */
void queue_worker_lost(struct op_context *cx, struct bytes name, struct bytes id)
{
    struct job_queue q;
    struct job job;
    if (!job_queue_open(cx, name, &q) || !job_queue_find(&q, id, &job))
        return; /* A read has failed, and the store stops. */
    const char *reason = cx->batch.is_recovery ? JOB_RESTORED_REASON : "the worker's session ended";
    const struct past_attempt attempt = {ATTEMPT_LOST, .error = bytes_of_text(reason)};
    fail_attempt(&q, &job, attempt, 0);
    job_queue_close(&q);
}

static void time_out(struct job_queue *q, struct job *job)
{
    const struct past_attempt attempt = {ATTEMPT_TIMEOUT, .error = bytes_of_text("the attempt exceeded its timeout")};
    int64_t later_ms = jobs_deadline_after_outage(q->cx, job->token);
    if (later_ms != 0)
        job_queue_postpone(q, job, later_ms);
    else
        fail_attempt(q, job, attempt, backoff_ms(q, job));
}

static void retire(struct job_queue *q, struct job *job)
{
    int64_t keep_ms = job_owner_needs(q, job) ? JOB_OWNER_RECHECK_MS : job_batches_keep_ms(q, job);
    if (keep_ms == 0) {
        job_queue_remove(q, job);
        return;
    }
    int64_t at_ms = jobs_after_ms(q->cx, keep_ms) / KEPT_STEP_MS * KEPT_STEP_MS + KEPT_STEP_MS;
    job_queue_postpone(q, job, JOB_KEPT_FOR_BATCH + at_ms);
}

static void expire(struct job_queue *q, struct job *job)
{
    if (job->state == JOB_DELAYED)
        job_queue_move(q, job, JOB_WAITING, job->at_ms);
    else if (job->state == JOB_ACTIVE)
        time_out(q, job);
    else
        retire(q, job);
}

static int64_t due_ms_of(struct job_queue *q, const struct job *job)
{
    if (!job_state_is_finished(job->state))
        return job->at_ms;
    return job->at_ms >= JOB_KEPT_FOR_BATCH ? job->at_ms - JOB_KEPT_FOR_BATCH
                                            : job_queue_removal_ms(q, job->state, job->at_ms);
}

/* Handles the jobs of one state whose time has come, from that at_ms on. Lowers the timer to the time of the next. */
static void expire_state(struct job_queue *q, enum job_state state, int64_t from_ms)
{
    struct job job;
    for (unsigned n = 0; job_queue_seek(q, state, (struct job_cursor){from_ms, 0}, &job); n++) {
        int64_t due_ms = due_ms_of(q, &job);
        if (due_ms > jobs_after_ms(q->cx, 0) || n == QUEUE_TIMER_JOBS_MAX) {
            job_queue_lower_timer(q, due_ms);
            return;
        }
        expire(q, &job);
    }
}

/* Makes the jobs dead whose start deadline has passed, and lowers the timer to the next deadline. */
static void expire_start_timeouts(struct job_queue *q)
{
    struct job job;
    char reason[96];
    for (unsigned n = 0; start_timeouts_next(q, &job); n++) {
        int64_t due_ms = job.at_ms + job.start_limit_ms;
        if (due_ms > jobs_after_ms(q->cx, 0) || n == QUEUE_TIMER_JOBS_MAX) {
            job_queue_lower_timer(q, due_ms);
            return;
        }
        snprintf(reason, sizeof reason, "no worker took the job within its start timeout of %lld ms",
                 (long long)job.start_limit_ms);
        job_queue_set_text(q, &job, JOB_ERROR, bytes_of_text(reason));
        job_queue_finish(q, &job, JOB_DEAD);
    }
}

void queue_timer(struct op_context *cx, struct bytes name)
{
    struct job_queue q;
    if (!job_queue_open(cx, name, &q))
        return;
    q.due_ms = ROW_NO_EXPIRY;
    for (enum job_state state = JOB_DELAYED; state < JOB_STATES; state++) {
        expire_state(&q, state, 0);
        if (job_state_is_finished(state) && cx->level >= LEVEL_FOURTH)
            expire_state(&q, state, JOB_KEPT_FOR_BATCH);
    }
    if (cx->level >= LEVEL_FIFTH) {
        expire_start_timeouts(&q);
        empty_batches_expire(&q);
    }
    queue_rate_expire(&q);
    /* The earliest timers run first, so a backlog must continue behind those that have expired in the meantime. */
    if (q.due_ms < jobs_after_ms(cx, 0))
        q.due_ms = jobs_after_ms(cx, 0);
    job_queue_close(&q);
}

const struct op_row queue_worker_ops[] = {
    {OP_QUEUE_TAKE, queue_op_take, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_TAKEANY, queue_op_take_any, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_COMPLETE, queue_op_complete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_FAIL, queue_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_RELEASE, queue_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_PROGRESS, queue_op_progress, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
