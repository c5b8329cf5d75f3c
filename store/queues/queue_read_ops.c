/* queue_read_ops.c - the commands that describe queues, jobs and batches, or wait for them. */
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/coordination/wakeup.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_batches.h"
#include "store/queues/job_links.h"
#include "store/queues/queue_ops.h"
#include "store/queues/queue_scan.h"
#include "store/records/job_pauses.h"
#include "store/text/number.h"
#include <stdio.h>

#define PAGE_DEFAULT 100
#define PAGE_BYTES_MAX ((size_t)4 << 20) /* A page ends with the job that exceeds it. */
#define CURSOR_BYTES_MAX (2 * NUMBER_INT_BYTES_MAX + 2)

/* ---- Jobs ---- */

static void reply_stored(struct job_queue *q, const struct job *job, const char *name, enum job_text which)
{
    struct bytes text;
    jobs_reply_name(q->cx, name);
    if (job_queue_text(q, job, which, &text))
        outcome_bulk(q->cx->out, text.base, text.len);
    else
        outcome_nil(q->cx->out);
    work_add(&q->cx->work, text.len / WORK_BYTES_A_UNIT);
}

static void reply_payload(struct job_queue *q, const struct job *job)
{
    reply_stored(q, job, "payload", JOB_PAYLOAD);
    jobs_reply_text(q->cx, "type", bytes_of_text(value_type_name(job->payload_type)));
}

/* Seven pairs. */
static void reply_attempt(struct job_queue *q, const struct job *job)
{
    struct op_context *cx = q->cx;
    jobs_reply_text(cx, "id", job_name_bytes(&job->id));
    jobs_reply_int_or_nil(cx, "token", (int64_t)job->token);
    jobs_reply_int(cx, "attempt", job->attempt);
    jobs_reply_int(cx, "attempts", queue_attempts_of(q, job));
    jobs_reply_int_or_nil(cx, "timeout", queue_timeout_ms_of(q, job));
    jobs_reply_text_or_nil(cx, "group", job_name_bytes(&job->group));
    jobs_reply_text_or_nil(cx, "batch", job_name_bytes(&job->batch));
}

void queue_reply_taken(struct job_queue *q, const struct job *job, bool names_queue)
{
    bool is_run = q->cx->level >= LEVEL_FIFTH && (q->fields[QUEUE_DEFINED] || (job->flags & JOB_IS_RUN));
    outcome_map(q->cx->out, 9 + names_queue + is_run);
    reply_attempt(q, job);
    reply_payload(q, job);
    if (names_queue)
        jobs_reply_text(q->cx, "queue", q->name);
    if (is_run)
        jobs_reply_int(q->cx, "defined", 1);
}

/* The time until a delayed job can be taken, or until a waiting or active one times out. */
static void reply_time_left(struct op_context *cx, const struct job *job)
{
    int64_t limit_ms = job->state == JOB_WAITING ? job->start_limit_ms : 0;
    int64_t left_ms = job->at_ms + limit_ms - (int64_t)cx->now_ms;
    jobs_reply_name(cx, "due-in");
    if (job->state == JOB_DELAYED || limit_ms != 0 || (job->state == JOB_ACTIVE && job->at_ms != ROW_NO_EXPIRY))
        outcome_int(cx->out, left_ms > 0 ? left_ms : 0);
    else
        outcome_nil(cx->out);
}

