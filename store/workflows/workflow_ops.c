/* workflow_ops.c - the commands that signal and manage a run from outside. Each checks everything before its first
 * change. */
#include "store/workflows/workflow_ops.h"
#include "store/coordination/users.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"

bool workflow_demand(struct op_context *cx, const struct job_args *a, struct workflow *ret)
{
    if (workflow_open(cx, a->text[ARG_NAME], ret))
        return true;
    jobs_refuse(cx, "NOTFOUND there is no workflow '%.*s'", SHOW(a->text[ARG_NAME]));
    return false;
}

static bool refuse_creation(struct workflow *w)
{
    jobs_refuse(w->cx,
                "REFUSED cannot create workflow '%.*s': the cluster has too many (limit: %d)%s; use a shorter KEEP",
                SHOW(w->name), WORKFLOWS_MAX, job_names_reason(w->cx, JOB_KIND_WORKFLOW, WORKFLOWS_MAX).text);
    return false;
}

bool workflow_demand_room(struct workflow *w)
{
    return w->exists || job_names_allow(w->cx, JOB_KIND_WORKFLOW, WORKFLOWS_MAX) || refuse_creation(w);
}

bool workflow_demand_creation(struct workflow *w)
{
    return workflow_create(w) || refuse_creation(w);
}

/* ---- Signals ---- */

static bool demand_room_for_signal(struct workflow *w)
{
    enum job_kind pending = workflows_names_kind(WORKFLOW_PENDING);
    if (w->run.n_signals >= WORKFLOW_SIGNALS_MAX)
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has too many signals that no step has consumed (limit: %d)",
                    SHOW(w->name), WORKFLOW_SIGNALS_MAX);
    else if (!w->exists && !job_names_allow(w->cx, pending, WORKFLOWS_PENDING_MAX))
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has not started, and too many others are pending (limit: %d)%s",
                    SHOW(w->name), WORKFLOWS_PENDING_MAX, job_names_reason(w->cx, pending, WORKFLOWS_PENDING_MAX).text);
    else
        return workflow_demand_creation(w);
    return false;
}

static struct run_event signal_event(struct workflow *w, const struct job_args *a)
{
    struct run_event event = run_event_now(w->cx, RUN_SIGNALED, VIA_COMMAND);
    event.detail = a->text[ARG_SIGNAL];
    return event;
}

static void store_signal(struct workflow *w, const struct job_args *a)
{
    struct job_key buffer;
    struct run_event event = signal_event(w, a);
    workflow_events_put(w, &event);
    const struct workflow_signal signal = {.name = a->text[ARG_SIGNAL],
                                           .sender = event.number != 0 ? run_event_encode(&event, &buffer)
                                                                       : bytes_of_text(""),
                                           .payload = a->text[ARG_SIGNAL_PAYLOAD],
                                           .has_payload = a->has[ARG_SIGNAL_PAYLOAD],
                                           .type = (enum value_type)a->number[ARG_TYPE]};
    int64_t removal_ms = jobs_after_ms(w->cx, a->has[ARG_KEEP] ? a->number[ARG_KEEP] : WORKFLOW_PENDING_MS_DEFAULT);
    if (w->run.state == WORKFLOW_PENDING && removal_ms > w->run.removal_ms)
        w->run.removal_ms = removal_ms;
    workflow_add_signal(w, &signal);
}

enum { SIGNAL_STORED, SIGNAL_DELIVERED, SIGNAL_REPEATED }; /* The replies. */

static void note_signal_id(struct workflow *w, const struct job_args *a)
{
    if (a->has[ARG_SIGNAL_ID])
        workflow_add_signal_id(w, a->text[ARG_SIGNAL_ID]);
}

