/* workflow_ending.c - the cause of a failure is a text of its own, because each start clears the run's error. */
#include "store/workflows/workflow_ending.h"
#include "store/workflows/undo_locks.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"
#include "store/workflows/workflow_rules.h"
#include <stdio.h>

static void finish(struct workflow *w)
{
    struct bytes cause;
    enum workflow_state state = w->run.ending;
    if (workflow_text(w, 0, WORKFLOW_CAUSE, &cause))
        workflow_set_text(w, 0, WORKFLOW_ERROR, op_scratch_copy(w->cx, SCRATCH_JOB_TEXT, cause));
    else
        workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_clear_text(w, 0, WORKFLOW_CAUSE);
    w->run.ending = WORKFLOW_PENDING;
    w->run.skips_undo = false;
    workflow_leave(w, state);
}

static void stop_at(struct workflow *w, const struct workflow_step *undo)
{
    char text[JOB_ID_BYTES_MAX + JOBS_ERROR_BYTES_MAX + 32];
    struct bytes error;
    workflow_text(w, undo->position, WORKFLOW_ERROR, &error);
    snprintf(text, sizeof text, "undo step '%.*s' %s: %.*s", SHOW(undo->name),
             workflow_is_held_back(w, undo) ? "has not run" : "failed", SHOW(error));
    workflow_set_text(w, 0, WORKFLOW_ERROR, jobs_truncate_reason(bytes_of_text(text)));
    workflow_leave(w, WORKFLOW_STOPPED);
}

bool workflow_explain_gap(struct workflow *w, char text[WORKFLOW_GAP_TEXT_BYTES])
{
    struct workflow_step lock, undo;
    if (!workflow_gaps_forbid(w, &lock))
        return false;
    if (w->cx->level >= LEVEL_SEVENTH && workflow_gaps_has_children(w) && workflow_current_step(w, &undo))
        snprintf(text, WORKFLOW_GAP_TEXT_BYTES,
                 "the child runs of step '%.*s' cannot continue, because lock '%.*s' was broken and has had another "
                 "holder; skip that step to end them without their undo steps",
                 SHOW(undo.name), SHOW(lock.name));
    else if (workflow_undo_needs_lock(w, &lock) && workflow_step(w, w->run.next_undo, &undo))
        snprintf(text, WORKFLOW_GAP_TEXT_BYTES,
                 "undo step '%.*s' cannot run, because lock '%.*s' was broken and has had another holder; skip that "
                 "step, or cancel the run by force",
                 SHOW(undo.name), SHOW(lock.name));
    else
        snprintf(text, WORKFLOW_GAP_TEXT_BYTES,
                 "the child runs cannot be undone, because lock '%.*s' was broken and has had another holder; cancel "
                 "the run by force",
                 SHOW(lock.name));
    return true;
}

/* A run that has stopped does not request its lock again. Returns whether there is a gap. */
static bool stop_at_gap(struct workflow *w)
{
    char text[WORKFLOW_GAP_TEXT_BYTES];
    if (!workflow_explain_gap(w, text))
        return false;
    workflow_interrupt(w, bytes_of_text(text));
    workflow_set_text(w, 0, WORKFLOW_ERROR, bytes_of_text(text));
    workflow_leave(w, WORKFLOW_STOPPED);
    return true;
}

/* The run would otherwise wait for a lock that another holder may keep for days. */
static void give_up_unneeded_locks(struct workflow *w)
{
    struct workflow_map map;
    /* Only its queue shows whether the items are child runs, and an import writes the queues after the runs. */
    if (workflow_load_open_map(w, &map) && map.counts[MAP_ITEM_OPEN] > 0 &&
        jobs_record(w->cx, JOB_KIND_QUEUE, job_key_bytes(&map.queue)) == nullptr)
        return;
    for (struct workflow_step lock = {}; workflow_locks_next_lost(w, &lock);) {
        if (!workflow_step_regains_lock(&lock) || workflow_gaps_has_undo_under(w, &lock))
            continue;
        workflow_gaps_forget(w, lock.position);
        workflow_finish_step(w, &lock, STEP_CANCELED);
    }
}

static void cancel_if_blocked(struct workflow *w, struct workflow_step *step)
{
    if (workflow_step_blocks(step) && !workflow_step_regains_lock(step))
        workflow_finish_step(w, step, STEP_CANCELED);
}

void workflow_settle(struct workflow *w)
{
    struct workflow_step undo, step = {.state = STEP_DONE};
    if (!workflow_is_ending(w))
        return;
    if (w->cx->level >= LEVEL_SEVENTH)
        give_up_unneeded_locks(w);
    bool has_gap = stop_at_gap(w);
    workflow_current_step(w, &step);
    if (step.state == STEP_RUNNING || step.state == STEP_MAPPING)
        return;
    if (!workflow_will_undo(w)) {
        finish(w);
    } else if (w->cx->level >= LEVEL_SEVENTH && !has_gap && workflow_step(w, w->run.next_undo, &undo) &&
               workflow_is_held_back(w, &undo)) {
        cancel_if_blocked(w, &step);
        w->run.current = undo.position;
        stop_at(w, &undo);
    } else if (step.kind == STEP_KIND_UNDO && step.state != STEP_REGISTERED) {
        if (step.state == STEP_FAILED)
            stop_at(w, &step);
    } else if (w->run.state != WORKFLOW_STOPPED) {
        cancel_if_blocked(w, &step);
        workflow_leave(w, WORKFLOW_IDLE);
    }
}

bool workflow_is_mapping(struct workflow *w, struct workflow_step *ret)
{
    return w->cx->level >= LEVEL_FOURTH && workflow_current_step(w, ret) && ret->state == STEP_MAPPING;
}

bool workflow_load_open_map(struct workflow *w, struct workflow_map *ret)
{
    struct workflow_step step;
    return workflow_is_mapping(w, &step) && workflow_map_load(w, step.position, ret);
}

void workflow_begin_ending(struct workflow *w, enum workflow_state state)
{
    struct workflow_step step;
    struct workflow_map map;
    if (!workflow_is_ending(w)) {
        w->run.ending = state;
        workflow_hold_back_undos(w);
    }
    if (workflow_is_mapping(w, &step) && workflow_map_load(w, step.position, &map)) {
        step.due_ms = map.check_ms = jobs_after_ms(w->cx, 0);
        map.awaits_queue = false;
        workflow_put_step(w, &step);
        workflow_map_store(w, &map);
        workflow_leave(w, WORKFLOW_IDLE);
    }
    workflow_settle(w);
}

void workflow_fail(struct workflow *w, struct bytes reason)
{
    struct workflow_step step;
    if (w->run.next_undo == 0 && !workflow_is_mapping(w, &step) && !workflow_is_ending(w)) {
        workflow_set_text(w, 0, WORKFLOW_ERROR, jobs_truncate_reason(reason));
        workflow_leave(w, WORKFLOW_FAILED);
        return;
    }
    if (!workflow_is_ending(w))
        workflow_set_text(w, 0, WORKFLOW_CAUSE, jobs_truncate_reason(reason));
    workflow_begin_ending(w, WORKFLOW_FAILED);
}
