/* queue_copy.c - jobs are exported in their order of arrival, and get new sequence numbers when they are imported.
 * Sessions are not copied, so the attempt of an active job ends. The attempt counts, because it may have run. */
#include "store/jobs/queue_copy.h"
#include "store/jobs/workflow_copy.h"
#include "store/queues/empty_batches.h"
#include "store/queues/job_batches.h"
#include "store/queues/job_groups.h"
#include "store/queues/job_ids.h"
#include "store/queues/queue_ops.h"
#include "store/queues/queue_rate.h"
#include "store/records/job_holds.h"
#include "store/records/job_pauses.h"
#include "store/workflows/workflow_events.h"
#include "store/workflows/workflow_job.h"
#include <stdlib.h>

#define STAGED_PER_GROUP 1 /* The limit under which the ready list of a stage is built. */

/* The numbers from QUEUE_SEQUENCE on. The earlier ones follow from the jobs. */
static const enum item_field head_fields[QUEUE_SETTINGS_END] = {
    [QUEUE_SEQUENCE] = FIELD_TOTAL_PUT,
    [QUEUE_TOTAL_DONE] = FIELD_TOTAL_DONE,
    [QUEUE_TOTAL_FAILED] = FIELD_TOTAL_FAILED,
    [QUEUE_TOTAL_DEAD] = FIELD_TOTAL_DEAD,
    [QUEUE_PAUSED] = FIELD_PAUSED,
    [QUEUE_ATTEMPTS] = FIELD_ATTEMPTS,
    [QUEUE_BACKOFF_MS] = FIELD_BACKOFF,
    [QUEUE_MAX_BACKOFF_MS] = FIELD_MAX_BACKOFF,
    [QUEUE_TIMEOUT_MS] = FIELD_TIMEOUT,
    [QUEUE_PER_GROUP] = FIELD_PER_GROUP,
    [QUEUE_CONCURRENCY] = FIELD_CONCURRENCY,
    [QUEUE_MAX_JOBS] = FIELD_MAX_JOBS,
    [QUEUE_KEEP_MS] = FIELD_KEEP,
    [QUEUE_KEEP_COUNT] = FIELD_KEEP_COUNT,
    [QUEUE_KEEP_DEAD_MS] = FIELD_KEEP_DEAD,
    [QUEUE_KEEP_DEAD_COUNT] = FIELD_KEEP_DEAD_COUNT,
    [QUEUE_RATE] = FIELD_RATE,
    [QUEUE_RATE_PERIOD_MS] = FIELD_RATE_PERIOD,
    [QUEUE_FAIR] = FIELD_FAIR,
    [QUEUE_ORDERED] = FIELD_ORDERED,
    [QUEUE_JITTER_PERCENT] = FIELD_JITTER,
    [QUEUE_START_TIMEOUT_MS] = FIELD_START_TIMEOUT,
};

static const enum item_field text_fields[] = {[JOB_PAYLOAD] = FIELD_PAYLOAD,
                                              [JOB_RESULT] = FIELD_RESULT,
                                              [JOB_ERROR] = FIELD_ERROR,
                                              [JOB_PROGRESS] = FIELD_PROGRESS};

/* ---- Export ---- */

/* An import wakes a delayed job whose run is not blocked, in case a signal has arrived meanwhile. That would be wrong
 * for a delay that has another cause, such as the DELAY of WORKFLOW CREATE or a backoff. */
static void export_run_of(struct job_export *e, struct job_queue *q, const struct job *job, struct bytes run)
{
    struct job_key name = {0};
    struct job imported = *job;
    job_key_add(&name, run);
    job_export_text(e, FIELD_RUN, run);
    workflow_job_catch_up(q, &imported, job_key_bytes(&name));
    job_export_nonzero(e, FIELD_KEEPS_DELAY, imported.at_ms != job->at_ms);
}

static void export_level_5(struct job_export *e, struct job_queue *q, const struct job *job)
{
    struct bytes text;
    struct run_event put;
    if (job->state != JOB_DONE && job_queue_text(q, job, JOB_AUTHOR, &text) && run_event_next(&text, &put))
        run_event_export(e, &put);
    if (job->start_timeout_ms != 0)
        job_export_number(e, FIELD_START_TIMEOUT, job->start_timeout_ms < 0 ? 0 : job->start_timeout_ms);
    job_export_nonzero(e, FIELD_START_LIMIT, job->start_limit_ms);
    job_export_nonzero(e, FIELD_ORDERED, (job->flags & JOB_IS_ORDERED) != 0);
    job_export_nonzero(e, FIELD_ALONE, (job->flags & JOB_IS_ORDERED) && (job->flags & JOB_IS_ALONE));
}