static void reply_job(struct job_queue *q, const struct job *job, bool is_brief, bool with_history)
{
    struct op_context *cx = q->cx;
    struct bytes history;
    struct job_key run;
    struct map_link parent;
    bool has_run = job_links_run(q, job, &run) && users_caller_sees(cx, job_key_bytes(&run));
    bool has_parent = job_links_parent(q, job, &parent) && users_caller_sees(cx, job_key_bytes(&parent.run));
    outcome_map(cx->out, (is_brief ? 16 : 20) + has_run + has_parent + (job->unique.len > 0) + with_history);
    reply_attempt(q, job);
    jobs_reply_text(cx, "state", bytes_of_text(job_state_name(job->state)));
    jobs_reply_int(cx, "priority", job->priority);
    jobs_reply_name(cx, "worker");
    if (job->state == JOB_ACTIVE)
        session_put_name(cx, job->session);
    else
        outcome_nil(cx->out);
    reply_time_left(cx, job);
    jobs_reply_int_or_nil(cx, "created-at", job->created_ms);
    jobs_reply_int_or_nil(cx, "started-at", job->started_ms);
    jobs_reply_int_or_nil(cx, "finished-at", job->finished_ms);
    reply_stored(q, job, "progress", JOB_PROGRESS);
    reply_stored(q, job, "error", JOB_ERROR);
    if (job->unique.len > 0)
        jobs_reply_text(cx, "unique", job_name_bytes(&job->unique));
    if (has_run)
        jobs_reply_text(cx, "workflow", job_key_bytes(&run));
    if (has_parent)
        jobs_reply_text(cx, "parent", job_key_bytes(&parent.run));
    if (with_history) {
        job_queue_text(q, job, JOB_HISTORY, &history);
        attempt_history_reply(cx, history);
    }
    if (is_brief)
        return;
    reply_payload(q, job);
    reply_stored(q, job, "result", JOB_RESULT);
    jobs_reply_text(cx, "result-type", bytes_of_text(value_type_name(job->result_type)));
}

static void queue_op_get(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (job_queue_find(&q, a.text[ARG_ID], &job))
        reply_job(&q, &job, a.has[ARG_BRIEF], a.has[ARG_HISTORY]);
    else
        outcome_nil(cx->out);
}

/* token: 0 waits for the job to finish, and another number for that attempt to end. */
static bool wait_is_over(const struct job *job, uint64_t token)
{
    return token == 0 ? job_state_is_finished(job->state) : !queue_job_is_held(job, token);
}

static void queue_op_wait(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a) || !queue_demand_job(cx, &a, &q, &job))
        return;
    uint64_t token = (uint64_t)a.number[ARG_TOKEN];
    if (wait_is_over(&job, token))
        reply_job(&q, &job, token != 0, false);
    else
        jobs_wait(cx, (struct job_topic){TOPIC_JOB, q.name, a.text[ARG_ID], token}, a.number[ARG_WAIT]);
}

/* ---- Listing jobs ---- */

/* "0", or two numbers with a hyphen between them. */
static bool read_cursor(struct bytes text, struct job_cursor *ret)
{
    *ret = (struct job_cursor){0};
    if (text.len == 0 || bytes_equal(text, bytes_of_text("0")))
        return true;
    const uint8_t *hyphen = memchr(text.base, '-', text.len);
    size_t len = hyphen == NULL ? 0 : (size_t)(hyphen - text.base);
    int64_t sequence = 0;
    bool is_valid = len > 0 && number_read_int(text.base, len, &ret->at_ms) &&
                    number_read_int(hyphen + 1, text.len - len - 1, &sequence) && sequence >= 0;
    ret->sequence = (uint64_t)sequence;
    return is_valid;
}

static bool seek(struct job_queue *q, const struct job_args *a, struct job_cursor from, struct job *ret)
{
    if (a->has[ARG_BATCH])
        return job_queue_seek_batch(q, a->text[ARG_BATCH], from, ret);
    enum job_state state = (enum job_state)a->number[ARG_STATE];
    return a->has[ARG_REVERSE] ? job_queue_seek_back(q, state, from, ret) : job_queue_seek(q, state, from, ret);
}

/* Appends the jobs to cx->out and counts them. Returns whether there are more, from *at on. */
static bool reply_page(struct job_queue *q, const struct job_args *a, struct job_cursor *at, uint32_t *n)
{
    struct job job;
    int64_t count = a->has[ARG_COUNT] ? a->number[ARG_COUNT] : PAGE_DEFAULT;
    uint64_t work_max = a->has[ARG_MATCH] || a->has[ARG_SEARCH] ? q->cx->work.done + JOBS_PAGE_WORK : UINT64_MAX;
    while (op_step(q->cx, WORK_ROW_WALKED) && seek(q, a, *at, &job)) {
        if (*n == count || q->cx->out->len > PAGE_BYTES_MAX || q->cx->work.done > work_max)
            return true;
        if (queue_job_is_selected(q, &job, a)) {
            reply_job(q, &job, a->has[ARG_BRIEF], false);
            ++*n;
        }
        *at = (struct job_cursor){job.at_ms, job.sequence + !a->has[ARG_REVERSE]};
    }
    return false;
}

