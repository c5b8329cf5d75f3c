/* workflow_fanout.c - a map stops when more items have failed than it allows, or when its run is ending. It then puts no
 * more jobs, and cancels those that are not active. An active job is canceled only if the run is ending and no undo
 * step can follow, because an undo step must not overlap the work that it undoes. A map that is itself an undo step
 * tries all its items, and stops only if the run is canceled by force. */
#include "store/workflows/workflow_fanout.h"
#include "store/queues/job_links.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_events.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"
#include <stdio.h>

#define CHECK_MS 60000
#define FULL_QUEUE_MS 1000
#define ID_PREFIX "item-"

/* A run whose current step is a map that has not finished. */
struct fanout {
    struct workflow w;
    struct workflow_step step;
    struct workflow_map map;
};

static bool fanout_open(struct op_context *cx, struct bytes name, struct fanout *ret)
{
    return workflow_open(cx, name, &ret->w) && workflow_current_step(&ret->w, &ret->step) &&
           ret->step.state == STEP_MAPPING && workflow_map_load(&ret->w, ret->step.position, &ret->map);
}

static void fanout_close(struct fanout *m, int64_t due_ms)
{
    workflow_map_store(&m->w, &m->map);
    if (m->step.due_ms != due_ms) {
        m->step.due_ms = due_ms;
        workflow_put_step(&m->w, &m->step);
    }
    workflow_save(&m->w);
}

static bool is_stopping(const struct fanout *m)
{
    if (m->step.kind == STEP_KIND_UNDO)
        return m->w.run.skips_undo;
    return workflow_is_ending(&m->w) || workflow_map_failures(&m->map) > m->map.max_failures;
}

/* No job may begin while the run has stopped, or lacks a lock. */
static bool is_paused(struct fanout *m)
{
    return m->w.cx->level >= LEVEL_FIFTH &&
           (m->w.run.state == WORKFLOW_STOPPED || workflow_locks_awaited(&m->w, &(struct workflow_step){0}) ||
            workflow_gaps_above(&m->w));
}

static bool can_reopen_item(const struct workflow_map *map)
{
    return map->counts[MAP_ITEM_OPEN] < MAP_OPEN_FACTOR * map->parallel;
}

static bool is_item_of(const struct workflow_map *map, const struct map_item *item, struct bytes queue,
                       const struct job_name *id)
{
    return bytes_equal(job_key_bytes(&map->queue), queue) &&
           bytes_equal(job_name_bytes(&item->job_id), job_name_bytes(id));
}

/* ---- A job has changed ---- */

/* False: the job's map has finished, or has been rewound or deleted. The run borrows its name from `link`. */
static bool find_item(struct job_queue *q, const struct job *job, struct map_link *link, struct fanout *m,
                      struct map_item *item)
{
    return job_links_parent(q, job, link) && fanout_open(q->cx, job_key_bytes(&link->run), m) &&
           m->step.position == link->position && workflow_map_item(&m->w, &m->map, link->index, item) &&
           is_item_of(&m->map, item, q->name, &job->id);
}

/* The step keeps the first error. */
static void fail_item(struct fanout *m, struct map_item *item, enum map_item_state state, struct bytes reason)
{
    char text[JOBS_ERROR_BYTES_MAX + 32];
    snprintf(text, sizeof text, "item %u: %.*s", item->index, SHOW(reason));
    if (workflow_map_failures(&m->map) == 0)
        workflow_set_text(&m->w, m->step.position, WORKFLOW_ERROR, jobs_truncate_reason(bytes_of_text(text)));
    workflow_map_set_outcome(&m->w, &m->map, item->index, &reason);
    workflow_map_move(&m->w, &m->map, item, state);
}

static bool has_stopped_child(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow child;
    return (job->flags & JOB_IS_RUN) && workflow_job_open_run(q, job, &name, &child) &&
           child.run.state == WORKFLOW_STOPPED;
}

static bool has_step_with_writes(struct workflow *w)
{
    struct workflow_step step;
    for (uint32_t position = 1; workflow_step(w, position, &step); position++)
        if (step.has_writes)
            return true;
    return false;
}

