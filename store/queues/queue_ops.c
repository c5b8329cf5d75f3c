/* queue_ops.c - the commands that put jobs and manage a queue. Each checks everything before its first change. */
#include "store/queues/queue_ops.h"
#include "store/coordination/lock_recovery.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_author.h"
#include "store/queues/job_groups.h"
#include "store/queues/job_owner.h"
#include "store/queues/queue_rate.h"
#include "store/records/job_pauses.h"

#define BUSY_GROUPS_MAX (2 * QUEUE_ACTIVE_MAX) /* That a change of PERGROUP visits. */

bool queue_demand(struct job_queue *q)
{
    if (job_queue_create(q))
        return true;
    jobs_refuse(q->cx, "REFUSED cannot create queue '%.*s': the cluster has too many queues (limit: %u)%s",
                SHOW(q->name), job_queues_max(q->cx),
                job_names_reason(q->cx, JOB_KIND_QUEUE, job_queues_max(q->cx)).text);
    return false;
}

bool queue_demand_room(struct job_queue *q, uint32_t n)
{
    if (job_queue_unfinished(q) + n <= q->fields[QUEUE_MAX_JOBS])
        return queue_demand(q);
    jobs_refuse(q->cx,
                "QUEUEFULL queue '%.*s' has %lld unfinished jobs and no room for %u more (limit: %lld); add workers or "
                "raise MAXJOBS",
                SHOW(q->name), (long long)job_queue_unfinished(q), n, (long long)q->fields[QUEUE_MAX_JOBS]);
    return false;
}

bool queue_demand_job(struct op_context *cx, const struct job_args *a, struct job_queue *ret_queue, struct job *ret)
{
    job_queue_open(cx, a->text[ARG_NAME], ret_queue);
    if (job_queue_find(ret_queue, a->text[ARG_ID], ret))
        return true;
    jobs_refuse(cx, "NOTFOUND queue '%.*s' has no job '%.*s'", SHOW(a->text[ARG_NAME]), SHOW(a->text[ARG_ID]));
    return false;
}

/* ---- Putting ---- */

void queue_describe_job(struct op_context *cx, const struct job_args *a, struct job *ret)
{
    *ret = (struct job){.state = a->number[ARG_DELAY] > 0 ? JOB_DELAYED : JOB_WAITING,
                        .payload_type = (enum value_type)a->number[ARG_TYPE],
                        .priority = (int32_t)a->number[ARG_PRIORITY],
                        .attempts = (uint32_t)a->number[ARG_ATTEMPTS],
                        .timeout_ms = a->has[ARG_TIMEOUT] ? a->number[ARG_TIMEOUT] : -1,
                        .at_ms = jobs_after_ms(cx, a->number[ARG_DELAY]),
                        .created_ms = jobs_time_ms(cx)};
    if (a->has[ARG_STARTTIMEOUT])
        ret->start_timeout_ms = a->number[ARG_STARTTIMEOUT] == 0 ? -1 : a->number[ARG_STARTTIMEOUT];
    job_name_set(&ret->id, a->text[ARG_ID]);
    job_name_set(&ret->group, a->text[a->has[ARG_GROUP] ? ARG_GROUP : ARG_UNIQUE]);
    job_name_set(&ret->unique, a->text[ARG_UNIQUE]);
    ret->flags =
        ret->unique.len > 0 && bytes_equal(job_name_bytes(&ret->group), a->text[ARG_UNIQUE]) ? JOB_IS_ALONE : 0;
    job_name_set(&ret->batch, a->text[ARG_BATCH]);
}

static void reply_put(struct op_context *cx, const struct job *job, bool is_new)
{
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, job->id.base, job->id.len);
    outcome_int(cx->out, is_new);
}

/* MAXDELAY counts from the first put, or from the latest attempt of a job that has returned. */
static int64_t replacement_delay_ms(struct op_context *cx, const struct job *job, const struct job_args *a)
{
    if (!a->has[ARG_MAXDELAY])
        return a->number[ARG_DELAY];
    int64_t since_ms = job->started_ms > job->created_ms ? job->started_ms : job->created_ms;
    int64_t left_ms = since_ms + a->number[ARG_MAXDELAY] - jobs_time_ms(cx);
    return left_ms < 0 ? 0 : left_ms < a->number[ARG_DELAY] ? left_ms : a->number[ARG_DELAY];
}

/* The job keeps its ID, its place and its options. Its delay and its attempts begin again. */
static void replace_payload(struct job_queue *q, struct job *job, const struct job_args *a)
{
    job->payload_type = (enum value_type)a->number[ARG_TYPE];
    job->attempt = 0;
    int64_t delay_ms = replacement_delay_ms(q->cx, job, a);
    if (job->state == JOB_WAITING && delay_ms == 0)
        job_queue_store(q, job);
    else
        job_queue_requeue(q, job, delay_ms);
    job_queue_set_text(q, job, JOB_PAYLOAD, a->text[ARG_PAYLOAD]);
    job_author_note(q, job, VIA_QUEUE, true);
    job_queue_close(q);
}