static void queue_op_jobs(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job_cursor at;
    struct outcome_buf page = {0}, *out = cx->out;
    char cursor[CURSOR_BYTES_MAX] = "0";
    uint32_t n = 0;
    if (!jobs_read_args(cx, c, &a))
        return;
    if (a.has[ARG_STATE] == a.has[ARG_BATCH]) {
        jobs_refuse(cx, "ERR syntax error: give either STATE or BATCH");
        return;
    }
    if (a.has[ARG_BATCH] && a.has[ARG_REVERSE]) {
        jobs_refuse(cx, "ERR syntax error: REVERSE cannot be combined with BATCH");
        return;
    }
    if (!read_cursor(a.text[ARG_CURSOR], &at)) {
        op_refuse(cx, REFUSAL_INVALID_CURSOR);
        return;
    }
    job_queue_open(cx, a.text[ARG_NAME], &q);
    cx->out = &page;
    if (reply_page(&q, &a, &at, &n))
        snprintf(cursor, sizeof cursor, "%lld-%llu", (long long)at.at_ms, (unsigned long long)at.sequence);
    cx->out = out;
    outcome_array(out, 2);
    outcome_bulk_text(out, cursor);
    jobs_reply_items(out, &page, n);
}

/* ---- Batches ---- */

/* QUEUE BATCH and QUEUE WAITBATCH. */
static void queue_op_batch(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job_batch b;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (!job_queue_batch(&q, a.text[ARG_BATCH], &b) && !empty_batches_have(&q, a.text[ARG_BATCH])) {
        jobs_refuse(cx, "NOTFOUND queue '%.*s' has no batch '%.*s'", SHOW(q.name), SHOW(a.text[ARG_BATCH]));
    } else if (a.has[ARG_WAIT] && job_batch_pending(&b) > 0) {
        jobs_wait(cx, (struct job_topic){TOPIC_BATCH, q.name, a.text[ARG_BATCH], 0}, a.number[ARG_WAIT]);
    } else {
        outcome_map(cx->out, 5);
        jobs_reply_int(cx, "total", (int64_t)b.total);
        jobs_reply_int(cx, "pending", (int64_t)job_batch_pending(&b));
        jobs_reply_int(cx, "done", (int64_t)b.done);
        jobs_reply_int(cx, "dead", (int64_t)b.dead);
        jobs_reply_int(cx, "canceled", (int64_t)b.canceled);
    }
}

/* ---- Queues ---- */

static int64_t oldest_waiting_ms(struct job_queue *q)
{
    struct job job;
    int64_t now_ms = (int64_t)q->cx->now_ms;
    bool has_job = job_queue_seek(q, JOB_WAITING, (struct job_cursor){0}, &job);
    return has_job && now_ms > job.at_ms ? now_ms - job.at_ms : 0;
}