static void export_active(struct job_export *e, struct job_queue *q, const struct job *job)
{
    struct job_name worker;
    struct bytes error;
    job_export_text(e, FIELD_ERROR, bytes_of_text(JOB_RESTORED_REASON));
    job_export_number(e, FIELD_ACTIVE, true);
    job_export_nonempty(e, FIELD_WORKER, job_holds_worker(e->cx, job->session, &worker));
    if (job_queue_text(q, job, JOB_ERROR, &error))
        job_export_text(e, FIELD_ACTIVE_ERROR, error);
}

static bool export_job(struct job_export *e, struct job_queue *q, const struct job *job)
{
    bool is_active = job->state == JOB_ACTIVE;
    bool is_lost = is_active && job->attempt >= queue_attempts_of(q, job);
    int64_t age_ms = (int64_t)e->cx->clock_ms - job->at_ms;
    struct bytes text;
    job_export_begin(e, ITEM_JOB, q->name);
    job_export_text(e, FIELD_ID, job_name_bytes(&job->id));
    job_export_number(e, FIELD_STATE, is_lost ? JOB_DEAD : is_active ? JOB_WAITING : job->state);
    job_export_nonzero(e, FIELD_TYPE, job->payload_type);
    job_export_nonzero(e, FIELD_RESULT_TYPE, job->result_type);
    job_export_nonzero(e, FIELD_PRIORITY, job->priority);
    job_export_nonempty(e, FIELD_GROUP, job_name_bytes(&job->group));
    job_export_nonempty(e, FIELD_BATCH, job_name_bytes(&job->batch));
    job_export_nonzero(e, FIELD_ATTEMPT, job->attempt);
    job_export_nonzero(e, FIELD_ATTEMPTS, job->attempts);
    if (job->timeout_ms >= 0)
        job_export_number(e, FIELD_TIMEOUT, job->timeout_ms);
    if (job->state == JOB_DELAYED)
        job_export_time_left(e, FIELD_DUE_IN, job->at_ms);
    else if (!is_active && age_ms > 0)
        job_export_number(e, FIELD_AGE, age_ms < JOB_MS_MAX ? age_ms : JOB_MS_MAX);
    job_export_nonzero(e, FIELD_CREATED_AT, job->created_ms);
    job_export_nonzero(e, FIELD_STARTED_AT, job->started_ms);
    job_export_nonzero(e, FIELD_FINISHED_AT, is_lost ? jobs_time_ms(e->cx) : job->finished_ms);
    job_export_nonempty(e, FIELD_UNIQUE, job_name_bytes(&job->unique));
    bool would_hold = is_active && e->cx->level >= LEVEL_FIFTH &&
                      job_groups_will_hold(q, job, JOB_ACTIVE, is_lost ? JOB_DEAD : JOB_WAITING);
    job_export_nonzero(e, FIELD_HOLDS_GROUP, (job->flags & JOB_HOLDS_GROUP) || would_hold);
    export_level_5(e, q, job);
    job_export_nonzero(e, FIELD_RETRIED_AT, job->retried_ms);
    job_export_nonzero(e, FIELD_DEFINED, (job->flags & JOB_IS_RUN) != 0);
    if ((job->flags & JOB_HAS_RUN) && job_queue_text(q, job, JOB_RUN, &text))
        export_run_of(e, q, job, text);
    if ((job->flags & JOB_IS_ITEM) && job_queue_text(q, job, JOB_PARENT, &text))
        workflow_export_parent(e, text);
    for (enum job_text which = JOB_PAYLOAD; which <= JOB_PROGRESS; which++)
        if (job_queue_text(q, job, which, &text))
            job_export_text(e, text_fields[which], text);
    if (is_active)
        export_active(e, q, job);
    if (!job_export_end(e))
        return false;
    return !(job->flags & JOB_HAS_HISTORY) || !job_queue_text(q, job, JOB_HISTORY, &text) ||
           attempt_history_export(e, ITEM_JOB_ATTEMPT, q->name, job_name_bytes(&job->id), text);
}