/* Records what an undo step and a retry must know about a finished job. A job that is completed inside a transaction or
 * a script has committed writes. */
static void record_effects(struct fanout *m, struct map_item *item, struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow run;
    bool has_run = workflow_job_open_run(q, job, &name, &run);
    item->has_begun = item->has_begun || job->started_ms != 0;
    if (!m->step.has_writes && ((has_run && has_step_with_writes(&run)) ||
                                (!(job->flags & JOB_IS_RUN) && job->state == JOB_DONE && q->cx->nesting.at_once))) {
        m->step.has_writes = true;
        workflow_put_step(&m->w, &m->step);
    }
}

/* The job's work has succeeded, so it must not be undone. A job with a single attempt is repeated only by a person. */
static void stop_at_bad_result(struct fanout *m, struct map_item *item, struct bytes reason, bool may_repeat)
{
    char text[JOBS_ERROR_BYTES_MAX + JOB_ID_BYTES_MAX + 48];
    snprintf(text, sizeof text, "item %u of map '%.*s': %.*s", item->index, SHOW(m->step.name), SHOW(reason));
    may_repeat = may_repeat && (m->w.run.state != WORKFLOW_STOPPED || m->w.run.has_bug);
    workflow_map_make_pending(&m->w, &m->map, item);
    workflow_set_text(&m->w, 0, WORKFLOW_ERROR, jobs_truncate_reason(bytes_of_text(text)));
    workflow_leave(&m->w, WORKFLOW_STOPPED);
    m->w.run.has_bug = may_repeat;
}

/* The job has finished. A child run that has stopped leaves its item open, until a person has decided. */
static void record_outcome(struct fanout *m, struct map_item *item, struct job_queue *q, const struct job *job)
{
    struct bytes text;
    if (q->cx->level >= LEVEL_FIFTH)
        record_effects(m, item, q, job);
    if (job->state == JOB_CANCELED) {
        fail_item(m, item, MAP_ITEM_CANCELED, bytes_of_text("the job was canceled"));
    } else if (job->state == JOB_DONE) {
        bool has_result = job_queue_text(q, job, JOB_RESULT, &text);
        text = op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, text);
        workflow_map_set_outcome(&m->w, &m->map, item->index, has_result ? &text : NULL);
        item->result_type = job->result_type;
        workflow_map_move(&m->w, &m->map, item, MAP_ITEM_DONE);
    } else if (!has_stopped_child(q, job)) {
        job_queue_text(q, job, JOB_ERROR, &text);
        text = op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, text);
        if (job_links_is_bad_result(q, job, text) && !is_stopping(m))
            stop_at_bad_result(m, item, text, queue_attempts_of(q, job) > 1);
        else
            fail_item(m, item, MAP_ITEM_FAILED, text);
    }
}

void workflow_fanout_job_changed(struct job_queue *q, const struct job *job, enum job_state from)
{
    struct map_link link;
    struct fanout m;
    struct map_item item;
    bool has_finished = job_state_is_finished(job->state);
    bool has_run_or_finished = from == JOB_ACTIVE || job_state_is_finished(from) || has_finished;
    if (!has_run_or_finished || !find_item(q, job, &link, &m, &item))
        return;
    if (has_finished && item.state == MAP_ITEM_OPEN)
        record_outcome(&m, &item, q, job);
    else if (!has_finished && item.state >= MAP_ITEM_FAILED && can_reopen_item(&m.map))
        workflow_map_move(&m.w, &m.map, &item, MAP_ITEM_OPEN);
    else if (!is_stopping(&m) && !is_paused(&m))
        return;
    int64_t now_ms = jobs_after_ms(q->cx, 0);
    bool is_idle =
        m.map.counts[MAP_ITEM_OPEN] > 0 && m.map.counts[MAP_ITEM_PENDING] == 0 && !is_stopping(&m) && !is_paused(&m);
    fanout_close(&m, is_idle || m.step.due_ms < now_ms ? m.step.due_ms : now_ms);
}

