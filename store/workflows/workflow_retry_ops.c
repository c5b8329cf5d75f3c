/* workflow_retry_ops.c - the commands with which a person lets a run continue: WORKFLOW RETRY and WORKFLOW SKIP. Each
 * checks everything before its first change. */
#include "store/workflows/older_retries.h"
#include "store/workflows/undo_locks.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"

static void refuse_gap(struct workflow *w, const struct workflow_step *lock)
{
    struct workflow_map map;
    const char *remedy = "cancel it";
    if (w->cx->level < LEVEL_SEVENTH) {
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' is strict and has lost lock '%.*s', so it cannot continue; cancel it%s",
                    SHOW(w->name), SHOW(lock->name), workflow_is_ending(w) ? " with FORCE" : "");
        return;
    }
    if (workflow_is_ending(w))
        remedy = workflow_load_open_map(w, &map) && !workflow_gaps_has_children(w) && map.counts[MAP_ITEM_OPEN] > 0
                     ? "wait until the running jobs of its map have ended, and then skip its next undo step"
                     : "skip the step that its error names";
    jobs_refuse(w->cx, "REFUSED workflow '%.*s' has lost lock '%.*s', so it cannot continue; %s", SHOW(w->name),
                SHOW(lock->name), remedy);
}

/* False: the error has been replied. */
static bool demand_way_forward(struct workflow *w)
{
    struct workflow_step lock;
    if (!workflow_demand_not_final(w))
        return false;
    if (workflow_gaps_forbid(w, &lock))
        refuse_gap(w, &lock);
    else if (workflow_was_undone_before_strict(w))
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has been undone, so it cannot continue; cancel it", SHOW(w->name));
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

/* ---- WORKFLOW RETRY ---- */

static bool has_lost_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return w->run.is_defined && !workflow_job_find(w, &q, &job);
}

/* Would no worker come for the run, because its job is gone, dead or canceled? */
static bool needs_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return w->run.is_defined ? has_lost_job(w) : workflow_job_find(w, &q, &job) && job_state_is_finished(job.state);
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
    if (workflow_is_strict(w) || !workflow_current_step(w, &step) || has_lost_job(w))
        return is_outcome;
    return older_retries_repeat(w, &step);
}