static void workflow_op_signal(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(cx, c, &a))
        return;
    workflow_open(cx, a.text[ARG_NAME], &w);
    if (a.has[ARG_SIGNAL_ID] && workflow_has_signal_id(&w, a.text[ARG_SIGNAL_ID])) {
        outcome_int(cx->out, SIGNAL_REPEATED);
    } else if (a.has[ARG_SIGNAL_ID] && workflow_count_keys(&w, KEY_SIGNAL_ID) >= WORKFLOW_SIGNAL_IDS_MAX) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' has received too many signals with an ID (limit: %d)", SHOW(w.name),
                    WORKFLOW_SIGNAL_IDS_MAX);
    } else if (w.run.state == WORKFLOW_DONE || w.run.state == WORKFLOW_CANCELED || w.run.ending == WORKFLOW_CANCELED ||
               workflow_is_final(&w)) {
        jobs_refuse(cx, "REFUSED cannot signal workflow '%.*s': it is %s", SHOW(w.name),
                    workflow_is_ending(&w) ? "being canceled" : workflow_state_name(w.run.state));
    } else if (workflow_current_step(&w, &step) && step.state == STEP_WAITING &&
               bytes_equal(job_name_bytes(&step.name), a.text[ARG_SIGNAL])) {
        struct run_event event = signal_event(&w, &a);
        workflow_events_deliver(&w, &event, step.position);
        step.result_type = workflow_set_result(&w, step.position, &a);
        workflow_finish_step(&w, &step, STEP_DONE);
        note_signal_id(&w, &a);
        workflow_save(&w);
        workflow_job_wake(&w, false);
        outcome_int(cx->out, SIGNAL_DELIVERED);
    } else if (demand_room_for_signal(&w)) {
        store_signal(&w, &a);
        note_signal_id(&w, &a);
        workflow_save(&w);
        outcome_int(cx->out, SIGNAL_STORED);
    }
}

/* ---- Ending a run ---- */

static bool demand_job(struct workflow *w);

bool workflow_cancel(struct workflow *w, bool is_forced, enum run_via via)
{
    if (!workflow_request_cancel(w, is_forced, via))
        return false;
    if (workflow_is_ending(w))
        workflow_fanout_advance(w->cx, w->name);
    return true;
}

/* The undo steps of a stopped run need its job again. */
void workflow_reply_to_cancel(struct workflow *w, bool is_forced, enum run_via via)
{
    bool needs_job =
        w->run.next_undo != 0 && !is_forced && !workflow_is_ending(w) && !workflow_state_is_finished(w->run.state);
    if (!needs_job || demand_job(w))
        outcome_int(w->cx->out, workflow_cancel(w, is_forced, via));
}

static void workflow_op_cancel(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    workflow_reply_to_cancel(&w, a.has[ARG_FORCE], VIA_COMMAND);
}

void workflow_drop_job(struct workflow *w, bool was_under_way)
{
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow outer;
    if ((!was_under_way && !w->run.is_defined) || !workflow_job_find(w, &q, &job) ||
        (!w->run.is_defined && job_state_is_finished(job.state)))
        return;
    if (!w->run.is_defined && (job.flags & JOB_IS_RUN) && workflow_job_open_run(&q, &job, &name, &outer)) {
        workflow_cancel(&outer, false, VIA_QUEUE);
        return;
    }
    if (was_under_way || !job_state_is_finished(job.state))
        job_queue_finish(&q, &job, JOB_CANCELED);
    if (w->run.is_defined)
        job_queue_remove(&q, &job);
    job_queue_close(&q);
}

/* Cancels the jobs of a map that is about to be deleted, and opens the run again. */
static void abandon_map(struct workflow *w)
{
    if (w->cx->level < LEVEL_FOURTH)
        return;
    workflow_fanout_abandon(w->cx, w->name);
    workflow_open(w->cx, w->name, w);
}

static void workflow_op_delete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a))
        return;
    bool exists = workflow_open(cx, a.text[ARG_NAME], &w);
    bool is_under_way = w.run.state != WORKFLOW_PENDING && !workflow_state_is_finished(w.run.state);
    if (is_under_way && !a.has[ARG_FORCE]) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' is %s; cancel it first, or use FORCE", SHOW(w.name),
                    workflow_state_name(w.run.state));
        return;
    }
    abandon_map(&w);
    if (exists)
        workflow_delete(&w);
    workflow_drop_job(&w, is_under_way);
    outcome_int(cx->out, exists);
}

/* ---- Letting a run continue ---- */

static void refuse_full_queue(struct workflow *w, const struct job_queue *q)
{
    if (users_caller_sees(w->cx, q->name))
        jobs_refuse(w->cx, "QUEUEFULL queue '%.*s' has no room for the job of workflow '%.*s' (limit: %lld)",
                    SHOW(q->name), SHOW(w->name), (long long)q->fields[QUEUE_MAX_JOBS]);
    else
        jobs_refuse(w->cx, "QUEUEFULL the queue of workflow '%.*s' has no room for its job", SHOW(w->name));
}

static bool is_dead_or_canceled(const struct job *job)
{
    return job->state == JOB_DEAD || job->state == JOB_CANCELED;
}

