/* workflow_ops.c - the commands that signal and manage a run from outside. Each checks everything before its first
 * change. */
#include "store/jobs/workflow_ops.h"
#include "store/coordination/users.h"
#include "store/jobs/workflow_rules.h"

bool workflow_demand(struct family *f, const struct job_args *a, struct workflow *ret)
{
    if (workflow_open(f, a->text[ARG_NAME], ret))
        return true;
    jobs_refuse(f, "NOTFOUND there is no workflow '%.*s'", SHOW(a->text[ARG_NAME]));
    return false;
}

bool workflow_demand_creation(struct workflow *w)
{
    if (workflow_create(w))
        return true;
    jobs_refuse(w->f, "REFUSED cannot create workflow '%.*s': the cluster has too many (limit: %d); use a shorter KEEP",
                SHOW(w->name), WORKFLOWS_MAX);
    return false;
}

/* ---- Signals ---- */

static bool demand_room_for_signal(struct workflow *w)
{
    if (w->run.n_signals >= WORKFLOW_SIGNALS_MAX)
        jobs_refuse(w->f, "REFUSED workflow '%.*s' has too many signals that no step has consumed (limit: %d)",
                    SHOW(w->name), WORKFLOW_SIGNALS_MAX);
    else if (!w->exists && workflows_count(w->f, WORKFLOW_PENDING) >= WORKFLOWS_PENDING_MAX)
        jobs_refuse(w->f, "REFUSED workflow '%.*s' has not started, and too many others are pending (limit: %d)",
                    SHOW(w->name), WORKFLOWS_PENDING_MAX);
    else
        return workflow_demand_creation(w);
    return false;
}

static void store_signal(struct workflow *w, const struct job_args *a)
{
    const struct workflow_signal signal = {.name = a->text[ARG_SIGNAL],
                                           .payload = a->text[ARG_SIGNAL_PAYLOAD],
                                           .has_payload = a->has[ARG_SIGNAL_PAYLOAD],
                                           .type = (enum value_type)a->number[ARG_TYPE]};
    int64_t removal_ms = jobs_after_ms(w->f, a->has[ARG_KEEP] ? a->number[ARG_KEEP] : WORKFLOW_PENDING_MS_DEFAULT);
    if (w->run.state == WORKFLOW_PENDING && removal_ms > w->run.removal_ms)
        w->run.removal_ms = removal_ms;
    workflow_add_signal(w, &signal);
}

static void workflow_op_signal(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(f, c, &a))
        return;
    workflow_open(f, a.text[ARG_NAME], &w);
    if (w.run.state == WORKFLOW_DONE || w.run.state == WORKFLOW_CANCELED) {
        jobs_refuse(f, "REFUSED cannot signal workflow '%.*s': it is %s", SHOW(w.name),
                    workflow_state_name(w.run.state));
    } else if (workflow_step(&w, w.run.n_steps, &step) && step.state == STEP_WAITING &&
               bytes_equal(job_name_bytes(&step.name), a.text[ARG_SIGNAL])) {
        step.result_type = workflow_set_result(&w, step.position, &a);
        workflow_finish_step(&w, &step, STEP_DONE);
        workflow_save(&w);
        workflow_wake_job(&w, false);
        outcome_int(f->out, 1);
    } else if (demand_room_for_signal(&w)) {
        store_signal(&w, &a);
        workflow_save(&w);
        outcome_int(f->out, 0);
    }
}

/* ---- Ending a run ---- */

static void workflow_op_cancel(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(f, c, &a) || !workflow_demand(f, &a, &w))
        return;
    outcome_int(f->out, !workflow_state_is_finished(w.run.state));
    if (workflow_state_is_finished(w.run.state))
        return;
    workflow_interrupt(&w, bytes_of_text("the workflow was canceled"));
    workflow_clear_text(&w, 0, WORKFLOW_ERROR);
    workflow_leave(&w, WORKFLOW_CANCELED);
    workflow_save(&w);
    workflow_wake_job(&w, false);
}

static void workflow_op_delete(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(f, c, &a))
        return;
    bool exists = workflow_open(f, a.text[ARG_NAME], &w);
    bool is_under_way = w.run.state != WORKFLOW_PENDING && !workflow_state_is_finished(w.run.state);
    if (is_under_way && !a.has[ARG_FORCE]) {
        jobs_refuse(f, "REFUSED workflow '%.*s' is %s; cancel it first, or use FORCE", SHOW(w.name),
                    workflow_state_name(w.run.state));
        return;
    }
    if (exists)
        workflow_delete(&w);
    if (is_under_way)
        workflow_cancel_job(&w);
    outcome_int(f->out, exists);
}

/* ---- Letting a run continue ---- */

