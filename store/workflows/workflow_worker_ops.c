/* workflow_worker_ops.c - the commands with which a worker ends a step or its hold, and the other ways in which a hold
 * ends. Each command checks everything before its first change. */
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_rules.h"

bool workflow_demand_held(struct op_context *cx, const struct command *c, struct job_args *a, struct workflow *w)
{
    if (!jobs_read_args(cx, c, a))
        return false;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    bool exists = workflow_open(cx, a->text[ARG_NAME], w);
    if (workflow_is_held(w, token))
        return true;
    jobs_refuse(cx, "STALETOKEN token %llu does not hold workflow '%.*s', which is %s%s", (unsigned long long)token,
                SHOW(w->name), exists ? workflow_state_name(w->run.state) : "gone",
                w->run.state == WORKFLOW_RUNNING ? " under another token" : "");
    return false;
}

bool workflow_demand_no_lost_lock(struct workflow *w)
{
    struct workflow_step step;
    if (!workflow_locks_awaited(w, &step) || step.state != STEP_DONE)
        return true;
    jobs_refuse(w->cx, "STALETOKEN workflow '%.*s' has lost lock '%.*s'", SHOW(w->name), SHOW(step.name));
    return false;
}

bool workflow_demand_tie(struct workflow *w)
{
    if (w->run.job_token == 0)
        jobs_refuse(w->cx, "REFUSED cannot suspend workflow '%.*s': it is not tied to a job", SHOW(w->name));
    return w->run.job_token != 0;
}

/* ---- The running step ---- */

bool workflow_demand_running(struct workflow *w, const struct workflow_step *step)
{
    if (step->state == STEP_RUNNING)
        return true;
    jobs_refuse(w->cx, "%s step %u ('%.*s') of workflow '%.*s' is not running: its state is %s",
                step->state == STEP_DONE ? "COMPLETED" : "REFUSED", step->position, SHOW(step->name), SHOW(w->name),
                workflow_step_state_name(step->state));
    return false;
}

/* workflow_demand_held(), and the step at the command's position must be running. */
static bool demand_running(struct op_context *cx, const struct command *c, struct job_args *a, struct workflow *w,
                           struct workflow_step *step)
{
    if (!workflow_demand_held(cx, c, a, w) || !workflow_demand_no_lost_lock(w))
        return false;
    uint32_t position = (uint32_t)a->number[ARG_POSITION];
    if (workflow_step(w, position, step))
        return workflow_demand_running(w, step);
    jobs_refuse(cx, "REFUSED step %u of workflow '%.*s' has not begun", position, SHOW(w->name));
    return false;
}

static void note_writes(const struct op_context *cx, struct workflow_step *step)
{
    step->has_writes = step->has_writes || (cx->level >= LEVEL_FOURTH && cx->nesting.at_once);
}

static void workflow_op_checkpoint(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_running(cx, c, &a, &w, &step))
        return;
    note_writes(cx, &step);
    step.checkpoint_type = (enum value_type)a.number[ARG_TYPE];
    workflow_put_step(&w, &step);
    workflow_set_text(&w, step.position, WORKFLOW_CHECKPOINT, a.text[ARG_CHECKPOINT]);
    workflow_save(&w);
    outcome_ok(cx->out);
}

/* A run that is ending may leave its worker with the end of a step. */
static void save_after_step(struct workflow *w)
{
    workflow_settle(w);
    workflow_save(w);
    workflow_job_follow(w);
}

void workflow_reply_to_complete(struct workflow *w, struct workflow_step *step, const struct job_args *a)
{
    note_writes(w->cx, step);
    step->result_type = workflow_set_result(w, step->position, a);
    workflow_finish_step(w, step, STEP_DONE);
    save_after_step(w);
    outcome_ok(w->cx->out);
}

static void workflow_op_complete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (demand_running(cx, c, &a, &w, &step))
        workflow_reply_to_complete(&w, &step, &a);
}

static struct past_attempt failure_of(const struct job_args *a)
{
    return (struct past_attempt){ATTEMPT_FAILED, .error = a->text[ARG_REASON], .trace = a->text[ARG_TRACE]};
}

static void workflow_op_fail(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_running(cx, c, &a, &w, &step))
        return;
    int64_t delay_ms = a.has[ARG_DELAY] ? a.number[ARG_DELAY] : step.backoff_ms;
    workflow_fail_attempt(&w, &step, failure_of(&a), a.has[ARG_FINAL] ? -1 : delay_ms);
    save_after_step(&w);
    outcome_simple(cx->out, workflow_step_state_name(step.state));
}

/* ---- Ending the hold ---- */

/* A step that must not simply be repeated leaves the decision to a person. A run that is ending has no use for the result
 * of its last ordinary step. */