bool workflow_fanout_holds_back(struct job_queue *q, const struct job *job)
{
    struct map_link link;
    struct fanout m;
    struct map_item item;
    if (q->cx->level < LEVEL_SIXTH || (job->flags & JOB_HAS_RUN) || !find_item(q, job, &link, &m, &item) ||
        !workflow_is_strict(&m.w) || (!is_stopping(&m) && !is_paused(&m)))
        return false;
    fanout_close(&m, jobs_after_ms(q->cx, 0));
    return true;
}

const char *workflow_fanout_admit_revival(struct job_queue *q, const struct job *job)
{
    struct map_link link;
    struct fanout m;
    struct map_item item;
    bool is_found = find_item(q, job, &link, &m, &item);
    if (is_found && item.state == MAP_ITEM_OPEN)
        return NULL;
    if (!is_found || item.state < MAP_ITEM_FAILED)
        return "it is an item of a workflow's map that has ended; only a retry of its parent, unless that is done, can "
               "repeat it";
    if (is_stopping(&m))
        return "its map is ending, and waits for its other items; retry its parent when those have ended";
    return can_reopen_item(&m.map) ? NULL : "its map has too many unfinished items; try again when some have finished";
}

bool workflow_fanout_needs_child(struct workflow *child)
{
    struct bytes text;
    struct map_link link;
    struct workflow parent;
    struct workflow_map map;
    struct map_item item;
    if (!workflow_text(child, 0, WORKFLOW_PARENT, &text))
        return false;
    map_link_decode(text, &link);
    if (!workflow_open(child->cx, job_key_bytes(&link.run), &parent))
        return false;
    /* A child stays as long as its parent, unless it has a retention of its own and cannot be retried. */
    if (child->cx->level >= LEVEL_SIXTH && child->run.keep_ms != parent.run.keep_ms &&
        (child->run.state == WORKFLOW_DONE || parent.run.state == WORKFLOW_DONE || workflow_is_strict(&parent)))
        return false;
    return workflow_map_load(&parent, link.position, &map) && workflow_map_item(&parent, &map, link.index, &item) &&
           is_item_of(&map, &item, workflow_queue_name(&child->run), &child->run.job_id);
}

/* ---- Canceling jobs. The parent is not open meanwhile, because each job reports to it. ---- */

/* A child has undo steps of its own, so it is only asked to cancel. It may have lost its job with its queue. */
static void cancel_job(struct op_context *cx, struct bytes queue, struct bytes id, bool cancels_active, bool is_forced)
{
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow child;
    bool has_job = job_queue_open(cx, queue, &q) && job_queue_find(&q, id, &job) && (job.flags & JOB_IS_ITEM);
    if (workflow_job_name_run(queue, id, &name) && workflow_open(cx, job_key_bytes(&name), &child) &&
        workflow_text(&child, 0, WORKFLOW_PARENT, &(struct bytes){0}) &&
        (cx->level < LEVEL_SEVENTH || !workflow_state_is_finished(child.run.state))) {
        workflow_request_cancel(&child, is_forced, VIA_PARENT);
    } else if (has_job && !job_state_is_finished(job.state) && (job.state != JOB_ACTIVE || cancels_active)) {
        job_queue_finish(&q, &job, JOB_CANCELED);
        job_queue_close(&q);
    }
}

/* A child that has begun is left to finish if the map only has too many failures. */
static bool is_spared(struct fanout *m, const struct map_item *item, bool is_abandoned)
{
    struct workflow child;
    struct job_key name;
    return m->map.starts_runs && !is_abandoned && !workflow_is_ending(&m->w) &&
           workflow_job_name_run(job_key_bytes(&m->map.queue), job_name_bytes(&item->job_id), &name) &&
           workflow_open(m->w.cx, job_key_bytes(&name), &child) && child.run.starts > 0;
}

static void cancel_open_items(struct op_context *cx, struct bytes name, bool is_abandoned, bool is_forced)
{
    struct fanout m;
    struct map_item item = {0};
    while (fanout_open(cx, name, &m) && workflow_map_next_open(&m.w, &m.map, item.index, &item)) {
        bool cancels_active = is_abandoned || (workflow_is_ending(&m.w) && workflow_may_cut_short(&m.w));
        if (!is_spared(&m, &item, is_abandoned))
            cancel_job(cx, job_key_bytes(&m.map.queue), job_name_bytes(&item.job_id), cancels_active,
                       is_forced || m.w.run.skips_undo);
    }
}