static bool demand_job_at_level_3(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->run.queue_len == 0 || !job_queue_open(w->cx, workflow_queue_name(&w->run), &q) ||
        job_queue_unfinished(&q) < q.fields[QUEUE_MAX_JOBS] ||
        !job_queue_find(&q, job_name_bytes(&w->run.job_id), &job) || !is_dead_or_canceled(&job))
        return true;
    refuse_full_queue(w, &q);
    return false;
}

/* The last check of a command that revives the run's job if that is needed. False: the error has been replied. */
static bool demand_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->cx->level < LEVEL_FOURTH)
        return demand_job_at_level_3(w);
    bool has_job = workflow_job_find(w, &q, &job);
    if (has_job ? !is_dead_or_canceled(&job) : !w->run.is_defined)
        return true;
    if (!has_job) { /* It will get a new job with the same ID. */
        job = (struct job){.id = w->run.job_id};
    } else if (job_queue_unfinished(&q) >= q.fields[QUEUE_MAX_JOBS]) {
        refuse_full_queue(w, &q);
        return false;
    }
    const char *obstacle = queue_admit_revival(&q, &job);
    if (obstacle != NULL)
        jobs_refuse(w->cx, "REFUSED cannot retry the job of workflow '%.*s': %s", SHOW(w->name), obstacle);
    return obstacle == NULL;
}

/* False: the error has been replied. */
static bool demand_way_forward(struct workflow *w)
{
    struct workflow_step lock;
    if (workflow_is_final(w))
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' is strict, so its state '%s' is final; to do its work again, start a run "
                    "with a new ID: holdfast workflow start WORKFLOW ID INPUT",
                    SHOW(w->name), workflow_state_name(w->run.state));
    else if (workflow_gaps_forbid(w, &lock))
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' is strict and has lost lock '%.*s', so it cannot continue; cancel it%s",
                    SHOW(w->name), SHOW(lock.name), workflow_is_ending(w) ? " with FORCE" : "");
    else
        return true;
    return false;
}

/* Saves a run whose current step has changed. A worker that holds it keeps it. */
static void resume(struct workflow *w)
{
    if (w->run.state != WORKFLOW_RUNNING)
        workflow_leave(w, WORKFLOW_IDLE);
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_settle(w);
    workflow_save(w);
    workflow_job_wake(w, true);
    outcome_int(w->cx->out, 1);
}

static bool has_lost_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return w->run.is_defined && !workflow_job_find(w, &q, &job);
}

/* False: the run needs no change. A run that only lacks its job keeps its sleep or wait. */
static bool retry_current_step(struct workflow *w)
{
    struct workflow_step step;
    bool is_outcome = workflow_state_is_outcome(w->run.state);
    if (is_outcome && w->cx->level >= LEVEL_FOURTH) {
        workflow_retry(w);
        return true;
    }
    if (w->run.is_strict || !workflow_current_step(w, &step) || has_lost_job(w))
        return is_outcome;
    if (is_outcome || (w->run.state == WORKFLOW_IDLE && step.state == STEP_FAILED && !workflow_is_ending(w)))
        workflow_start_over(w, &step);
    else if (step.state == STEP_WAITING)
        workflow_rewind(w, step.position);
    else if (workflow_step_blocks(&step) && step.state != STEP_MAPPING && step.state != STEP_LOCKING)
        workflow_end_delay(w, &step);
    else
        return false;
    return true;
}

static bool load_open_map(struct workflow *w, struct workflow_map *ret)
{
    struct workflow_step step;
    return w->cx->level >= LEVEL_FOURTH && workflow_current_step(w, &step) && step.state == STEP_MAPPING &&
           workflow_map_load(w, step.position, ret);
}

/* The map looks for its jobs now. Returns whether its queue was missing. */
static bool repair_map(struct op_context *cx, struct bytes name)
{
    struct workflow w;
    struct workflow_map map;
    if (cx->level < LEVEL_FOURTH || !workflow_open(cx, name, &w) || !load_open_map(&w, &map))
        return false;
    bool lacked_queue = jobs_record(cx, JOB_KIND_QUEUE, job_key_bytes(&map.queue)) == NULL;
    map.awaits_queue = false;
    map.check_ms = 0;
    workflow_map_store(&w, &map);
    workflow_close(&w);
    workflow_fanout_advance(cx, name);
    return lacked_queue;
}

