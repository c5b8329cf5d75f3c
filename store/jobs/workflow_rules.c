/* workflow_rules.c - a run's timer is its deadline, that of its current step, or its removal. Deadlines pass and signals
 * arrive whether or not a worker holds the run. */
#include "store/jobs/workflow_rules.h"
#include "store/jobs/job_holds.h"
#include "store/jobs/job_owner.h"
#include "store/jobs/workflow_ending.h"
#include "store/jobs/workflow_fanout.h"
#include "store/jobs/workflow_gaps.h"
#include "store/jobs/workflow_job.h"
#include "store/jobs/workflow_locks.h"
#include <assert.h>
#include <stdio.h>

#define EXPLANATION_BYTES_MAX (JOB_ID_BYTES_MAX + JOBS_ERROR_BYTES_MAX + 64)

void workflow_save(struct workflow *w)
{
    w->run.changed_ms = jobs_time_ms(w->f);
    workflow_close(w);
}

enum value_type workflow_set_result(struct workflow *w, uint32_t position, const struct job_args *a)
{
    enum job_arg value = a->has[ARG_RESULT] ? ARG_RESULT : ARG_SIGNAL_PAYLOAD;
    if (a->has[value])
        workflow_set_text(w, position, WORKFLOW_RESULT, a->text[value]);
    return (enum value_type)a->number[ARG_TYPE];
}

/* ---- Steps ---- */

static void move_step(struct workflow *w, struct workflow_step *step, enum workflow_step_state state, int64_t due_ms)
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
    step->finished_ms = jobs_time_ms(w->f);
    move_step(w, step, state, ROW_NO_EXPIRY);
}

void workflow_record_attempt(struct workflow *w, const struct workflow_step *step, struct past_attempt attempt)
{
    struct job_name worker;
    struct bytes history;
    uint32_t position = step != NULL ? step->position : 0;
    if (w->f->level < LEVEL_FOURTH)
        return;
    attempt.worker = job_holds_worker(w->f, w->run.session, &worker);
    attempt.number = step != NULL ? step->attempt : (uint32_t)w->run.starts;
    attempt.started_ms = step == NULL ? 0 : step->attempt_ms != 0 ? step->attempt_ms : step->started_ms;
    attempt.ended_ms = jobs_time_ms(w->f);
    workflow_text(w, position, WORKFLOW_HISTORY, &history);
    workflow_set_text(w, position, WORKFLOW_HISTORY, attempt_history_add(w->f, history, &attempt));
}

void workflow_fail_attempt(struct workflow *w, struct workflow_step *step, struct past_attempt attempt,
                           int64_t delay_ms)
{
    workflow_set_text(w, step->position, WORKFLOW_ERROR, jobs_truncate_reason(attempt.error));
    workflow_record_attempt(w, step, attempt);
    if (++step->failures >= step->attempts || delay_ms < 0)
        workflow_finish_step(w, step, STEP_FAILED);
    else if (delay_ms > 0)
        move_step(w, step, STEP_BACKOFF, jobs_after_ms(w->f, delay_ms));
    else
        move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
}

void workflow_end_delay(struct workflow *w, struct workflow_step *step)
{
    assert(workflow_step_blocks(step) && step->state != STEP_MAPPING);
    if (step->state == STEP_BACKOFF)
        move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    else
        workflow_finish_step(w, step, step->state == STEP_SLEEPING ? STEP_DONE : STEP_EXPIRED);
}

/* ---- Runs ---- */

void workflow_leave(struct workflow *w, enum workflow_state state)
{
    struct workflow_run *run = &w->run;
    assert(state != WORKFLOW_RUNNING);
    if (run->time_limit_ms != 0 && workflow_state_is_outcome(run->state))
        run->deadline_ms = jobs_after_ms(w->f, run->time_limit_ms);
    run->state = state;
    run->is_overdue = run->has_bug = false;
    run->token = run->session = run->job_token = 0;
    run->finished_ms = workflow_state_is_finished(state) ? jobs_time_ms(w->f) : 0;
    run->removal_ms = jobs_after_ms(w->f, run->keep_ms > JOB_KEPT_MS_MIN ? run->keep_ms : JOB_KEPT_MS_MIN);
}

