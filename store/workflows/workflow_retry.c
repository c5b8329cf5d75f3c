/* workflow_retry.c - a retry repeats the current step, and a rewind deletes steps, so that the worker adds them
 * again. */
#include "store/workflows/workflow_retry.h"
#include "store/workflows/undo_locks.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"
#include "store/workflows/workflow_rules.h"

/* A stored signal, such as an approval, may be meant for a result that is discarded. */
void workflow_rewind(struct workflow *w, uint32_t position)
{
    struct workflow_step step;
    for (uint32_t i = position; w->cx->level >= LEVEL_FOURTH && w->run.n_signals > 0 && workflow_step(w, i, &step); i++)
        if (workflow_step_has_succeeded(&step))
            workflow_delete_signals(w);
    if (w->run.current < position && workflow_current_step(w, &step) && step.state == STEP_RUNNING)
        workflow_interrupt(w, bytes_of_text("the workflow was rewound"));
    if (w->cx->level >= LEVEL_FIFTH)
        workflow_locks_rebuild(w, position);
    workflow_delete_steps(w, position);
    workflow_leave(w, WORKFLOW_IDLE);
}

uint32_t workflow_undone_from(struct workflow *w)
{
    struct workflow_step step;
    uint32_t first = 0;
    for (uint32_t i = 1; w->cx->level >= LEVEL_FOURTH && workflow_step(w, i, &step); i++) {
        if (step.kind != STEP_KIND_UNDO)
            continue;
        first = first == 0 ? i : first;
        if (step.state != STEP_REGISTERED)
            return first;
    }
    return 0;
}

static bool has_undone_items(struct workflow *w, const struct workflow_step *step)
{
    struct workflow_step undo;
    return step->kind == STEP_KIND_MAP &&
           workflow_find_step(w, STEP_KIND_UNDO, job_name_bytes(&step->name), job_name_bytes(&step->key), &undo) &&
           undo.has_items;
}

uint32_t workflow_retry_repeats_writes(struct workflow *w)
{
    struct workflow_step step;
    uint32_t position = workflow_is_ending(w) ? 0 : workflow_undone_from(w);
    while (w->cx->level >= LEVEL_FIFTH && workflow_step(w, position, &step) &&
           (step.kind != STEP_KIND_UNDO || step.has_items))
        position++;
    while (position > 0 && workflow_step(w, --position, &step))
        if (step.has_writes && step.kind != STEP_KIND_UNDO && !has_undone_items(w, &step))
            return position;
    return 0;
}

static void restart_map(struct workflow *w, struct workflow_step *step)
{
    struct workflow_map map;
    if (!workflow_map_load(w, step->position, &map))
        return; /* A read has failed, and the store stops. */
    workflow_map_restart(&map);
    workflow_map_store(w, &map);
    step->finished_ms = 0;
    workflow_move_step(w, step, STEP_MAPPING, jobs_after_ms(w->cx, 0));
}

/* A sleep or a wait that has not ended keeps its deadline. An ending run repeats only undo steps. */
void workflow_start_over(struct workflow *w, struct workflow_step *step)
{
    bool has_failed = step->state == STEP_FAILED || step->state == STEP_CANCELED;
    if (workflow_step_has_succeeded(step) || step->state == STEP_REGISTERED || workflow_is_held_back(w, step) ||
        workflow_is_ending(w) != (step->kind == STEP_KIND_UNDO))
        return;
    if (step->kind == STEP_KIND_STEP || (step->kind == STEP_KIND_UNDO && !step->has_items)) {
        step->failures = step->interruptions = 0;
        step->finished_ms = 0;
        workflow_move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    } else if (workflow_step_is_map(step) && has_failed) {
        restart_map(w, step);
    } else if (step->state == STEP_EXPIRED && workflow_is_strict(w)) {
        step->finished_ms = 0;
        workflow_move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    } else if (step->state == STEP_EXPIRED || step->state == STEP_CANCELED) {
        workflow_rewind(w, step->position);
    }
}

bool workflow_was_undone_before_strict(struct workflow *w)
{
    return w->cx->level >= LEVEL_SEVENTH && !w->run.began_strict && !workflow_is_ending(w) &&
           workflow_undone_from(w) != 0;
}

bool workflow_may_continue(struct workflow *w)
{
    return !workflow_is_final(w) && !workflow_gaps_forbid(w, &(struct workflow_step){}) &&
           !workflow_was_undone_before_strict(w);
}

/* No record says which steps an undo step has reversed, so a run that has been undone begins again. A bug is no
 * reason to repeat a step whose failure the code has handled. */
void workflow_retry(struct workflow *w)
{
    struct workflow_step step;
    if (!workflow_may_continue(w))
        return;
    if (workflow_retry_repeats_writes(w) != 0) {
        workflow_set_text(w, 0, WORKFLOW_ERROR,
                          bytes_of_text("the run has been undone, and must be retried from a step that you choose"));
        workflow_leave(w, WORKFLOW_STOPPED);
        return;
    }
    if (!workflow_is_ending(w) && workflow_undone_from(w) != 0)
        workflow_rewind(w, 1);
    else if (!w->run.has_bug && workflow_current_step(w, &step))
        workflow_start_over(w, &step);
    if (w->cx->level >= LEVEL_FIFTH && workflow_current_step(w, &step) && step.state == STEP_MAPPING)
        workflow_move_step(w, &step, STEP_MAPPING, jobs_after_ms(w->cx, 0)); /* The map was paused. */
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_leave(w, WORKFLOW_IDLE);
    workflow_settle(w);
}