static bool has_active_item(struct workflow *w, const struct workflow_map *map)
{
    struct job_queue q;
    struct job job;
    struct map_item item = {0};
    job_queue_open(w->cx, job_key_bytes(&map->queue), &q);
    while (workflow_map_next_open(w, map, item.index, &item))
        if (job_queue_find(&q, job_name_bytes(&item.job_id), &job) && job.state == JOB_ACTIVE)
            return true;
    return false;
}

/* False: the error has been replied. */
static bool demand_rewind(struct workflow *w, uint32_t position)
{
    struct workflow_map map;
    struct workflow_step step;
    uint32_t undone_from = workflow_undone_from(w);
    bool drops_map = load_open_map(w, &map) && map.position >= position;
    if (w->run.is_strict)
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' is strict, so it repeats no finished step; cancel it, and start a run "
                    "with a new ID",
                    SHOW(w->name));
    else if (position > w->run.n_steps)
        jobs_refuse(w->cx, "NOTFOUND workflow '%.*s' has no step %u; it has %u steps", SHOW(w->name), position,
                    w->run.n_steps);
    else if (workflow_is_ending(w))
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' is undoing its steps; wait for that, or cancel it with FORCE",
                    SHOW(w->name));
    else if (undone_from != 0 && position > undone_from)
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' has been undone; retry it from step %u or an earlier step, not from %u",
                    SHOW(w->name), undone_from, position);
    else if (w->run.has_locks && workflow_current_step(w, &step) && step.state == STEP_RUNNING)
        jobs_refuse(
            w->cx, "REFUSED a worker is executing step '%.*s' of workflow '%.*s' under a lock; wait until it has ended",
            SHOW(step.name), SHOW(w->name));
    else if (drops_map && map.starts_runs)
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has child runs that have not finished; cancel it first",
                    SHOW(w->name));
    else if (drops_map && has_active_item(w, &map))
        jobs_refuse(w->cx,
                    "REFUSED workers are running items of workflow '%.*s', which could overwrite the repeated ones; "
                    "pause their queue, and wait until they have ended",
                    SHOW(w->name));
    else
        return true;
    return false;
}

/* False: the error has been replied. */
static bool demand_no_repeated_writes(struct workflow *w)
{
    uint32_t position = workflow_retry_repeats_writes(w);
    bool is_level_5 = w->cx->level >= LEVEL_FIFTH;
    if (position != 0 && is_level_5 && position > workflow_undone_from(w))
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' has been undone, and starting over would repeat the writes of step %u, "
                    "which has no undo step; reverse them, and then retry the workflow from step 1",
                    SHOW(w->name), position);
    else if (position != 0)
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' has been undone, and starting over would repeat the writes of step %u; "
                    "retry it from step %u to keep them, or from step 1%s",
                    SHOW(w->name), position, position + 1,
                    is_level_5 ? " if an undo step has reversed that step or an earlier one" : "");
    return position == 0;
}

static void rewind_by_hand(struct workflow *w, uint32_t position)
{
    if (w->run.current >= position)
        abandon_map(w);
    workflow_rewind(w, position);
}

/* For a closed run. Workers send IFBUG when they start. */
static void record_retry(struct op_context *cx, const struct job_args *a)
{
    struct workflow w;
    if (cx->level < LEVEL_FIFTH || !workflow_open(cx, a->text[ARG_NAME], &w))
        return;
    struct run_event event = run_event_now(cx, RUN_RETRIED, a->has[ARG_IFBUG] ? VIA_WORKER : VIA_COMMAND);
    event.position = (uint32_t)a->number[ARG_FROMSTEP];
    workflow_events_put(&w, &event);
    workflow_close(&w);
}

/* A run that is done stays done, so that its effects happen once. */
static void workflow_op_retry(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    uint32_t position = (uint32_t)a.number[ARG_FROMSTEP];
    if (a.has[ARG_IFBUG] && position > 0) {
        jobs_refuse(cx, "ERR syntax error: IFBUG cannot be combined with FROMSTEP");
        return;
    }
    if (w.run.state == WORKFLOW_DONE || (a.has[ARG_IFBUG] && !w.run.has_bug)) {
        outcome_int(cx->out, 0);
        return;
    }
    if (!demand_way_forward(&w) || !(position > 0 ? demand_rewind(&w, position) : demand_no_repeated_writes(&w)) ||
        !demand_job(&w))
        return;
    if (position > 0)
        rewind_by_hand(&w, position);
    bool has_changed = position > 0 || retry_current_step(&w);
    if (has_changed) {
        resume(&w);
        repair_map(cx, w.name);
    } else {
        bool is_woken = (!w.run.is_strict || has_lost_job(&w)) && workflow_job_wake(&w, true);
        has_changed = repair_map(cx, w.name) || is_woken;
        outcome_int(cx->out, has_changed);
    }
    if (has_changed)
        record_retry(cx, &a);
}

