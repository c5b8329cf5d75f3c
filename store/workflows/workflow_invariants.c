/* workflow_invariants.c - checks a run: its steps, its signals, its timer and its hold. An import can combine most
 * states of a run and of its last step, so few combinations are ruled out. */
#include "store/context/invariants.h"
#include "store/queues/queue_ops.h"
#include "store/records/job_holds.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"

/* Returns the number of entries that the items have. */
static uint64_t check_map(struct invariants *c, struct workflow *w, const struct workflow_step *step)
{
    struct workflow_map map;
    struct map_item item = {0};
    struct bytes text;
    uint32_t counts[MAP_ITEM_STATES] = {0}, n_open = 0;
    uint64_t n_entries = 0;
    if (!invariant(c, workflow_map_load(w, step->position, &map), "workflow: a step of the kind map has a map"))
        return 0;
    while (workflow_map_next_open(w, &map, item.index, &item))
        n_open += invariant(c, item.state == MAP_ITEM_OPEN, "workflow: only open items are indexed");
    for (uint32_t index = 1; workflow_map_item(w, &map, index, &item); index++) {
        counts[item.state]++;
        invariant(c, item.state != MAP_ITEM_PENDING || index >= map.next, "workflow: no pending item is passed over");
        n_entries += 1 + workflow_map_text(w, &map, index, MAP_PAYLOAD, &text) +
                     workflow_map_text(w, &map, index, MAP_OUTCOME, &text);
    }
    invariant(c, memcmp(counts, map.counts, sizeof counts) == 0 && n_open == counts[MAP_ITEM_OPEN],
              "workflow: a map counts its items");
    invariant(c, n_open == 0 || step->state == STEP_MAPPING, "workflow: a map with open items has not finished");
    return n_entries + n_open;
}

static void check_step(struct invariants *c, struct workflow *w, const struct workflow_step *step)
{
    struct workflow_step found;
    invariant(c,
              step->position == w->run.current || workflow_step_regains_lock(step) ||
                  (step->state != STEP_RUNNING && !workflow_step_blocks(step)),
              "workflow: only the current step runs or blocks");
    if (step->state == STEP_RUNNING)
        invariant(c, w->run.state == WORKFLOW_RUNNING, "workflow: a running step has a worker");
    else if (step->state != STEP_WAITING && step->kind != STEP_KIND_LOCK)
        invariant(c, workflow_step_blocks(step) == (step->due_ms != ROW_NO_EXPIRY),
                  "workflow: a step has a deadline while it is delayed");
    if (step->state == STEP_MAPPING)
        invariant(c, !workflow_state_is_finished(w->run.state), "workflow: a run finishes after its map");
    if (step->is_named)
        invariant(c,
                  workflow_find_step(w, step->kind, job_name_bytes(&step->name), job_name_bytes(&step->key), &found) &&
                      found.position == step->position,
                  "workflow: a named step is found by its name");
}

/* Returns the deadline of the current step. */
static int64_t check_steps(struct invariants *c, struct workflow *w)
{
    struct workflow_step step;
    struct bytes text;
    uint32_t next_undo = 0;
    uint64_t n_entries = (uint64_t)w->run.n_steps + w->run.n_signals + workflow_count_keys(w, KEY_SIGNAL_ID);
    for (uint32_t position = 0; position <= w->run.n_steps && c->violated == NULL; position++) {
        for (enum workflow_text which = WORKFLOW_RESULT; which < WORKFLOW_TEXTS; which++)
            n_entries += workflow_text(w, position, which, &text);
        if (position == 0 || !invariant(c, workflow_step(w, position, &step), "workflow: no step is missing"))
            continue;
        check_step(c, w, &step);
        n_entries += step.is_named + (workflow_step_is_map(&step) ? check_map(c, w, &step) : 0);
        next_undo = step.kind == STEP_KIND_UNDO && !workflow_step_has_succeeded(&step) ? position : next_undo;
    }
    invariant(c, n_entries == btree_count(&w->tree.tree), "workflow: the record counts the steps and signals");
    invariant(c, next_undo == w->run.next_undo, "workflow: the record names the next undo step");
    invariant(c, !workflow_is_ending(w) || !workflow_state_is_finished(w->run.state),
              "workflow: an ending run has not finished");
    return workflow_current_step(w, &step) ? step.due_ms : ROW_NO_EXPIRY;
}

static void check_hold(struct invariants *c, const struct workflow *w)
{
    const struct workflow_run *run = &w->run;
    struct job_queue q;
    struct job job;
    jobs_check_hold(c, run->session, run->token, JOB_KIND_WORKFLOW, w->name, bytes_of_text(""));
    if (run->job_token == 0)
        return;
    c->balances[BALANCE_WORKFLOW_TIES] += fact_hash(run->job_token, run->token, w->name);
    invariant(c,
              run->queue_len > 0 && job_queue_open(c->cx, workflow_queue_name(run), &q) &&
                  job_queue_find(&q, job_name_bytes(&run->job_id), &job) && queue_job_is_held(&job, run->job_token),
              "workflow: a tied run ends with the attempt of its job");
}

void workflow_check_invariants(struct invariants *c, struct bytes name)
{
    struct workflow w;
    workflow_open(c->cx, name, &w);
    btree_check_invariants(c, &w.tree.tree);
    int64_t due_ms = check_steps(c, &w);
    if (w.run.state == WORKFLOW_PENDING || workflow_state_is_finished(w.run.state))
        due_ms = w.run.removal_ms;
    else if (workflow_has_deadline(&w) && w.run.deadline_ms < due_ms)
        due_ms = w.run.deadline_ms;
    bool is_due = workflow_locks_have_changed(&w) || workflow_is_sweeping(&w);
    const struct row *record = jobs_record(c->cx, JOB_KIND_WORKFLOW, name);
    invariant(c, is_due ? row_has_expired(c->cx, record) : record->expire_ms == due_ms,
              "workflow: the timer is at the next deadline");
    invariant(c, !workflow_state_is_finished(w.run.state) || !workflow_locks_held_at(&w, 0, &(struct workflow_step){0}),
              "workflow: a finished run holds no lock");
    if (w.run.state == WORKFLOW_RUNNING)
        check_hold(c, &w);
    else
        invariant(c, (w.run.token | w.run.session | w.run.job_token) == 0, "workflow: only a running run has a worker");
    c->balances[BALANCE_JOB_NAMES] += fact_hash(workflows_names_kind(w.run.state), 0, name);
    c->balances[BALANCE_WORKFLOW_CHANGES] += fact_hash(w.run.state, w.run.revision, name);
}