void workflow_set_deadline(struct workflow *w, const struct job_args *a)
{
    if (!a->has[ARG_DEADLINE] || w->run.time_limit_ms != 0)
        return;
    w->run.time_limit_ms = a->number[ARG_DEADLINE];
    w->run.deadline_ms = jobs_after_ms(w->f, a->number[ARG_DELAY] + w->run.time_limit_ms);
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
    move_step(w, &step, STEP_INTERRUPTED, ROW_NO_EXPIRY);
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

/* ---- Retrying ---- */

/* A stored signal, such as an approval, may be meant for a result that is discarded. */
void workflow_rewind(struct workflow *w, uint32_t position)
{
    struct workflow_step step;
    for (uint32_t i = position; w->f->level >= LEVEL_FOURTH && w->run.n_signals > 0 && workflow_step(w, i, &step); i++)
        if (workflow_step_has_succeeded(&step))
            workflow_delete_signals(w);
    if (w->run.current < position && workflow_current_step(w, &step) && step.state == STEP_RUNNING)
        workflow_interrupt(w, bytes_of_text("the workflow was rewound"));
    workflow_delete_steps(w, position);
    workflow_leave(w, WORKFLOW_IDLE);
}

uint32_t workflow_undone_from(struct workflow *w)
{
    struct workflow_step step;
    uint32_t first = 0;
    for (uint32_t i = 1; w->f->level >= LEVEL_FOURTH && workflow_step(w, i, &step); i++) {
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
    while (w->f->level >= LEVEL_FIFTH && workflow_step(w, position, &step) &&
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
    move_step(w, step, STEP_MAPPING, jobs_after_ms(w->f, 0));
}

/* A sleep or a wait that has not ended keeps its deadline. An ending run repeats only undo steps. */
void workflow_start_over(struct workflow *w, struct workflow_step *step)
{
    bool has_failed = step->state == STEP_FAILED || step->state == STEP_CANCELED;
    if (workflow_step_has_succeeded(step) || step->state == STEP_REGISTERED ||
        workflow_is_ending(w) != (step->kind == STEP_KIND_UNDO))
        return;
    if (step->kind == STEP_KIND_STEP || (step->kind == STEP_KIND_UNDO && !step->has_items)) {
        step->failures = step->interruptions = 0;
        step->finished_ms = 0;
        move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    } else if (workflow_step_is_map(step) && has_failed) {
        restart_map(w, step);
    } else if (step->state == STEP_EXPIRED && w->run.is_strict) {
        step->finished_ms = 0;
        move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
    } else if (step->state == STEP_EXPIRED || step->state == STEP_CANCELED) {
        workflow_rewind(w, step->position);
    }
}

/* No record says which steps an undo step has reversed, so a run that has been undone begins again. A bug is no
 * reason to repeat a step whose failure the code has handled. */
void workflow_retry(struct workflow *w)
{
    struct workflow_step step;
    if (workflow_is_final(w) || workflow_gaps_forbid(w, &step))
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
    if (w->f->level >= LEVEL_FIFTH && workflow_current_step(w, &step) && step.state == STEP_MAPPING)
        move_step(w, &step, STEP_MAPPING, jobs_after_ms(w->f, 0)); /* The map was paused. */
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_leave(w, WORKFLOW_IDLE);
    workflow_settle(w);
}

/* ---- Events ---- */

/* The worker may hang for good, so it loses the job too. Otherwise no other worker would resume the run. */
static void time_out(struct workflow *w, struct workflow_step *step)
{
    struct bytes reason = bytes_of_text("the attempt exceeded its timeout");
    uint64_t job_token = w->run.job_token;
    int64_t later_ms = jobs_deadline_after_outage(w->f, w->run.token);
    if (later_ms != 0) {
        move_step(w, step, STEP_RUNNING, later_ms);
        workflow_save(w);
        return;
    }
    if (step->stops_if_interrupted) {
        interrupt(w, ATTEMPT_TIMEOUT, reason);
    } else {
        workflow_fail_attempt(w, step, (struct past_attempt){ATTEMPT_TIMEOUT, .error = reason}, step->backoff_ms);
        explain(w, step, reason);
        workflow_leave(w, WORKFLOW_IDLE);
    }
    workflow_settle(w);
    workflow_save(w);
    workflow_job_suspend(w, job_token);
}

/* A job that is retried without its run would repeat every step, and so would a child that its parent retries. */
static void retire(struct workflow *w)
{
    if (w->f->level >= LEVEL_FOURTH && (workflow_job_needs_run(w) || workflow_fanout_needs_child(w))) {
        w->run.is_overdue = true;
        w->run.removal_ms = jobs_after_ms(w->f, JOB_OWNER_RECHECK_MS);
        workflow_close(w);
        return;
    }
    workflow_delete(w);
    workflow_job_drop(w, false);
}

/* A run that gets its lock again may be in the middle of a map. */
static void follow_locks(struct workflow *w)
{
    workflow_locks_update(w);
    workflow_save(w);
    workflow_job_wake(w, false);
    workflow_fanout_advance(w->f, w->name);
}

void workflow_timer(struct family *f, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    if (!workflow_open(f, name, &w))
        return;
    if (f->level >= LEVEL_FIFTH && workflow_timer_ms(&w) > jobs_after_ms(f, 0)) {
        workflow_store(&w); /* A salvage can leave the record of a lock that the run does not know. */
    } else if (w.run.state == WORKFLOW_PENDING || workflow_state_is_finished(w.run.state)) {
        retire(&w);
    } else if (workflow_locks_have_changed(&w)) {
        follow_locks(&w);
    } else if (workflow_has_deadline(&w) && w.run.deadline_ms <= jobs_after_ms(f, 0)) {
        workflow_exceed_deadline(&w);
    } else if (!workflow_current_step(&w, &step)) {
        return; /* A read has failed, and the store stops. */
    } else if (step.state == STEP_RUNNING) {
        time_out(&w, &step);
    } else if (step.state == STEP_MAPPING) {
        workflow_fanout_advance(f, name);
    } else if (step.state == STEP_READY) { /* An imported wait for a lock. */
        move_step(&w, &step, STEP_READY, ROW_NO_EXPIRY);
        workflow_save(&w);
        workflow_job_wake(&w, false);
    } else {
        workflow_end_delay(&w, &step);
        workflow_save(&w);
    }
}

static void lose(struct family *f, struct bytes name, const char *reason)
{
    struct workflow w;
    if (!workflow_open(f, name, &w))
        return; /* A read has failed, and the store stops. */
    workflow_interrupt(&w, bytes_of_text(reason));
    workflow_settle(&w);
    workflow_save(&w);
}

void workflow_worker_lost(struct family *f, struct bytes name)
{
    lose(f, name, "the worker's session ended");
}

void workflow_job_ended(struct family *f, uint64_t job_token)
{
    struct job_key name;
    for (unsigned n = 0; n < WORKFLOWS_PER_JOB_MAX && workflows_of_job(f, job_token, &name) > 0; n++)
        lose(f, job_key_bytes(&name), "the worker lost its job");
}

bool workflow_job_suspended(struct family *f, uint64_t job_token)
{
    bool is_ending = false;
    struct job_key name;
    struct workflow w;
    struct workflow_step step;
    for (unsigned n = 0; n < WORKFLOWS_PER_JOB_MAX && workflows_of_job(f, job_token, &name) > 0; n++) {
        if (!workflow_open(f, job_key_bytes(&name), &w))
            break; /* A read has failed, and the store stops. */
        bool is_in_step = workflow_current_step(&w, &step) && step.state == STEP_RUNNING;
        is_ending = is_ending || (is_in_step && workflow_is_ending(&w) && step.kind != STEP_KIND_UNDO);
        if (is_in_step && step.stops_if_interrupted) {
            workflow_interrupt(&w, bytes_of_text("a workflow inside the step has suspended the job"));
        } else {
            if (is_in_step)
                move_step(&w, &step, STEP_READY, ROW_NO_EXPIRY);
            workflow_leave(&w, WORKFLOW_IDLE);
        }
        workflow_settle(&w);
        workflow_save(&w);
    }
    return is_ending;
}