/* Putting a job into a workflow's queue starts a run, so it is refused like WORKFLOW CREATE. */
static void reply_repeated_id(struct job_queue *q, const struct job *job)
{
    if (q->cx->level >= LEVEL_SEVENTH && (job->flags & JOB_IS_RUN) && job_owner(q)->work_of(q, job).is_final)
        jobs_refuse(
            q->cx,
            "REFUSED the run of job '%.*s' of queue '%.*s' has failed or was canceled, which is final; use a new ID",
            SHOW(job->id), SHOW(q->name));
    else
        reply_put(q->cx, job, false);
}

static void queue_op_put(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a))
        return;
    if (a.has[ARG_MAXDELAY] && a.number[ARG_DELAY] > a.number[ARG_MAXDELAY])
        a.number[ARG_DELAY] = a.number[ARG_MAXDELAY];
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (a.has[ARG_ID] && bytes_begin(a.text[ARG_ID], JOB_AUTO_ID_PREFIX)) {
        jobs_refuse(cx,
                    "ERR the job ID '%.*s' begins with '" JOB_AUTO_ID_PREFIX "', which is reserved for generated IDs; "
                    "add a prefix, such as the name of a queue",
                    SHOW(a.text[ARG_ID]));
    } else if (a.has[ARG_REPLACE] && !a.has[ARG_UNIQUE]) {
        jobs_refuse(cx, "ERR syntax error: REPLACE needs UNIQUE");
    } else if (a.has[ARG_MAXDELAY] && !a.has[ARG_REPLACE]) {
        jobs_refuse(cx, "ERR syntax error: MAXDELAY needs UNIQUE and REPLACE");
    } else if (a.has[ARG_UNIQUE] && (a.has[ARG_ID] || a.has[ARG_BATCH])) {
        jobs_refuse(cx, "ERR syntax error: UNIQUE cannot be combined with ID or BATCH");
    } else if (a.has[ARG_UNIQUE] && job_queue_find_unique(&q, a.text[ARG_UNIQUE], &job) && job.state != JOB_DEAD) {
        if (a.has[ARG_REPLACE])
            replace_payload(&q, &job, &a);
        reply_put(cx, &job, false);
    } else if (a.has[ARG_ID] && job_queue_find(&q, a.text[ARG_ID], &job)) {
        reply_repeated_id(&q, &job);
    } else if (queue_demand_room(&q, 1)) {
        queue_describe_job(cx, &a, &job);
        job_queue_add(&q, &job, a.text[ARG_PAYLOAD]);
        job_author_note(&q, &job, VIA_QUEUE, true);
        job_queue_close(&q);
        reply_put(cx, &job, true);
    }
}

/* A later wait finds the batch, as it would if the list had had jobs. */
static void put_empty_batch(struct job_queue *q, struct bytes batch)
{
    if (empty_batches_count(q) >= (uint64_t)q->fields[QUEUE_MAX_JOBS] && !empty_batches_have(q, batch)) {
        jobs_refuse(q->cx,
                    "QUEUEFULL queue '%.*s' has too many empty batches (limit: %lld); raise MAXJOBS or lower KEEP",
                    SHOW(q->name), (long long)q->fields[QUEUE_MAX_JOBS]);
    } else if (queue_demand(q)) {
        empty_batches_put(q, batch, q->fields[QUEUE_KEEP_MS]);
        job_queue_close(q);
        outcome_array(q->cx->out, 0);
    }
}

static void queue_op_put_many(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a))
        return;
    if (!a.has[ARG_JOBS]) {
        jobs_refuse(cx, "ERR syntax error: JOBS is missing");
        return;
    }
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (a.n_rest == 0) {
        put_empty_batch(&q, a.text[ARG_BATCH]);
        return;
    }
    if (!queue_demand_room(&q, a.n_rest / 2))
        return;
    queue_describe_job(cx, &a, &job);
    outcome_array(cx->out, a.n_rest / 2);
    for (uint32_t i = 0; i < a.n_rest; i += 2) {
        job.id.len = 0;
        job.payload_type = (enum value_type)value_type_from_name(a.rest[i].base, a.rest[i].len);
        job_queue_add(&q, &job, a.rest[i + 1]);
        job_author_note(&q, &job, VIA_QUEUE, true);
        outcome_bulk(cx->out, job.id.base, job.id.len);
    }
    job_queue_close(&q);
}

/* ---- Managing jobs ---- */

const char *queue_admit_revival(struct job_queue *q, const struct job *job)
{
    struct job other;
    if (job->unique.len > 0 && job->state != JOB_DEAD && job_queue_find_unique(q, job_name_bytes(&job->unique), &other))
        return "another job with the same unique key is waiting, delayed or dead";
    return job_owner(q)->admit_revival(q, job);
}

