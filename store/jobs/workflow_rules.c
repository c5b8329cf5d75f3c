/* workflow_rules.c - a run's timer is the deadline of its last step, or its removal. Deadlines pass and signals arrive
 * whether or not a worker holds the run. */
#include "store/jobs/workflow_rules.h"
#include "store/jobs/queue_ops.h"
#include <assert.h>
#include <stdio.h>

#define EXPLANATION_BYTES_MAX (JOB_ID_BYTES_MAX + JOBS_ERROR_BYTES_MAX + 64)
#define UNTIED_DELAY_MS 60000 /* Not 0, because two suspended jobs of one run would wake each other without a pause. */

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
    step->finished_ms = jobs_time_ms(w->f);
    move_step(w, step, state, ROW_NO_EXPIRY);
}

void workflow_fail_attempt(struct workflow *w, struct workflow_step *step, struct bytes reason, int64_t delay_ms)
{
    workflow_set_text(w, step->position, WORKFLOW_ERROR, jobs_truncate_reason(reason));
    if (++step->failures >= step->attempts || delay_ms < 0)
        workflow_finish_step(w, step, STEP_FAILED);
    else if (delay_ms > 0)
        move_step(w, step, STEP_BACKOFF, jobs_after_ms(w->f, delay_ms));
    else
        move_step(w, step, STEP_READY, ROW_NO_EXPIRY);
}

void workflow_end_delay(struct workflow *w, struct workflow_step *step)
{
    assert(workflow_step_blocks(step));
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
    run->state = state;
    run->token = run->session = run->job_token = 0;
    run->finished_ms = workflow_state_is_finished(state) ? jobs_time_ms(w->f) : 0;
    run->removal_ms = jobs_after_ms(w->f, run->keep_ms > JOB_KEPT_MS_MIN ? run->keep_ms : JOB_KEPT_MS_MIN);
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

void workflow_interrupt(struct workflow *w, struct bytes reason)
{
    struct workflow_step step;
    reason = jobs_truncate_reason(reason);
    if (!workflow_step(w, w->run.n_steps, &step) || step.state != STEP_RUNNING) {
        workflow_set_text(w, 0, WORKFLOW_ERROR, reason);
        workflow_leave(w, WORKFLOW_IDLE);
        return;
    }
    step.interruptions++;
    move_step(w, &step, STEP_INTERRUPTED, ROW_NO_EXPIRY);
    workflow_set_text(w, step.position, WORKFLOW_ERROR, reason);
    explain(w, &step, reason);
    bool stops = step.stops_if_interrupted || step.interruptions >= WORKFLOW_INTERRUPTIONS_MAX;
    workflow_leave(w, stops ? WORKFLOW_STOPPED : WORKFLOW_IDLE);
}

/* ---- The run's job ---- */

static bool find_job(struct workflow *w, struct job_queue *ret_queue, struct job *ret)
{
    return w->run.queue_len > 0 && job_queue_open(w->f, workflow_queue_name(&w->run), ret_queue) &&
           job_queue_find(ret_queue, job_name_bytes(&w->run.job_id), ret);
}

static int64_t blocked_for_ms(struct workflow *w)
{
    struct workflow_step step;
    if (!workflow_step(w, w->run.n_steps, &step) || !workflow_step_blocks(&step))
        return 0;
    int64_t left_ms = step.due_ms - jobs_after_ms(w->f, 0);
    return left_ms < 0 ? 0 : left_ms < JOB_MS_MAX ? left_ms : JOB_MS_MAX;
}

void workflow_suspend_job(struct workflow *w, uint64_t job_token)
{
    struct job_queue q;
    struct job job;
    int64_t delay_ms = blocked_for_ms(w);
    if (!find_job(w, &q, &job) || !queue_job_is_held(&job, job_token))
        return;
    job.attempt--;
    job_queue_requeue(&q, &job, delay_ms);
    job_queue_close(&q);
}

bool workflow_wake_job(struct workflow *w, bool revives)
{
    struct job_queue q;
    struct job job;
    if (w->run.state == WORKFLOW_RUNNING || !find_job(w, &q, &job))
        return false;
    bool starts_over = revives && (job.state == JOB_DEAD || job.state == JOB_CANCELED);
    if (!starts_over && job.state != JOB_DELAYED)
        return false;
    if (starts_over)
        queue_revive(&q, &job);
    else
        job_queue_requeue(&q, &job, 0);
    job_queue_close(&q);
    return true;
}

void workflow_untie_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    int64_t latest_ms = jobs_after_ms(w->f, UNTIED_DELAY_MS);
    if (!find_job(w, &q, &job) || job.state != JOB_DELAYED || job.at_ms <= latest_ms || blocked_for_ms(w) == 0)
        return;
    job_queue_move(&q, &job, JOB_DELAYED, latest_ms);
    job_queue_close(&q);
}

void workflow_cancel_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (!find_job(w, &q, &job) || job_state_is_finished(job.state))
        return;
    job_queue_finish(&q, &job, JOB_CANCELED);
    job_queue_close(&q);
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
        workflow_interrupt(w, reason);
    } else {
        workflow_fail_attempt(w, step, reason, step->backoff_ms);
        explain(w, step, reason);
        workflow_leave(w, WORKFLOW_IDLE);
    }
    workflow_save(w);
    workflow_suspend_job(w, job_token);
}

void workflow_timer(struct family *f, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    if (!workflow_open(f, name, &w))
        return;
    if (w.run.state == WORKFLOW_PENDING || workflow_state_is_finished(w.run.state)) {
        workflow_delete(&w);
    } else if (!workflow_step(&w, w.run.n_steps, &step)) {
        return; /* A read has failed, and the store stops. */
    } else if (step.state == STEP_RUNNING) {
        time_out(&w, &step);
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