static void stop_run(struct workflow *w, const struct job_args *a)
{
    struct workflow_step step;
    bool is_in_step = workflow_current_step(w, &step) && step.state == STEP_RUNNING;
    if (!is_in_step && !a->has[ARG_POSITION])
        workflow_record_attempt(w, NULL, failure_of(a));
    workflow_interrupt(w, a->text[ARG_REASON]);
    if (is_in_step && workflow_is_ending(w) && step.kind != STEP_KIND_UNDO) {
        workflow_settle(w);
        return;
    }
    bool may_try_again = w->run.state == WORKFLOW_IDLE;
    workflow_set_text(w, 0, WORKFLOW_ERROR, jobs_truncate_reason(a->text[ARG_REASON]));
    workflow_leave(w, WORKFLOW_STOPPED);
    bool has_failed_step = w->cx->level >= LEVEL_SEVENTH && a->has[ARG_POSITION];
    w->run.has_bug = may_try_again && a->has[ARG_BUG] && !has_failed_step;
}

/* A retry repeats the current step. The worker may have run other steps before it came to this failed one. */
static void make_current(struct workflow *w, uint32_t position)
{
    struct workflow_step step;
    if (workflow_current_step(w, &step) && !workflow_step_blocks(&step) && step.state != STEP_RUNNING &&
        workflow_step(w, position, &step) && (step.state == STEP_FAILED || step.state == STEP_EXPIRED))
        w->run.current = position;
}

static void fail_run(struct workflow *w, const struct job_args *a)
{
    struct workflow_step step;
    bool is_in_step = workflow_current_step(w, &step) && step.state == STEP_RUNNING;
    if (is_in_step)
        workflow_fail_attempt(w, &step, failure_of(a), -1);
    else if (a->has[ARG_TRACE])
        workflow_record_attempt(w, NULL, failure_of(a));
    if (is_in_step || !workflow_is_ending(w)) {
        workflow_fail(w, a->text[ARG_REASON]);
    } else { /* The worker cannot reach the next undo step, and another start would fail in the same way. */
        workflow_set_text(w, 0, WORKFLOW_ERROR, jobs_truncate_reason(a->text[ARG_REASON]));
        workflow_leave(w, WORKFLOW_STOPPED);
    }
}

static void workflow_op_abort(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!workflow_demand_held(cx, c, &a, &w))
        return;
    if (workflow_is_strict(&w))
        make_current(&w, (uint32_t)a.number[ARG_POSITION]);
    if (a.has[ARG_BUG] || (workflow_is_strict(&w) && !a.has[ARG_UNDO]))
        stop_run(&w, &a);
    else
        fail_run(&w, &a);
    workflow_save(&w);
    workflow_job_follow(&w);
    outcome_ok(cx->out);
}

static void workflow_op_release(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!workflow_demand_held(cx, c, &a, &w))
        return;
    uint64_t job_token = w.run.job_token;
    if (a.has[ARG_SUSPEND] && !workflow_demand_tie(&w))
        return;
    if (a.has[ARG_REASON])
        workflow_interrupt(&w, a.text[ARG_REASON]);
    else if (workflow_current_step(&w, &step) && step.state == STEP_RUNNING)
        workflow_interrupt(&w, bytes_of_text("the worker released the workflow"));
    else
        workflow_leave(&w, WORKFLOW_IDLE);
    workflow_settle(&w);
    workflow_save(&w);
    if (a.has[ARG_SUSPEND])
        workflow_job_suspend(&w, job_token);
    outcome_ok(cx->out);
}

/* ---- The cluster ends the hold ---- */

static void lose(struct op_context *cx, struct bytes name, const char *reason)
{
    struct workflow w;
    if (!workflow_open(cx, name, &w))
        return; /* A read has failed, and the store stops. */
    workflow_interrupt(&w, bytes_of_text(reason));
    workflow_settle(&w);
    workflow_save(&w);
}

void workflow_worker_lost(struct op_context *cx, struct bytes name)
{
    lose(cx, name, "the worker's session ended");
}

void workflow_job_ended(struct op_context *cx, uint64_t job_token)
{
    struct job_key name;
    for (unsigned n = 0; n < WORKFLOWS_PER_JOB_MAX && workflows_of_job(cx, job_token, &name) > 0; n++)
        lose(cx, job_key_bytes(&name), "the worker lost its job");
}

const struct op_row workflow_worker_ops[] = {
    {OP_WORKFLOW_CHECKPOINT, workflow_op_checkpoint, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_COMPLETE, workflow_op_complete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_FAIL, workflow_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_ABORT, workflow_op_abort, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_RELEASE, workflow_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