/* A batch needs an item only if it counts jobs that were removed. That item follows the batch's first job. */
static bool export_batch_of(struct job_export *e, struct job_queue *q, const struct job *job)
{
    struct bytes name = job_name_bytes(&job->batch);
    struct job_cursor at = {0};
    struct job_batch b;
    struct job member;
    if (name.len == 0 || !job_queue_batch(q, name, &b) || b.kept == b.total ||
        !job_queue_seek_batch(q, name, at, &member) || member.sequence != job->sequence)
        return true;
    for (; job_queue_seek_batch(q, name, at, &member); at.sequence = member.sequence + 1) {
        b.done -= member.state == JOB_DONE;
        b.dead -= member.state == JOB_DEAD;
        b.canceled -= member.state == JOB_CANCELED;
    }
    job_export_begin(e, ITEM_BATCH, q->name);
    job_export_text(e, FIELD_BATCH, name);
    job_export_number(e, FIELD_TOTAL_DONE, (int64_t)b.done);
    job_export_number(e, FIELD_TOTAL_DEAD, (int64_t)b.dead);
    job_export_number(e, FIELD_TOTAL_CANCELED, (int64_t)b.canceled);
    return job_export_end(e);
}

static bool export_empty_batches(struct job_export *e, struct job_queue *q)
{
    struct job_name batch;
    int64_t due_ms;
    bool ok = true;
    for (uint64_t i = 0; ok && empty_batches_at(q, i, &batch, &due_ms); i++) {
        job_export_begin(e, ITEM_BATCH, q->name);
        job_export_text(e, FIELD_BATCH, job_name_bytes(&batch));
        job_export_time_left(e, FIELD_KEEP, due_ms);
        ok = job_export_end(e);
    }
    return ok;
}

struct place {
    struct job_cursor at;
    enum job_state state;
};

static int compare_arrival(const void *a, const void *b)
{
    uint64_t x = ((const struct place *)a)->at.sequence, y = ((const struct place *)b)->at.sequence;
    return (x > y) - (x < y);
}

/* No tree has the order of arrival. Returns the number of places, at most `max`. */
static size_t sort_jobs(struct job_queue *q, struct place *places, size_t max)
{
    struct job job;
    size_t n = 0;
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++) {
        for (struct job_cursor at = {0}; n < max && job_queue_seek(q, state, at, &job); at.sequence++) {
            at = (struct job_cursor){job.at_ms, job.sequence};
            places[n++] = (struct place){at, state};
        }
    }
    qsort(places, n, sizeof *places, compare_arrival);
    return n;
}

/* Changes the totals in memory only. */
static void count_lost_attempts(struct job_queue *q)
{
    struct job job;
    for (struct job_cursor at = {0}; job_queue_seek(q, JOB_ACTIVE, at, &job);) {
        q->fields[QUEUE_TOTAL_FAILED]++;
        q->fields[QUEUE_TOTAL_DEAD] += job.attempt >= queue_attempts_of(q, &job);
        at = (struct job_cursor){job.at_ms, job.sequence + 1};
    }
}

bool queue_export(struct job_export *e, struct bytes name)
{
    struct job_queue q;
    struct job job;
    size_t n = 0;
    job_queue_open(e->cx, name, &q);
    count_lost_attempts(&q);
    job_export_begin(e, ITEM_QUEUE, name);
    for (enum queue_field i = QUEUE_SEQUENCE; i < QUEUE_SETTINGS_END; i++)
        if (i < QUEUE_FIELDS_AT_LEVEL_3 || q.fields[i] != 0)
            job_export_number(e, head_fields[i], q.fields[i]);
    job_export_pause(e, q.fields[QUEUE_PAUSED]);
    job_export_nonzero(e, FIELD_DEFINED, q.fields[QUEUE_DEFINED]);
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++)
        n += (size_t)q.fields[state];
    struct place *places = op_allocate(e->cx, (n + 1) * sizeof *places);
    bool ok = places != NULL && job_export_end(e);
    n = ok ? sort_jobs(&q, places, n) : 0;
    for (size_t i = 0; ok && i < n; i++)
        ok = job_queue_seek(&q, places[i].state, places[i].at, &job) && export_job(e, &q, &job) &&
             export_batch_of(e, &q, &job);
    free(places);
    return ok && export_empty_batches(e, &q);
}

/* ---- Import ---- */

/* Gives the staged jobs to a queue that has none. */
static void take_stage(struct job_queue *q, const struct job_stage *stage)
{
    memcpy(q->fields, stage->numbers, (QUEUE_SEQUENCE + 1) * sizeof *q->fields);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_open(q->cx, stage->refs[i], &q->trees[i]);
}