void workflow_fanout_abandon(struct op_context *cx, struct bytes name, bool is_forced)
{
    cancel_open_items(cx, name, true, is_forced);
}

/* For a map that is paused. An item is pending again, and later gets a job with the same ID. A child run that has begun
 * continues, like an active job. */
static void withdraw_waiting_items(struct op_context *cx, struct bytes name)
{
    struct fanout m;
    struct job_queue q;
    struct job job;
    struct map_item item = {0};
    while (fanout_open(cx, name, &m) && workflow_map_next_open(&m.w, &m.map, item.index, &item)) {
        if (!job_queue_open(cx, job_key_bytes(&m.map.queue), &q) ||
            !job_queue_find(&q, job_name_bytes(&item.job_id), &job) || !(job.flags & JOB_IS_ITEM) ||
            (job.state != JOB_WAITING && job.state != JOB_DELAYED) ||
            ((job.flags & JOB_HAS_RUN) && job.started_ms != 0))
            continue;
        item.has_begun = item.has_begun || job.started_ms != 0;
        workflow_map_make_pending(&m.w, &m.map, &item);
        fanout_close(&m, m.step.due_ms);
        cancel_job(cx, job_key_bytes(&m.map.queue), job_name_bytes(&item.job_id), false, false);
    }
}

/* ---- Putting jobs ---- */

/* QUEUE DELETE and imports change jobs without reporting to their maps. */
static void check_open_items(struct fanout *m, struct job_queue *q)
{
    struct job job;
    struct map_item item = {0};
    while (workflow_map_next_open(&m->w, &m->map, item.index, &item)) {
        if (!job_queue_find(q, job_name_bytes(&item.job_id), &job) || !(job.flags & JOB_IS_ITEM)) {
            item.has_begun = q->cx->level >= LEVEL_FIFTH; /* It may have. */
            fail_item(m, &item, MAP_ITEM_FAILED, bytes_of_text("the job was deleted with its queue"));
        } else if (job_state_is_finished(job.state)) {
            record_outcome(m, &item, q, &job);
        }
    }
}

/* Creates the child run of an item, or lets the one of an earlier round continue. False: there are too many runs. */
static bool prepare_child(struct fanout *m, struct job_queue *q, struct job *job, const struct map_item *item,
                          struct bytes link)
{
    struct workflow child;
    struct job_key name;
    struct bytes input;
    workflow_job_name_run(q->name, job_name_bytes(&job->id), &name);
    if (!workflow_open(q->cx, job_key_bytes(&name), &child) || !child.run.is_defined) {
        if (!workflow_create(&child))
            return false;
        workflow_map_text(&m->w, &m->map, item->index, MAP_PAYLOAD, &input);
        input = op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, input);
        workflow_job_define(&child, q, job, &input, item->payload_type);
        workflow_set_text(&child, 0, WORKFLOW_PARENT, link);
        child.run.keep_ms = m->w.run.keep_ms;
        child.run.began_strict = workflow_is_strict(&m->w); /* Until its first start. */
        workflow_events_add(&child, RUN_STARTED, VIA_PARENT);
    } else if (child.run.state != WORKFLOW_DONE && workflow_state_is_outcome(child.run.state)) {
        workflow_retry(&child);
        workflow_events_add(&child, RUN_RETRIED, VIA_PARENT);
    }
    workflow_job_put(&child, q, job);
    workflow_save(&child);
    return true;
}

/* Another run may have taken the name of a child that was deleted. */
static bool is_name_taken(struct fanout *m, struct bytes id)
{
    struct workflow other;
    struct job_key name;
    struct bytes queue = job_key_bytes(&m->map.queue);
    if (!workflow_job_name_run(queue, id, &name) || bytes_equal(job_key_bytes(&name), m->w.name))
        return true;
    return workflow_open(m->w.cx, job_key_bytes(&name), &other) &&
           (!other.run.is_defined || other.run.state == WORKFLOW_RUNNING);
}