/* The map looks for its jobs now. Returns whether its queue was missing. */
static bool repair_map(struct op_context *cx, struct bytes name)
{
    struct workflow w;
    struct workflow_map map;
    struct job_queue q;
    if (cx->level < LEVEL_FOURTH || !workflow_open(cx, name, &w) || !workflow_load_open_map(&w, &map))
        return false;
    job_queue_open(cx, job_key_bytes(&map.queue), &q);
    bool lacked_queue = workflow_fanout_lacks_queue(&q);
    map.awaits_queue = false;
    map.check_ms = 0;
    workflow_map_store(&w, &map);
    workflow_close(&w);
    workflow_fanout_advance(cx, name);
    return lacked_queue;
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

/* With POSITION, the command means only a run that has stopped at that step. */
static bool is_retry_meant(struct workflow *w, const struct job_args *a)
{
    if (w->run.state == WORKFLOW_DONE || (a->has[ARG_IFBUG] && !w->run.has_bug))
        return false;
    return !a->has[ARG_POSITION] || workflow_is_final(w) ||
           (w->run.state == WORKFLOW_STOPPED && w->run.current == a->number[ARG_POSITION]);
}

static bool find_held_back(struct workflow *w, struct workflow_step *ret)
{
    return w->cx->level >= LEVEL_SEVENTH && workflow_current_step(w, ret) && workflow_is_held_back(w, ret);
}

/* A retry of all stopped runs must not execute an undo step without its lock. False: the error has been replied. */
static bool demand_consent(struct workflow *w, const struct job_args *a)
{
    struct workflow_step undo;
    struct bytes reason;
    if (a->has[ARG_POSITION] || !find_held_back(w, &undo))
        return true;
    workflow_text(w, undo.position, WORKFLOW_ERROR, &reason);
    jobs_refuse(w->cx, "REFUSED workflow '%.*s' needs a decision about undo step '%.*s': %.*s", SHOW(w->name),
                SHOW(undo.name), SHOW(reason));
    return false;
}

static void release_held_back(struct workflow *w)
{
    struct workflow_step undo;
    if (!find_held_back(w, &undo))
        return;
    workflow_clear_text(w, undo.position, WORKFLOW_ERROR);
    workflow_move_step(w, &undo, STEP_REGISTERED, ROW_NO_EXPIRY);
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
    if (!is_retry_meant(&w, &a)) {
        outcome_int(cx->out, 0);
        return;
    }
    if (!demand_way_forward(&w) ||
        !(position > 0 ? older_retries_demand_rewind(&w, position) : older_retries_demand_no_repeated_writes(&w)) ||
        !demand_consent(&w, &a) || !workflow_demand_job(&w))
        return;
    if (position > 0)
        older_retries_rewind(&w, position);
    release_held_back(&w);
    bool has_changed = position > 0 || retry_current_step(&w);
    if (has_changed) {
        resume(&w);
        repair_map(cx, w.name);
    } else {
        bool is_woken = (!workflow_is_strict(&w) || needs_job(&w)) && workflow_job_wake(&w, true);
        has_changed = repair_map(cx, w.name) || is_woken;
        outcome_int(cx->out, has_changed);
    }
    if (has_changed)
        record_retry(cx, &a);
}

/* ---- WORKFLOW SKIP ---- */

/* A worker may have acted on the failure of its step already, so that step stays as it is. */
static bool can_skip(const struct workflow *w, const struct workflow_step *step)
{
    if (step->state == STEP_REGISTERED || (workflow_is_ending(w) && step->kind != STEP_KIND_UNDO &&
                                           (w->run.state != WORKFLOW_STOPPED || workflow_is_strict(w))))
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
           (!workflow_load_open_map(w, &map) || (map.position == w->run.next_undo && map.counts[MAP_ITEM_OPEN] == 0)) &&
           workflow_step(w, w->run.next_undo, ret);
}

/* Any undo step that has not begun can be skipped by its position, as when no worker has its code. */
static bool find_undo_by_position(struct workflow *w, const struct job_args *a, struct workflow_step *ret)
{
    return w->cx->level >= LEVEL_SEVENTH && workflow_is_ending(w) && w->run.state != WORKFLOW_RUNNING &&
           workflow_step(w, (uint32_t)a->number[ARG_POSITION], ret) &&
           (ret->state == STEP_REGISTERED || workflow_is_held_back(w, ret));
}

/* The map whose child runs cannot continue, because another holder has had the lock of their parent. */
static bool find_children_after_gap(struct workflow *w, struct workflow_step *ret)
{
    return w->cx->level >= LEVEL_SEVENTH && workflow_is_ending(w) && workflow_gaps_forbid(w, ret) &&
           workflow_gaps_has_children(w) && workflow_current_step(w, ret);
}

/* A repeated command must not skip the sleep or the wait that follows in a strict run. */
static bool is_meant(const struct workflow *w, const struct workflow_step *step, const struct job_args *a)
{
    if (a->has[ARG_POSITION])
        return a->number[ARG_POSITION] == step->position;
    return !workflow_is_strict(w) || w->run.state == WORKFLOW_STOPPED;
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

/* Skipping an undo step that is not due yet decides nothing about the reason for which the run has stopped. */
static void skip(struct workflow *w, struct workflow_step *step, const struct job_args *a)
{
    bool stays_stopped = w->cx->level >= LEVEL_SEVENTH && w->run.state == WORKFLOW_STOPPED && workflow_is_ending(w) &&
                         step->position != w->run.next_undo;
    record_skip(w, step);
    step->result_type = workflow_set_result(w, step->position, a);
    workflow_finish_step(w, step, STEP_SKIPPED);
    if (!stays_stopped) {
        resume(w);
        return;
    }
    workflow_save(w);
    outcome_int(w->cx->out, 1);
}

/* The map ends with its children. The run's own undo steps need decisions of their own. */
static void skip_children(struct workflow *w, const struct workflow_step *map)
{
    workflow_abandon_map(w, true);
    record_skip(w, map);
    workflow_save(w);
    workflow_fanout_advance(w->cx, w->name);
    outcome_int(w->cx->out, 1);
}

static void workflow_op_skip(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    if (find_children_after_gap(&w, &step) && is_meant(&w, &step, &a)) {
        skip_children(&w, &step);
        return;
    }
    bool skips_undo = find_undo_by_position(&w, &a, &step) || find_undo_after_gap(&w, &step);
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
    } else if (workflow_demand_job(&w)) {
        skip(&w, &step, &a);
    }
}

const struct op_row workflow_retry_ops[] = {
    {OP_WORKFLOW_RETRY, workflow_op_retry, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_SKIP, workflow_op_skip, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {0},
};
