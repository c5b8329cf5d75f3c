/* workflow_invariants.c - checks a run: its steps, its signals, its timer and its hold. An import can combine most
 * states of a run and of its last step, so few combinations are ruled out. */
#include "store/context/invariants.h"
#include "store/jobs/queue_ops.h"
#include "store/jobs/workflow.h"

/* Returns the deadline of the last step. */
static int64_t check_steps(struct invariants *c, struct workflow *w)
{
    struct workflow_step step = {.due_ms = ROW_NO_EXPIRY};
    struct bytes text;
    uint64_t n_entries = (uint64_t)w->run.n_steps + w->run.n_signals;
    for (uint32_t position = 0; position <= w->run.n_steps && c->violated == NULL; position++) {
        for (enum workflow_text which = WORKFLOW_RESULT; which <= WORKFLOW_CHECKPOINT; which++)
            n_entries += workflow_text(w, position, which, &text);
        if (position == 0 || !invariant(c, workflow_step(w, position, &step), "workflow: no step is missing"))
            continue;
        invariant(c, workflow_step_is_finished(&step) || position == w->run.n_steps,
                  "workflow: only the last step is unfinished");
        if (step.state == STEP_RUNNING)
            invariant(c, w->run.state == WORKFLOW_RUNNING, "workflow: a running step has a worker");
        else if (step.state != STEP_WAITING)
            invariant(c, workflow_step_blocks(&step) == (step.due_ms != ROW_NO_EXPIRY),
                      "workflow: a step has a deadline while it is delayed");
    }
    invariant(c, n_entries == btree_count(&w->tree.tree), "workflow: the record counts the steps and signals");
    return step.due_ms;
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
              run->queue_len > 0 && job_queue_open(c->f, workflow_queue_name(run), &q) &&
                  job_queue_find(&q, job_name_bytes(&run->job_id), &job) && queue_job_is_held(&job, run->job_token),
              "workflow: a tied run ends with the attempt of its job");
}

void workflow_check_invariants(struct invariants *c, struct bytes name)
{
    struct workflow w;
    workflow_open(c->f, name, &w);
    btree_check_invariants(c, &w.tree.tree);
    int64_t due_ms = check_steps(c, &w);
    if (w.run.state == WORKFLOW_PENDING || workflow_state_is_finished(w.run.state))
        due_ms = w.run.removal_ms;
    invariant(c, jobs_record(c->f, JOB_KIND_WORKFLOW, name)->expire_ms == due_ms,
              "workflow: the timer is at the next deadline");
    if (w.run.state == WORKFLOW_RUNNING)
        check_hold(c, &w);
    else
        invariant(c, (w.run.token | w.run.session | w.run.job_token) == 0, "workflow: only a running run has a worker");
    c->balances[BALANCE_JOB_NAMES] += fact_hash(workflows_names_kind(w.run.state), 0, name);
    c->balances[BALANCE_WORKFLOW_CHANGES] += fact_hash(w.run.state, w.run.revision, name);
}
