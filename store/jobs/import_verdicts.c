/* import_verdicts.c - a record may differ from the cluster because it is old, or because somebody has edited it. Only
 * an edit is reported. It shows in a field that never changes, or in an outcome that has the same time as the cluster's. */
#include "store/jobs/import_verdicts.h"
#include "store/jobs/queue_copy.h"
#include "store/queues/empty_batches.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_map.h"
#include <sys/param.h>

bool import_queue_is_blank(struct job_queue *q)
{
    return q->fields[QUEUE_SEQUENCE] == 0 && empty_batches_count(q) == 0;
}

/* ---- What the cluster may have forgotten ---- */

static bool has_deleted_jobs(const struct job_queue *q)
{
    int64_t n_held = 0;
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++)
        n_held += q->fields[state];
    return q->fields[QUEUE_SEQUENCE] > n_held;
}

static bool is_older_than(struct op_context *cx, int64_t unix_ms, int64_t keep_ms)
{
    return jobs_time_ms(cx) - unix_ms >= MAX(keep_ms, JOB_KEPT_MS_MIN);
}

/* A job without created_at was written by hand, so no cluster has had it. */
static bool may_have_forgotten_job(struct job_queue *q, const struct job_item *job)
{
    const int64_t *n = q->fields;
    if (!job->has[FIELD_CREATED_AT] || !has_deleted_jobs(q))
        return false;
    bool is_at_limit =
        MAX(n[JOB_DONE], n[JOB_CANCELED]) >= n[QUEUE_KEEP_COUNT] || n[JOB_DEAD] >= n[QUEUE_KEEP_DEAD_COUNT];
    return n[QUEUE_TOTAL_DONE] > n[JOB_DONE] || is_at_limit ||
           is_older_than(q->cx, job->number[FIELD_CREATED_AT], MIN(n[QUEUE_KEEP_MS], n[QUEUE_KEEP_DEAD_MS]));
}

/* Only its queue can show that the cluster has had a run. A run without a queue never starts by itself. */
static bool may_have_forgotten_run(struct op_context *cx, const struct job_item *head)
{
    struct job_queue q;
    int64_t keep_ms = head->has[FIELD_KEEP] ? head->number[FIELD_KEEP] : WORKFLOW_KEEP_MS_DEFAULT;
    return head->has[FIELD_QUEUE] && head->has[FIELD_CHANGED_AT] &&
           is_older_than(cx, head->number[FIELD_CHANGED_AT], keep_ms) &&
           job_queue_open(cx, head->text[FIELD_QUEUE], &q) && has_deleted_jobs(&q);
}

/* The state of the cluster's map item that the job or child run belongs to, or MAP_ITEM_STATES if there is none. */
static enum map_item_state state_in_parent(struct op_context *cx, const struct job_item *child)
{
    struct workflow parent;
    struct workflow_map map;
    struct map_item item;
    bool is_found = child->has[FIELD_PARENT] && workflow_open(cx, child->text[FIELD_PARENT], &parent) &&
                    workflow_map_load(&parent, (uint32_t)child->number[FIELD_PARENT_POSITION], &map) &&
                    workflow_map_item(&parent, &map, (uint32_t)child->number[FIELD_PARENT_INDEX], &item) &&
                    bytes_equal(job_name_bytes(&item.job_id), child->text[FIELD_ID]);
    return is_found ? item.state : MAP_ITEM_STATES;
}

/* ---- Jobs ---- */

static bool text_differs(bool exists, const struct bytes *own, const struct job_item *item, enum item_field field)
{
    return !bytes_equal(exists ? *own : bytes_of_text(""), item->text[field]);
}

/* Two clusters generate the same IDs for different jobs. */
static bool job_differs(struct job_queue *q, const struct job *own, const struct job *copy, const struct job_item *item)
{
    struct bytes payload;
    if ((own->flags & JOB_IS_RUN) && !(copy->flags & JOB_IS_RUN))
        return false; /* Becoming a run has changed the job. */
    bool is_other = bytes_begin(item->text[FIELD_ID], JOB_AUTO_ID_PREFIX) && item->has[FIELD_CREATED_AT] &&
                    own->created_ms != copy->created_ms;
    bool is_reopened = job_state_is_finished(own->state) && own->finished_ms != 0 &&
                       own->finished_ms == copy->finished_ms && own->state != copy->state;
    bool is_closed = job_state_is_finished(copy->state) && !job_state_is_finished(own->state) && own->retried_ms == 0;
    bool has_other_options = own->priority != copy->priority || own->timeout_ms != copy->timeout_ms ||
                             own->attempts != copy->attempts ||
                             !bytes_equal(job_name_bytes(&own->group), job_name_bytes(&copy->group)) ||
                             !bytes_equal(job_name_bytes(&own->batch), job_name_bytes(&copy->batch));
    return is_other || is_reopened || is_closed || has_other_options || own->payload_type != copy->payload_type ||
           text_differs(job_queue_text(q, own, JOB_PAYLOAD, &payload), &payload, item, FIELD_PAYLOAD);
}

/* The job of a defined run follows that run, which the import has judged before. */
static enum item_verdict judge_job_of_run(struct job_queue *q, const struct job *job, const struct job_item *item,
                                          struct import_mode mode)
{
    struct workflow w;
    if (!workflow_open(q->cx, item->text[FIELD_RUN], &w))
        return mode.is_dry || !has_deleted_jobs(q) ? VERDICT_ADDED : VERDICT_KEPT;
    bool is_outdated = workflow_state_is_finished(w.run.state) && !job_state_is_finished(job->state);
    return is_outdated || !workflow_job_is_tied(&w, q->name, job) ? VERDICT_KEPT : VERDICT_ADDED;
}

