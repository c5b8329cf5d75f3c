/* workflow_rules.c - these functions change an open run, and never close it or open its queue. */
#include "store/workflows/workflow_rules.h"
#include "store/records/job_holds.h"
#include "store/workflows/workflow_locks.h"
#include <assert.h>
#include <stdio.h>

#define EXPLANATION_BYTES_MAX (JOB_ID_BYTES_MAX + JOBS_ERROR_BYTES_MAX + 64)

enum value_type workflow_set_result(struct workflow *w, uint32_t position, const struct job_args *a)
{
    enum job_arg value = a->has[ARG_RESULT] ? ARG_RESULT : ARG_SIGNAL_PAYLOAD;
    if (a->has[value])
        workflow_set_text(w, position, WORKFLOW_RESULT, a->text[value]);
    return (enum value_type)a->number[ARG_TYPE];
}

/* ---- Steps ---- */

void workflow_move_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state, int64_t due_ms)
{
    step->state = state;
    step->due_ms = due_ms;
    workflow_put_step(w, step);
}

void workflow_finish_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state)
{
    if (state == STEP_DONE || state == STEP_SKIPPED)
        workflow_clear_text(w, step->position, WORKFLOW_CHECKPOINT);
    if (step->kind == STEP_KIND_LOCK && state != STEP_DONE)
        workflow_locks_remove(w, step->position);
    step->finished_ms = jobs_time_ms(w->cx);
    workflow_move_step(w, step, state, ROW_NO_EXPIRY);
}

void workflow_record_attempt(struct workflow *w, const struct workflow_step *step, struct past_attempt attempt)
{
    struct job_name worker;
    struct bytes history;
    uint32_t position = step != NULL ? step->position : 0;
    if (w->cx->level < LEVEL_FOURTH)
        return;
    attempt.worker = job_holds_worker(w->cx, w->run.session, &worker);
    attempt.number = step != NULL ? step->attempt : (uint32_t)w->run.starts;
    attempt.started_ms = step == NULL ? 0 : step->attempt_ms != 0 ? step->attempt_ms : step->started_ms;
    attempt.ended_ms = jobs_time_ms(w->cx);
    workflow_text(w, position, WORKFLOW_HISTORY, &history);
    workflow_set_text(w, position, WORKFLOW_HISTORY, attempt_history_add(w->cx, history, &attempt));
}

void workflow_fail_attempt(struct workflow *w, struct workflow_step *step, struct past_attempt attempt,
                           int64_t delay_ms)
{
    workflow_set_text(w, step->position, WORKFLOW_ERROR, jobs_truncate_reason(attempt.error));
    workflow_record_attempt(w, step, attempt);
    if (++step->failures >= step->attempts || delay_ms < 0)
        workflow_finish_step(w, step, STEP_FAILED);
    else if (delay_ms > 0)
        workflow_move_step(w, step, STEP_BACKOFF, jobs_after_ms(w->cx, delay_ms));
    else
        workflow_move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
}

void workflow_end_delay(struct workflow *w, struct workflow_step *step)
{
    assert(workflow_step_blocks(step) && step->state != STEP_MAPPING);
    if (step->state == STEP_BACKOFF)
        workflow_move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    else
        workflow_finish_step(w, step, step->state == STEP_SLEEPING ? STEP_DONE : STEP_EXPIRED);
}

/* ---- Runs ---- */

void workflow_leave(struct workflow *w, enum workflow_state state)
{
    struct workflow_run *run = &w->run;
    assert(state != WORKFLOW_RUNNING);
    if (run->time_limit_ms != 0 && workflow_state_is_outcome(run->state))
        run->deadline_ms = jobs_after_ms(w->cx, run->time_limit_ms);
    run->state = state;
    run->is_overdue = run->has_bug = false;
    run->token = run->session = run->job_token = 0;
    run->finished_ms = workflow_state_is_finished(state) ? jobs_time_ms(w->cx) : 0;
    run->removal_ms = jobs_after_ms(w->cx, run->keep_ms > JOB_KEPT_MS_MIN ? run->keep_ms : JOB_KEPT_MS_MIN);
}

void workflow_set_deadline(struct workflow *w, const struct job_args *a)
{
    if (!a->has[ARG_DEADLINE] || w->run.time_limit_ms != 0)
        return;
    w->run.time_limit_ms = a->number[ARG_DEADLINE];
    w->run.deadline_ms = jobs_after_ms(w->cx, a->number[ARG_DELAY] + w->run.time_limit_ms);
}

static void explain(struct workflow *w, const struct workflow_step *step, struct bytes reason)
{
    char text[EXPLANATION_BYTES_MAX];
    char times[32] = "";
    if (step->interruptions > 1)
        snprintf(times, sizeof times, " %u times", step->interruptions);
    snprintf(text, sizeof text, "step '%.*s' was interrupted%s: %.*s", SHOW(step->name), times, SHOW(reason));
    workflow_set_text(w, 0, WORKFLOW_ERROR, jobs_truncate_reason(bytes_of_text(text)));
}

static void interrupt(struct workflow *w, enum attempt_outcome outcome, struct bytes reason)
{
    struct workflow_step step;
    reason = jobs_truncate_reason(reason);
    if (!workflow_current_step(w, &step) || step.state != STEP_RUNNING) {
        workflow_set_text(w, 0, WORKFLOW_ERROR, reason);
        workflow_leave(w, WORKFLOW_IDLE);
        return;
    }
    step.interruptions++;
    workflow_move_step(w, &step, STEP_INTERRUPTED, ROW_NO_EXPIRY);
    workflow_set_text(w, step.position, WORKFLOW_ERROR, reason);
    workflow_record_attempt(w, &step, (struct past_attempt){outcome, .error = reason});
    explain(w, &step, reason);
    bool stops = step.stops_if_interrupted || step.interruptions >= WORKFLOW_INTERRUPTIONS_MAX;
    workflow_leave(w, stops ? WORKFLOW_STOPPED : WORKFLOW_IDLE);
}

void workflow_interrupt(struct workflow *w, struct bytes reason)
{
    interrupt(w, ATTEMPT_LOST, reason);
}

void workflow_time_out_step(struct workflow *w, struct workflow_step *step)
{
    struct bytes reason = bytes_of_text("the attempt exceeded its timeout");
    if (step->stops_if_interrupted) {
        interrupt(w, ATTEMPT_TIMEOUT, reason);
    } else {
        workflow_fail_attempt(w, step, (struct past_attempt){ATTEMPT_TIMEOUT, .error = reason}, step->backoff_ms);
        explain(w, step, reason);
        workflow_leave(w, WORKFLOW_IDLE);
    }
}
