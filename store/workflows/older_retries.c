/* older_retries.c - log entries below feature level 7 depend on every check and every message here. */
#include "store/workflows/older_retries.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"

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

bool older_retries_demand_rewind(struct workflow *w, uint32_t position)
{
    struct workflow_map map;
    struct workflow_step step;
    uint32_t undone_from = workflow_undone_from(w);
    bool drops_map = workflow_load_open_map(w, &map) && map.position >= position;
    if (workflow_is_strict(w))
        jobs_refuse(w->cx,
                    "REFUSED workflow '%.*s' %srepeats no finished step; cancel it, and start a run with a new ID",
                    SHOW(w->name), w->cx->level >= LEVEL_SEVENTH ? "" : "is strict, so it ");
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

bool older_retries_demand_no_repeated_writes(struct workflow *w)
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

void older_retries_rewind(struct workflow *w, uint32_t position)
{
    if (w->run.current >= position)
        workflow_abandon_map(w, false);
    workflow_rewind(w, position);
}

bool older_retries_repeat(struct workflow *w, struct workflow_step *step)
{
    if (workflow_state_is_outcome(w->run.state) ||
        (w->run.state == WORKFLOW_IDLE && step->state == STEP_FAILED && !workflow_is_ending(w)))
        workflow_start_over(w, step);
    else if (step->state == STEP_WAITING)
        workflow_rewind(w, step->position);
    else if (workflow_step_blocks(step) && step->state != STEP_MAPPING && step->state != STEP_LOCKING)
        workflow_end_delay(w, step);
    else
        return false;
    return true;
}