/* If the parent or the child is strict, a new child replaces one that has failed or was canceled. The old child keeps
 * its job, which nobody can retry once the item has another ID. */
static bool needs_new_child(struct fanout *m, struct bytes id)
{
    struct workflow child;
    struct job_key name;
    if (m->w.cx->level < LEVEL_SIXTH || !m->map.starts_runs ||
        !workflow_job_name_run(job_key_bytes(&m->map.queue), id, &name))
        return false;
    if (!workflow_open(m->w.cx, job_key_bytes(&name), &child))
        return workflow_is_strict(&m->w);
    return child.run.state > WORKFLOW_DONE && (workflow_is_strict(&child) || workflow_is_strict(&m->w));
}

/* A retried item gets a new job under its earlier ID, which outside systems may know as an idempotency key. */
static bool put_item(struct fanout *m, struct job_queue *q, struct map_item *item)
{
    struct op_context *cx = q->cx;
    struct job old, job = {.payload_type = item->payload_type,
                           .priority = m->map.priority,
                           .attempts = m->map.attempts,
                           .timeout_ms = m->map.timeout_ms,
                           .at_ms = jobs_after_ms(cx, 0),
                           .created_ms = jobs_time_ms(cx),
                           .flags = JOB_IS_ITEM,
                           .retried_ms = item->job_id.len > 0 ? jobs_time_ms(cx) : 0,
                           .id = item->job_id,
                           .group = item->group};
    struct map_link link = {.position = m->step.position, .index = item->index};
    struct job_key buffer;
    struct bytes payload;
    if (job.id.len > 0 && needs_new_child(m, job_name_bytes(&job.id)))
        job.id.len = 0;
    bool has_job = job.id.len > 0 && job_queue_find(q, job_name_bytes(&job.id), &old);
    if (has_job && !(old.flags & JOB_IS_ITEM)) {
        job.id.len = 0;
    } else if (has_job && job_state_is_finished(old.state)) {
        job_queue_remove(q, &old);
    } else if (
        has_job) { /* A child was retried by hand after its queue was deleted, or an import has brought the job. */
        workflow_map_move(&m->w, &m->map, item, MAP_ITEM_OPEN);
        return true;
    }
    if (job.id.len == 0 || (m->map.starts_runs && is_name_taken(m, job_name_bytes(&job.id))))
        workflow_job_generate_id(q, ID_PREFIX, &job.id);
    job_key_add(&link.run, m->w.name);
    struct bytes parent = map_link_encode(&link, &buffer);
    if (!m->map.starts_runs) {
        workflow_map_text(&m->w, &m->map, item->index, MAP_PAYLOAD, &payload);
        job_queue_add(q, &job, op_scratch_copy(cx, SCRATCH_JOB_TEXT, payload));
    } else if (!prepare_child(m, q, &job, item, parent)) {
        return false;
    }
    job_queue_set_text(q, &job, JOB_PARENT, parent);
    item->job_id = job.id;
    workflow_map_move(&m->w, &m->map, item, MAP_ITEM_OPEN);
    return true;
}

/* Returns when to continue. */
static int64_t put_items(struct fanout *m, struct job_queue *q)
{
    struct op_context *cx = q->cx;
    struct workflow_map *map = &m->map;
    struct map_item item;
    uint64_t work_max = cx->work.done + WORKFLOW_TIMER_WORK_MAX;
    for (; map->counts[MAP_ITEM_PENDING] > 0 && map->counts[MAP_ITEM_OPEN] < map->parallel; map->next++) {
        if (cx->work.done > work_max || !workflow_map_item(&m->w, map, map->next, &item))
            return jobs_after_ms(cx, 0);
        if (item.state == MAP_ITEM_PENDING &&
            (job_queue_unfinished(q) >= q->fields[QUEUE_MAX_JOBS] || !put_item(m, q, &item)))
            return jobs_after_ms(cx, FULL_QUEUE_MS);
    }
    return map->check_ms;
}

/* ---- Advancing ---- */