static void queue_op_remove(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    if (!jobs_read_args(cx, c, &a) || !queue_demand_job(cx, &a, &q, &job))
        return;
    if (!job_state_is_finished(job.state)) {
        jobs_refuse(cx, "REFUSED job '%.*s' of queue '%.*s' is %s; cancel it before removing it", SHOW(job.id),
                    SHOW(q.name), job_state_name(job.state));
        return;
    }
    if (job_owner_needs(&q, &job)) {
        jobs_refuse(cx, "REFUSED job '%.*s' of queue '%.*s' is the run of a defined workflow; use WORKFLOW DELETE",
                    SHOW(job.id), SHOW(q.name));
        return;
    }
    job_queue_remove(&q, &job);
    job_queue_close(&q);
    outcome_ok(cx->out);
}

/* ---- Managing queues ---- */

static void queue_op_pause(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    int64_t before = q.fields[QUEUE_PAUSED];
    if (before == PAUSE_BY_COMMAND) {
        outcome_int(cx->out, 0);
    } else if (queue_demand(&q)) {
        q.fields[QUEUE_PAUSED] = PAUSE_BY_COMMAND;
        job_queue_close(&q);
        outcome_int(cx->out, before == PAUSE_NONE);
    }
}

static void queue_op_resume(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (!job_pause_is_ended_by(q.fields[QUEUE_PAUSED], &a)) {
        outcome_int(cx->out, 0);
    } else if (lock_recovery_demand_over(cx)) {
        q.fields[QUEUE_PAUSED] = PAUSE_NONE;
        job_queue_close(&q);
        outcome_int(cx->out, 1);
    }
}

/* False: the error has been replied. */
static bool demand_valid_settings(struct job_queue *q, const struct job_args *a)
{
    if (a->has[ARG_PER] && !a->has[ARG_RATE]) {
        jobs_refuse(q->cx, "ERR syntax error: PER needs RATE");
        return false;
    }
    if (q->cx->level < LEVEL_FOURTH || !a->has[ARG_PERGROUP] || a->number[ARG_PERGROUP] == q->fields[QUEUE_PER_GROUP] ||
        job_groups_count_busy(q) <= BUSY_GROUPS_MAX)
        return true;
    jobs_refuse(
        q->cx,
        "REFUSED cannot change PERGROUP of queue '%.*s': too many groups have a job that has begun (limit: %d); "
        "try again when fewer jobs are delayed",
        SHOW(q->name), BUSY_GROUPS_MAX);
    return false;
}

static void queue_op_config(struct op_context *cx, const struct command *c)
{
    static const enum job_arg options[QUEUE_SETTINGS_END] = {
        [QUEUE_ATTEMPTS] = ARG_ATTEMPTS,
        [QUEUE_BACKOFF_MS] = ARG_BACKOFF,
        [QUEUE_MAX_BACKOFF_MS] = ARG_MAXBACKOFF,
        [QUEUE_TIMEOUT_MS] = ARG_TIMEOUT,
        [QUEUE_PER_GROUP] = ARG_PERGROUP,
        [QUEUE_CONCURRENCY] = ARG_CONCURRENCY,
        [QUEUE_MAX_JOBS] = ARG_MAXJOBS,
        [QUEUE_KEEP_MS] = ARG_KEEP,
        [QUEUE_KEEP_COUNT] = ARG_KEEPCOUNT,
        [QUEUE_KEEP_DEAD_MS] = ARG_KEEPDEAD,
        [QUEUE_KEEP_DEAD_COUNT] = ARG_KEEPDEADCOUNT,
        [QUEUE_RATE] = ARG_RATE,
        [QUEUE_RATE_PERIOD_MS] = ARG_PER,
        [QUEUE_FAIR] = ARG_FAIR,
        [QUEUE_ORDERED] = ARG_ORDERED,
        [QUEUE_JITTER_PERCENT] = ARG_JITTER,
        [QUEUE_START_TIMEOUT_MS] = ARG_STARTTIMEOUT,
    };
    struct job_args a;
    struct job_queue q;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    if (!demand_valid_settings(&q, &a) || !queue_demand(&q))
        return;
    for (enum queue_field setting = QUEUE_ATTEMPTS; setting < QUEUE_SETTINGS_END; setting++)
        if (a.has[options[setting]])
            job_queue_configure(&q, setting, a.number[options[setting]]);
    queue_rate_adjust_period(&q);
    job_queue_close(&q);
    outcome_ok(cx->out);
}

const struct op_row queue_ops[] = {
    {OP_QUEUE_PUT, queue_op_put, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_QUEUE_PUTMANY, queue_op_put_many, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_HEAVY},
    {OP_QUEUE_REMOVE, queue_op_remove, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_PAUSE, queue_op_pause, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_RESUME, queue_op_resume, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_QUEUE_CONFIG, queue_op_config, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE | TRAIT_HEAVY},
    {0},
};