/* The replicated clock has no times before 0, so an age is at most that of the clock. */
void queue_import_describe_job(struct op_context *cx, const struct job_item *item, struct job *ret)
{
    const int64_t *n = item->number;
    int64_t since_ms = jobs_after_ms(cx, 0) - n[FIELD_AGE];
    bool is_active = n[FIELD_STATE] == JOB_ACTIVE;
    *ret = (struct job){.state = is_active ? JOB_WAITING : (enum job_state)n[FIELD_STATE],
                        .payload_type = (enum value_type)n[FIELD_TYPE],
                        .result_type = (enum value_type)n[FIELD_RESULT_TYPE],
                        .priority = (int32_t)n[FIELD_PRIORITY],
                        .attempt = (uint32_t)n[FIELD_ATTEMPT],
                        .attempts = (uint32_t)n[FIELD_ATTEMPTS],
                        .timeout_ms = item->has[FIELD_TIMEOUT] ? n[FIELD_TIMEOUT] : -1,
                        .at_ms = since_ms > 0 ? since_ms : 0,
                        .created_ms = n[FIELD_CREATED_AT],
                        .started_ms = n[FIELD_STARTED_AT],
                        .finished_ms = n[FIELD_FINISHED_AT],
                        .flags = n[FIELD_HOLDS_GROUP] ? JOB_HOLDS_GROUP : 0,
                        .retried_ms = n[FIELD_RETRIED_AT],
                        .start_limit_ms = n[FIELD_START_LIMIT]};
    if (item->has[FIELD_START_TIMEOUT])
        ret->start_timeout_ms = n[FIELD_START_TIMEOUT] == 0 ? -1 : n[FIELD_START_TIMEOUT];
    ret->flags |= (n[FIELD_ORDERED] ? JOB_IS_ORDERED : 0) | (n[FIELD_ALONE] ? JOB_IS_ALONE : 0);
    if (item->has[FIELD_RUN])
        ret->flags |= JOB_HAS_RUN | (n[FIELD_DEFINED] ? JOB_IS_RUN : 0);
    if (item->has[FIELD_PARENT])
        ret->flags |= JOB_IS_ITEM;
    if (ret->state == JOB_DELAYED)
        ret->at_ms = jobs_after_ms(cx, n[FIELD_DUE_IN]);
    job_name_set(&ret->id, item->text[FIELD_ID]);
    job_name_set(&ret->group, item->text[FIELD_GROUP]);
    job_name_set(&ret->batch, item->text[FIELD_BATCH]);
    job_name_set(&ret->unique, item->text[FIELD_UNIQUE]);
    if (item->has[FIELD_UNIQUE] && bytes_equal(item->text[FIELD_UNIQUE], item->text[FIELD_GROUP]))
        ret->flags |= JOB_IS_ALONE;
}

static bool import_attempt(struct job_queue *q, const struct job_item *item)
{
    const struct past_attempt attempt = attempt_history_from_item(item);
    struct job job;
    if (!job_queue_find(q, item->text[FIELD_ID], &job)) {
        jobs_refuse(q->cx, "ERR queue '%.*s' has no job '%.*s' before its job_attempt record", SHOW(q->name),
                    SHOW(job.id));
        return false;
    }
    queue_add_to_history(q, &job, &attempt);
    job_queue_store(q, &job);
    return true;
}

static bool import_job(struct job_queue *q, const struct job_item *item)
{
    struct job job;
    if (job_queue_find(q, item->text[FIELD_ID], &job)) {
        jobs_refuse(q->cx, "ERR queue '%.*s' has two jobs with the ID '%.*s'", SHOW(q->name), SHOW(job.id));
        return false;
    }
    queue_import_describe_job(q->cx, item, &job);
    if (item->has[FIELD_RUN] && !item->number[FIELD_KEEPS_DELAY])
        workflow_job_catch_up(q, &job, item->text[FIELD_RUN]);
    job_ids_reserve(q, item->text[FIELD_ID]);
    job_queue_insert(q, &job, item->text[FIELD_PAYLOAD]);
    for (enum job_text which = JOB_RESULT; which <= JOB_PROGRESS; which++)
        if (item->has[text_fields[which]])
            job_queue_set_text(q, &job, which, item->text[text_fields[which]]);
    if (item->has[FIELD_RUN])
        job_queue_set_text(q, &job, JOB_RUN, item->text[FIELD_RUN]);
    if (item->has[FIELD_PARENT])
        job_queue_set_text(q, &job, JOB_PARENT, workflow_import_parent(item, &(struct job_key){0}));
    struct run_event put = run_event_from_item(item);
    if (item->has[FIELD_ACTION])
        job_queue_set_text(q, &job, JOB_AUTHOR, run_event_encode(&put, &(struct job_key){0}));
    return true;
}