/* A worker may have acted on the failure of its step already, so that step stays as it is. */
static bool can_skip(const struct workflow *w, const struct workflow_step *step)
{
    if (step->state == STEP_REGISTERED || (workflow_is_ending(w) && step->kind != STEP_KIND_UNDO &&
                                           (w->run.state != WORKFLOW_STOPPED || w->run.is_strict)))
        return false;
    if (w->run.state == WORKFLOW_RUNNING)
        return !workflow_step_is_finished(step);
    return w->run.state != WORKFLOW_DONE && !workflow_step_has_succeeded(step);
}

/* New code may no longer reach a step that an earlier start has left unfinished. */
static bool find_step_to_skip(struct workflow *w, struct workflow_step *ret)
{
    if (workflow_current_step(w, ret) && can_skip(w, ret))
        return true;
    return w->cx->level >= LEVEL_FOURTH && !workflow_is_ending(w) && w->run.state != WORKFLOW_RUNNING &&
           workflow_unfinished_step(w, ret) && can_skip(w, ret);
}

/* The undo step that a gap in a lock keeps from running, once no job is under way. */
static bool find_undo_after_gap(struct workflow *w, struct workflow_step *ret)
{
    struct workflow_map map;
    return workflow_is_ending(w) && workflow_gaps_forbid(w, ret) &&
           (!load_open_map(w, &map) || (map.position == w->run.next_undo && map.counts[MAP_ITEM_OPEN] == 0)) &&
           workflow_step(w, w->run.next_undo, ret);
}

/* A repeated command must not skip the sleep or the wait that follows in a strict run. */
static bool is_meant(const struct workflow *w, const struct workflow_step *step, const struct job_args *a)
{
    if (a->has[ARG_POSITION])
        return a->number[ARG_POSITION] == step->position;
    return !w->run.is_strict || w->run.state == WORKFLOW_STOPPED;
}

/* The author of a skipped wait counts as its sender, because the run continues with that author's result. */
static void record_skip(struct workflow *w, const struct workflow_step *step)
{
    struct run_event event = run_event_now(w->cx, RUN_SKIPPED, VIA_COMMAND);
    event.detail = job_name_bytes(&step->name);
    event.position = step->position;
    if (step->kind == STEP_KIND_WAIT)
        workflow_events_deliver(w, &event, step->position);
    else
        workflow_events_put(w, &event);
}

static void workflow_op_skip(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    bool skips_undo = find_undo_after_gap(&w, &step);
    if (!skips_undo && !demand_way_forward(&w))
        return;
    if (!workflow_is_ending(&w) && workflow_undone_from(&w) != 0) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' has been undone, so it cannot continue; retry it", SHOW(w.name));
    } else if ((!skips_undo && !find_step_to_skip(&w, &step)) || !is_meant(&w, &step, &a)) {
        outcome_int(cx->out, 0);
    } else if (!skips_undo && (step.state == STEP_RUNNING || step.state == STEP_MAPPING)) {
        jobs_refuse(cx, "REFUSED %s step %u ('%.*s') of workflow '%.*s'; cancel the workflow%s first",
                    step.state == STEP_RUNNING ? "a worker is executing" : "the items are still running in",
                    step.position, SHOW(step.name), SHOW(w.name), w.run.next_undo != 0 ? " with FORCE" : "");
    } else if (step.kind == STEP_KIND_LOCK) {
        jobs_refuse(cx,
                    "REFUSED workflow '%.*s' cannot continue without lock '%.*s'; break that lock, or retry or cancel "
                    "the workflow",
                    SHOW(w.name), SHOW(step.name));
    } else if (demand_job(&w)) {
        record_skip(&w, &step);
        step.result_type = workflow_set_result(&w, step.position, &a);
        workflow_finish_step(&w, &step, STEP_SKIPPED);
        resume(&w);
    }
}

const struct op_row workflow_ops[] = {
    {OP_WORKFLOW_SIGNAL, workflow_op_signal, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_CANCEL, workflow_op_cancel, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_RETRY, workflow_op_retry, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_SKIP, workflow_op_skip, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_DELETE, workflow_op_delete, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