static bool reply_queue(struct op_context *cx, struct bytes name, const struct job_args *unused)
{
    static const char *const names[QUEUE_SETTINGS_END] = {
        [QUEUE_SEQUENCE] = "total-put",
        [QUEUE_TOTAL_DONE] = "total-done",
        [QUEUE_TOTAL_FAILED] = "total-failed",
        [QUEUE_TOTAL_DEAD] = "total-dead",
        [QUEUE_PAUSED] = "paused",
        [QUEUE_ATTEMPTS] = "attempts",
        [QUEUE_BACKOFF_MS] = "backoff",
        [QUEUE_MAX_BACKOFF_MS] = "max-backoff",
        [QUEUE_TIMEOUT_MS] = "timeout",
        [QUEUE_PER_GROUP] = "per-group",
        [QUEUE_CONCURRENCY] = "concurrency",
        [QUEUE_MAX_JOBS] = "max-jobs",
        [QUEUE_KEEP_MS] = "keep",
        [QUEUE_KEEP_COUNT] = "keep-count",
        [QUEUE_KEEP_DEAD_MS] = "keep-dead",
        [QUEUE_KEEP_DEAD_COUNT] = "keep-dead-count",
        [QUEUE_RATE] = "rate",
        [QUEUE_RATE_PERIOD_MS] = "rate-period",
        [QUEUE_FAIR] = "fair",
        [QUEUE_ORDERED] = "ordered",
        [QUEUE_JITTER_PERCENT] = "jitter",
        [QUEUE_START_TIMEOUT_MS] = "start-timeout",
    };
    struct job_queue q;
    (void)unused;
    if (!job_queue_open(cx, name, &q))
        return false;
    enum queue_field end = cx->level >= LEVEL_FIFTH    ? QUEUE_SETTINGS_END
                           : cx->level >= LEVEL_FOURTH ? QUEUE_START_TIMEOUT_MS
                                                       : QUEUE_FIELDS_AT_LEVEL_3;
    const struct user_name user = job_names_user(cx, JOB_KIND_QUEUE, name);
    enum job_pause pause = q.fields[QUEUE_PAUSED];
    outcome_map(cx->out, 2 + JOB_STATES + end - QUEUE_SEQUENCE + (user.len > 0) + (pause == PAUSE_BY_RECOVERY));
    jobs_reply_text(cx, "name", name);
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++)
        jobs_reply_int(cx, job_state_name(state), q.fields[state]);
    jobs_reply_int(cx, "oldest", oldest_waiting_ms(&q));
    for (enum queue_field field = QUEUE_SEQUENCE; field < end; field++)
        jobs_reply_int(cx, names[field], field == QUEUE_PAUSED ? pause != PAUSE_NONE : q.fields[field]);
    job_pause_reply_cause(cx, pause);
    if (user.len > 0)
        jobs_reply_text(cx, "user", user_name_bytes(&user));
    return true;
}

static void queue_op_info(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (jobs_read_args(cx, c, &a) && !reply_queue(cx, a.text[ARG_NAME], &a))
        outcome_nil(cx->out);
}

static void queue_op_list(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (jobs_read_args(cx, c, &a))
        job_names_reply(cx, JOB_KIND_QUEUE, &a, reply_queue);
}

/* ---- Waiters ---- */

uint64_t queue_supply(struct op_context *cx, struct job_topic topic)
{
    struct job_queue q;
    struct job job;
    struct job_batch batch;
    job_queue_open(cx, topic.name, &q);
    if (topic.kind == TOPIC_JOB)
        return !job_queue_find(&q, topic.detail, &job) || wait_is_over(&job, topic.number) ? WAKEUP_EVERYBODY : 0;
    if (topic.kind == TOPIC_BATCH)
        return !job_queue_batch(&q, topic.detail, &batch) || job_batch_pending(&batch) == 0 ? WAKEUP_EVERYBODY : 0;
    if (topic.kind == TOPIC_TAKE_OR_EMPTY && job_queue_unfinished(&q) == 0)
        return WAKEUP_EVERYBODY;
    return job_queue_available(&q);
}

const struct op_row queue_read_ops[] = {
    {OP_QUEUE_WAIT, queue_op_wait, JOB_ARGS, TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_QUEUE_WAITBATCH, queue_op_batch, JOB_ARGS, TRAIT_FREES_SPACE},
    {OP_QUEUE_GET, queue_op_get, JOB_ARGS, TRAIT_READS},
    {OP_QUEUE_BATCH, queue_op_batch, JOB_ARGS, TRAIT_READS},
    {OP_QUEUE_JOBS, queue_op_jobs, JOB_ARGS, TRAIT_READS},
    {OP_QUEUE_INFO, queue_op_info, JOB_ARGS, TRAIT_READS},
    {OP_QUEUE_LIST, queue_op_list, JOB_ARGS, TRAIT_READS},
    {0},
};