/* Is there room in the queue to revive the run's job? False: the error has been replied. */
static bool demand_room_for_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->run.queue_len == 0 || !job_queue_open(w->f, workflow_queue_name(&w->run), &q) ||
        job_queue_unfinished(&q) < q.fields[QUEUE_MAX_JOBS] ||
        !job_queue_find(&q, job_name_bytes(&w->run.job_id), &job) ||
        (job.state != JOB_DEAD && job.state != JOB_CANCELED))
        return true;
    if (users_caller_sees(w->f, q.name))
        jobs_refuse(w->f, "QUEUEFULL queue '%.*s' has no room for the job of workflow '%.*s' (limit: %lld)",
                    SHOW(q.name), SHOW(w->name), (long long)q.fields[QUEUE_MAX_JOBS]);
    else
        jobs_refuse(w->f, "QUEUEFULL the queue of workflow '%.*s' has no room for its job", SHOW(w->name));
    return false;
}

/* Saves a run whose last step has changed. A worker that holds it keeps it. */
static void resume(struct workflow *w)
{
    if (w->run.state != WORKFLOW_RUNNING)
        workflow_leave(w, WORKFLOW_IDLE);
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_save(w);
    workflow_wake_job(w, true);
    outcome_int(w->f->out, 1);
}

static void rewind_to(struct workflow *w, uint32_t position)
{
    workflow_delete_steps(w, position);
    workflow_leave(w, WORKFLOW_IDLE);
}

/* A sleep or a wait that has not ended keeps its deadline. */
static void start_over(struct workflow *w, struct workflow_step *step)
{
    if (step->state == STEP_EXPIRED) {
        rewind_to(w, step->position);
    } else if (step->kind == STEP_KIND_STEP && step->state != STEP_DONE && step->state != STEP_SKIPPED) {
        step->state = STEP_READY;
        step->failures = step->interruptions = 0;
        step->due_ms = ROW_NO_EXPIRY;
        step->finished_ms = 0;
        workflow_put_step(w, step);
    }
}

/* False: the run needs no change. */
static bool retry_last_step(struct workflow *w)
{
    struct workflow_step step;
    bool is_outcome = workflow_state_is_outcome(w->run.state);
    if (!workflow_step(w, w->run.n_steps, &step))
        return is_outcome;
    if (is_outcome || (w->run.state == WORKFLOW_IDLE && step.state == STEP_FAILED))
        start_over(w, &step);
    else if (step.state == STEP_WAITING)
        rewind_to(w, step.position);
    else if (workflow_step_blocks(&step))
        workflow_end_delay(w, &step);
    else
        return false;
    return true;
}

/* A run that is done stays done, so that its effects happen once. */
static void workflow_op_retry(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(f, c, &a) || !workflow_demand(f, &a, &w))
        return;
    uint32_t position = (uint32_t)a.number[ARG_FROMSTEP];
    if (w.run.state == WORKFLOW_DONE) {
        outcome_int(f->out, 0);
    } else if (position > w.run.n_steps) {
        jobs_refuse(f, "NOTFOUND workflow '%.*s' has no step %u; it has %u steps", SHOW(w.name), position,
                    w.run.n_steps);
    } else if (demand_room_for_job(&w)) {
        if (position > 0)
            rewind_to(&w, position);
        if (position > 0 || retry_last_step(&w))
            resume(&w);
        else
            outcome_int(f->out, workflow_wake_job(&w, true));
    }
}

/* A worker may have acted on the failure of its step already, so that step stays as it is. */
static bool can_skip(const struct workflow *w, const struct workflow_step *step)
{
    if (w->run.state == WORKFLOW_RUNNING)
        return !workflow_step_is_finished(step);
    return w->run.state != WORKFLOW_DONE && step->state != STEP_DONE && step->state != STEP_SKIPPED;
}

static void workflow_op_skip(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(f, c, &a) || !workflow_demand(f, &a, &w))
        return;
    if (!workflow_step(&w, w.run.n_steps, &step) || !can_skip(&w, &step)) {
        outcome_int(f->out, 0);
    } else if (step.state == STEP_RUNNING) {
        jobs_refuse(f, "REFUSED a worker is executing step %u ('%.*s') of workflow '%.*s'; cancel the workflow first",
                    step.position, SHOW(step.name), SHOW(w.name));
    } else if (demand_room_for_job(&w)) {
        step.result_type = workflow_set_result(&w, step.position, &a);
        workflow_finish_step(&w, &step, STEP_SKIPPED);
        resume(&w);
    }
}

const struct op_row workflow_ops[] = {
    {OP_WORKFLOW_SIGNAL, workflow_op_signal, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_CANCEL, workflow_op_cancel, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_RETRY, workflow_op_retry, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_SKIP, workflow_op_skip, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_DELETE, workflow_op_delete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
