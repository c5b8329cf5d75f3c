/* workflow_timer.c - a run's timer is its deadline, that of its current step, or its removal. Deadlines pass and
 * signals arrive whether or not a worker holds the run. */
#include "store/workflows/workflow_timer.h"
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_rules.h"
#include "store/workflows/workflow_sweep.h"

/* The worker may hang for good, so it loses the job too. Otherwise no other worker would resume the run. */
static void time_out(struct workflow *w, struct workflow_step *step)
{
    uint64_t job_token = w->run.job_token;
    int64_t later_ms = jobs_deadline_after_outage(w->cx, w->run.token);
    if (later_ms != 0) {
        workflow_move_step(w, step, STEP_RUNNING, later_ms);
        workflow_save(w);
        return;
    }
    workflow_time_out_step(w, step);
    workflow_settle(w);
    workflow_save(w);
    workflow_job_suspend(w, job_token);
}

/* A job that is retried without its run would repeat every step, and so would a child that its parent retries. */
static void retire(struct workflow *w)
{
    if (w->cx->level >= LEVEL_FOURTH && (workflow_job_needs_run(w) || workflow_fanout_needs_child(w))) {
        w->run.is_overdue = true;
        w->run.removal_ms = jobs_after_ms(w->cx, JOB_OWNER_RECHECK_MS);
        workflow_close(w);
        return;
    }
    workflow_delete(w);
    workflow_drop_job(w, false);
}

/* A run that gets its lock again may be in the middle of a map. */
static void follow_locks(struct workflow *w)
{
    workflow_locks_update(w);
    workflow_save(w);
    workflow_job_wake(w, false);
    workflow_fanout_advance(w->cx, w->name);
}

void workflow_timer(struct op_context *cx, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    if (!workflow_open(cx, name, &w))
        return;
    if (cx->level >= LEVEL_FIFTH && workflow_timer_ms(&w) > jobs_after_ms(cx, 0)) {
        workflow_store(&w); /* A salvage can leave the record of a lock that the run does not know. */
    } else if (workflow_is_sweeping(&w)) {
        workflow_sweep(&w);
    } else if (w.run.state == WORKFLOW_PENDING || workflow_state_is_finished(w.run.state)) {
        retire(&w);
    } else if (workflow_locks_have_changed(&w)) {
        follow_locks(&w);
    } else if (workflow_has_deadline(&w) && w.run.deadline_ms <= jobs_after_ms(cx, 0)) {
        workflow_exceed_deadline(&w);
    } else if (!workflow_current_step(&w, &step)) {
        return; /* A read has failed, and the store stops. */
    } else if (step.state == STEP_RUNNING) {
        time_out(&w, &step);
    } else if (step.state == STEP_MAPPING) {
        workflow_fanout_advance(cx, name);
    } else if (step.state == STEP_READY) { /* An imported wait for a lock. */
        workflow_move_step(&w, &step, STEP_READY, ROW_NO_EXPIRY);
        workflow_save(&w);
        workflow_job_wake(&w, false);
    } else {
        workflow_end_delay(&w, &step);
        workflow_save(&w);
    }
}