enum item_verdict import_judge_job(struct job_queue *q, const struct job_item *item, bool merges,
                                   struct import_mode mode)
{
    struct job job, own;
    queue_import_describe_job(q->cx, item, &job);
    if (merges && job_queue_find(q, item->text[FIELD_ID], &own))
        return mode.replaces && job_differs(q, &own, &job, item) ? VERDICT_DIFFERS : VERDICT_KEPT;
    enum map_item_state in_parent = state_in_parent(q->cx, item);
    if (in_parent == MAP_ITEM_DONE && job.state != JOB_DONE)
        return VERDICT_KEPT;
    if (!merges || in_parent == MAP_ITEM_OPEN)
        return VERDICT_ADDED;
    if (job.flags & JOB_IS_RUN)
        return judge_job_of_run(q, &job, item, mode);
    if (job_holds_unique_key(&job) && job_queue_find_unique(q, job_name_bytes(&job.unique), &own))
        return mode.replaces ? VERDICT_DIFFERS : VERDICT_KEPT; /* Adding it would cancel the cluster's job. */
    if (!may_have_forgotten_job(q, item))
        return VERDICT_ADDED;
    return job.state == JOB_DONE || job.state == JOB_CANCELED || !mode.replaces ? VERDICT_KEPT : VERDICT_MAY_BE_DONE;
}

/* ---- Settings ---- */

static bool would_delete_dead_jobs(struct job_queue *q, const struct job_item *head)
{
    struct job oldest;
    int64_t keep_ms = queue_import_setting(head, QUEUE_KEEP_DEAD_MS);
    int64_t keep_count = queue_import_setting(head, QUEUE_KEEP_DEAD_COUNT);
    if (keep_count < MIN(q->fields[QUEUE_KEEP_DEAD_COUNT], q->fields[JOB_DEAD]))
        return true;
    return keep_ms < q->fields[QUEUE_KEEP_DEAD_MS] && job_queue_seek(q, JOB_DEAD, (struct job_cursor){}, &oldest) &&
           oldest.at_ms <= jobs_after_ms(q->cx, JOB_KEPT_MS_MIN) - keep_ms;
}

enum item_verdict import_judge_settings(struct job_queue *q, const struct job_item *head, struct import_mode mode)
{
    bool differs = false;
    for (enum queue_field setting = QUEUE_ATTEMPTS; setting < QUEUE_SETTINGS_END; setting++)
        differs = differs || q->fields[setting] != queue_import_setting(head, setting);
    if (!mode.replaces || !differs)
        return VERDICT_KEPT;
    return would_delete_dead_jobs(q, head) ? VERDICT_DELETES_DEAD : VERDICT_REPLACED;
}

/* ---- Runs ---- */

static bool run_differs(struct workflow *w, const struct job_item *head)
{
    struct bytes text;
    if (w->run.created_ms == head->number[FIELD_CREATED_AT] && head->has[FIELD_PAYLOAD] &&
        text_differs(workflow_text(w, 0, WORKFLOW_INPUT, &text), &text, head, FIELD_PAYLOAD))
        return true;
    if (!head->has[FIELD_CHANGED_AT]) /* It was written by hand. */
        return w->run.state != head->number[FIELD_STATE];
    return workflow_state_is_finished(w->run.state) && w->run.finished_ms != 0 &&
           w->run.finished_ms == head->number[FIELD_FINISHED_AT] &&
           (w->run.state != head->number[FIELD_STATE] ||
            text_differs(workflow_text(w, 0, WORKFLOW_RESULT, &text), &text, head, FIELD_RESULT));
}

enum item_verdict import_judge_run(struct op_context *cx, const struct job_item *head, struct import_mode mode)
{
    struct workflow w;
    if (workflow_open(cx, head->text[FIELD_NAME], &w))
        return mode.replaces && run_differs(&w, head) ? VERDICT_DIFFERS : VERDICT_KEPT;
    bool is_finished = workflow_state_is_finished((enum workflow_state)head->number[FIELD_STATE]);
    if (!is_finished && state_in_parent(cx, head) == MAP_ITEM_DONE)
        return VERDICT_KEPT;
    if (!may_have_forgotten_run(cx, head))
        return VERDICT_ADDED;
    return is_finished || !mode.replaces ? VERDICT_KEPT : VERDICT_MAY_BE_DONE;
}

enum item_verdict import_judge_step(struct op_context *cx, const struct job_item *item, uint32_t position,
                                    struct import_mode mode)
{
    struct workflow w;
    struct workflow_step own;
    struct bytes result;
    if (!mode.replaces || !workflow_open(cx, item->text[FIELD_NAME], &w) || !workflow_step(&w, position, &own))
        return VERDICT_PART;
    bool has_same_end = own.finished_ms != 0 && own.finished_ms == item->number[FIELD_FINISHED_AT];
    bool is_edited =
        own.state == STEP_DONE && has_same_end &&
        (item->number[FIELD_STATE] != STEP_DONE || !bytes_equal(job_name_bytes(&own.name), item->text[FIELD_ID]) ||
         text_differs(workflow_text(&w, position, WORKFLOW_RESULT, &result), &result, item, FIELD_RESULT));
    /* A step that is recorded as done has the time at which it ended. */
    bool is_marked_done = item->number[FIELD_STATE] == STEP_DONE && own.state != STEP_DONE &&
                          own.started_ms == item->number[FIELD_STARTED_AT] &&
                          own.finished_ms == item->number[FIELD_FINISHED_AT];
    return is_edited || is_marked_done ? VERDICT_DIFFERS : VERDICT_PART;
}