static void import_batch(struct job_queue *q, const struct job_item *part)
{
    if (part->has[FIELD_KEEP])
        empty_batches_put(q, part->text[FIELD_BATCH], part->number[FIELD_KEEP]);
    else
        job_queue_count_removed(q, part->text[FIELD_BATCH],
                                (struct job_batch){.done = (uint64_t)part->number[FIELD_TOTAL_DONE],
                                                   .dead = (uint64_t)part->number[FIELD_TOTAL_DEAD],
                                                   .canceled = (uint64_t)part->number[FIELD_TOTAL_CANCELED]});
}

bool queue_import_part(struct op_context *cx, struct job_stage *stage, const struct job_item *part)
{
    struct job_queue q;
    job_queue_open(cx, part->text[FIELD_NAME], &q); /* For valid settings. The queue of that name is not changed. */
    q.exists = true;
    q.fields[QUEUE_PER_GROUP] = STAGED_PER_GROUP;
    take_stage(&q, stage);
    if (part->kind == ITEM_BATCH)
        import_batch(&q, part);
    else if (!(part->kind == ITEM_JOB ? import_job(&q, part) : import_attempt(&q, part)))
        return false;
    memcpy(stage->numbers, q.fields, (QUEUE_SEQUENCE + 1) * sizeof *q.fields);
    for (size_t i = 0; i < QUEUE_TREES; i++)
        job_tree_close(&q.trees[i], stage->refs[i]);
    return true;
}

bool queue_import_commit(struct op_context *cx, const struct job_stage *stage, const struct job_item *head)
{
    struct job_queue q;
    if (job_queue_open(cx, head->text[FIELD_NAME], &q)) {
        job_ids_retire(&q);
        job_queue_delete(&q);
        job_queue_open(cx, head->text[FIELD_NAME], &q);
    }
    if (!queue_demand(&q))
        return false;
    if (stage->n_parts > 0)
        take_stage(&q, stage);
    int64_t sequence = q.fields[QUEUE_SEQUENCE];
    for (enum queue_field i = QUEUE_SEQUENCE; i < QUEUE_SETTINGS_END; i++)
        if (head->has[head_fields[i]])
            q.fields[i] = head->number[head_fields[i]];
    q.fields[QUEUE_PAUSED] = job_pause_of_item(head);
    q.fields[QUEUE_DEFINED] = head->number[FIELD_DEFINED];
    queue_rate_adjust_period(&q);
    if (cx->level >= LEVEL_FOURTH && q.fields[QUEUE_PER_GROUP] != STAGED_PER_GROUP)
        job_groups_apply_limit(&q, STAGED_PER_GROUP);
    if (q.fields[QUEUE_SEQUENCE] < sequence)
        q.fields[QUEUE_SEQUENCE] = sequence;
    q.due_ms = jobs_after_ms(cx, 0); /* The timer then finds the real deadline. */
    job_queue_close(&q);
    return true;
}

/* ---- Import into a queue that stays ---- */

int64_t queue_import_setting(const struct job_item *head, enum queue_field setting)
{
    return head->has[head_fields[setting]] ? head->number[head_fields[setting]] : job_queue_default(setting);
}

/* A batch that the queue had before counts its removed jobs already. */
static void merge_batch(struct job_queue *q, const struct job_item *part)
{
    struct job_batch b;
    bool exists = job_queue_batch(q, part->text[FIELD_BATCH], &b) || empty_batches_have(q, part->text[FIELD_BATCH]);
    if (part->has[FIELD_KEEP] ? !exists : b.total == 1)
        import_batch(q, part);
}

bool queue_merge_part(struct op_context *cx, const struct job_item *part)
{
    struct job_queue q;
    bool ok = true;
    job_queue_open(cx, part->text[FIELD_NAME], &q);
    if (!queue_demand(&q))
        return false;
    if (part->kind == ITEM_JOB) {
        job_ids_pass(&q, part->text[FIELD_ID]);
        q.fields[QUEUE_DEFINED] |= part->has[FIELD_RUN] && part->number[FIELD_DEFINED];
        ok = import_job(&q, part);
    } else if (part->kind == ITEM_BATCH) {
        merge_batch(&q, part);
    } else {
        ok = import_attempt(&q, part);
    }
    job_queue_close(&q);
    return ok;
}

void queue_merge_settings(struct job_queue *q, const struct job_item *head)
{
    for (enum queue_field setting = QUEUE_ATTEMPTS; setting < QUEUE_SETTINGS_END; setting++)
        job_queue_configure(q, setting, queue_import_setting(head, setting));
    queue_rate_adjust_period(q);
    job_queue_close(q);
}