/* An ending run stops if its child runs need a lock that it has lost. That reason ends with those runs. */
static bool has_stopped_for_children(struct fanout *m)
{
    return m->w.cx->level >= LEVEL_SEVENTH && m->w.run.state == WORKFLOW_STOPPED && workflow_is_ending(&m->w) &&
           workflow_gaps_may_have_children(&m->w, &m->map) &&
           workflow_locks_next_lost(&m->w, &(struct workflow_step){});
}

static void finish_map(struct fanout *m)
{
    char text[JOBS_ERROR_BYTES_MAX + 64];
    struct bytes first;
    enum workflow_step_state state = m->map.counts[MAP_ITEM_DONE] == m->map.size || !is_stopping(m) ? STEP_DONE
                                     : workflow_is_ending(&m->w)                                    ? STEP_CANCELED
                                                                                                    : STEP_FAILED;
    if (m->step.kind == STEP_KIND_UNDO && state == STEP_DONE && workflow_map_failures(&m->map) > 0)
        state = STEP_FAILED;
    if (workflow_map_failures(&m->map) > 0 && workflow_text(&m->w, m->step.position, WORKFLOW_ERROR, &first)) {
        snprintf(text, sizeof text, "%u of %u items are done; %.*s", m->map.counts[MAP_ITEM_DONE], m->map.size,
                 SHOW(first));
        workflow_set_text(&m->w, m->step.position, WORKFLOW_ERROR, jobs_truncate_reason(bytes_of_text(text)));
    } else {
        workflow_clear_text(&m->w, m->step.position, WORKFLOW_ERROR);
    }
    workflow_map_store(&m->w, &m->map);
    if (has_stopped_for_children(m)) {
        workflow_clear_text(&m->w, 0, WORKFLOW_ERROR);
        workflow_leave(&m->w, WORKFLOW_IDLE);
    }
    workflow_finish_step(&m->w, &m->step, state);
    workflow_settle(&m->w);
    workflow_save(&m->w);
    workflow_job_wake(&m->w, false);
}

bool workflow_fanout_lacks_queue(const struct job_queue *q)
{
    return !q->exists || (q->fields[QUEUE_PAUSED] == PAUSE_BY_RECOVERY && q->fields[QUEUE_SEQUENCE] == 0);
}

/* An imported map waits for its queue, because an import writes the queues after the runs. */
void workflow_fanout_advance(struct op_context *cx, struct bytes name)
{
    struct fanout m;
    struct job_queue q;
    bool is_mapping = fanout_open(cx, name, &m);
    if (is_mapping && is_stopping(&m))
        cancel_open_items(cx, name, false, false);
    else if (is_mapping && is_paused(&m))
        withdraw_waiting_items(cx, name);
    if (!fanout_open(cx, name, &m))
        return;
    bool was_stopping = is_stopping(&m), is_check_due = m.map.check_ms <= jobs_after_ms(cx, 0);
    job_queue_open(cx, job_key_bytes(&m.map.queue), &q);
    m.map.awaits_queue = m.map.awaits_queue && workflow_fanout_lacks_queue(&q);
    if (is_check_due && !m.map.awaits_queue)
        check_open_items(&m, &q);
    if (is_check_due)
        m.map.check_ms = jobs_after_ms(cx, CHECK_MS);
    int64_t due_ms = is_stopping(&m) && !was_stopping ? jobs_after_ms(cx, 0) : m.map.check_ms;
    if (!m.map.awaits_queue && !is_stopping(&m) && m.map.counts[MAP_ITEM_PENDING] > 0 && !is_paused(&m) &&
        job_queue_create(&q)) {
        due_ms = put_items(&m, &q);
        job_queue_close(&q);
    }
    if (m.map.counts[MAP_ITEM_OPEN] == 0 && (is_stopping(&m) || m.map.counts[MAP_ITEM_PENDING] == 0))
        finish_map(&m);
    else
        fanout_close(&m, due_ms);
    if (cx->level >= LEVEL_FIFTH && m.w.run.state == WORKFLOW_STOPPED && m.step.state == STEP_MAPPING)
        workflow_job_wake(&m.w, false); /* An item that stops the run cannot open the queue of the run's job. */
}
