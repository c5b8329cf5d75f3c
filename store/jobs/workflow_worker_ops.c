/* workflow_worker_ops.c - the commands of a worker. The token of a start is a new revision, so tokens only grow, and a
 * worker that has lost its run can no longer change it. Each command checks everything before its first change. */
#include "store/jobs/job_holds.h"
#include "store/jobs/queue_ops.h"
#include "store/coordination/session.h"
#include "store/jobs/workflow_ops.h"
#include "store/jobs/workflow_rules.h"

#define BACKOFF_MS_DEFAULT 1000
#define MAX_BACKOFF_MS_DEFAULT 300000

/* ---- Starting ---- */

/* Checks QUEUE, ID and TOKEN. False: the error has been replied. */
static bool demand_job(struct family *f, const struct job_args *a)
{
    struct job_queue q;
    struct job job;
    struct job_key unused;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    if (a->has[ARG_QUEUE] != a->has[ARG_ID] || a->has[ARG_ID] != a->has[ARG_TOKEN]) {
        jobs_refuse(f, "ERR syntax error: give QUEUE, ID and TOKEN together");
        return false;
    }
    if (!a->has[ARG_QUEUE])
        return true;
    job_queue_open(f, a->text[ARG_QUEUE], &q);
    if (!job_queue_find(&q, a->text[ARG_ID], &job) || !queue_job_is_held(&job, token))
        jobs_refuse(f, "STALETOKEN token %llu does not hold job '%.*s' of queue '%.*s'", (unsigned long long)token,
                    SHOW(a->text[ARG_ID]), SHOW(q.name));
    else if (workflows_of_job(f, token, &unused) >= WORKFLOWS_PER_JOB_MAX)
        jobs_refuse(f, "REFUSED job '%.*s' of queue '%.*s' runs too many workflows at once (limit: %d)", SHOW(job.id),
                    SHOW(q.name), WORKFLOWS_PER_JOB_MAX);
    else
        return true;
    return false;
}

static bool demand_room_to_run(struct workflow *w, uint64_t session)
{
    if (workflows_count(w->f, WORKFLOW_RUNNING) < WORKFLOWS_RUNNING_MAX)
        return job_holds_have_room(w->f, session) && workflow_demand_creation(w);
    jobs_refuse(w->f, "REFUSED cannot start workflow '%.*s': too many workflows are running (limit: %d)", SHOW(w->name),
                WORKFLOWS_RUNNING_MAX);
    return false;
}

static void begin_run(struct workflow *w, const struct job_args *a, uint64_t session)
{
    struct workflow_run *run = &w->run;
    workflow_untie_job(w);
    run->state = WORKFLOW_RUNNING;
    run->starts++;
    run->session = session;
    run->token = ++*w->f->revision;
    run->job_token = (uint64_t)a->number[ARG_TOKEN];
    job_name_set(&run->job_id, a->text[ARG_ID]);
    run->queue_len = (uint16_t)a->text[ARG_QUEUE].len;
    if (run->queue_len > 0)
        memcpy(run->queue, a->text[ARG_QUEUE].base, run->queue_len);
    if (a->has[ARG_KEEP])
        run->keep_ms = a->number[ARG_KEEP];
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_save(w);
}

static void workflow_op_start(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    uint64_t session = (uint64_t)c->nums[JOB_NUM_SESSION];
    if (!jobs_read_args(f, c, &a) || !session_touch(f, session) || !demand_job(f, &a))
        return;
    workflow_open(f, a.text[ARG_NAME], &w);
    if (w.run.state == WORKFLOW_RUNNING) {
        jobs_wait(f, (struct job_topic){.kind = TOPIC_WORKFLOW_START, .name = w.name}, a.number[ARG_WAIT]);
    } else if (workflow_state_is_outcome(w.run.state)) {
        workflow_reply_run(&w, false);
    } else if (demand_room_to_run(&w, session)) {
        begin_run(&w, &a, session);
        workflow_reply_run(&w, false);
    }
}

/* Reads the arguments, and opens the run that the token holds. False: the error has been replied. */
static bool demand_held(struct family *f, const struct command *c, struct job_args *a, struct workflow *w)
{
    if (!jobs_read_args(f, c, a))
        return false;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    bool exists = workflow_open(f, a->text[ARG_NAME], w);
    if (workflow_is_held(w, token))
        return true;
    jobs_refuse(f, "STALETOKEN token %llu does not hold workflow '%.*s', which is %s%s", (unsigned long long)token,
                SHOW(w->name), exists ? workflow_state_name(w->run.state) : "gone",
                w->run.state == WORKFLOW_RUNNING ? " under another token" : "");
    return false;
}

/* ---- Beginning a step ---- */

/* May a step be added at this position, or the run finish there? False: the error has been replied. */
static bool demand_next(struct workflow *w, uint32_t position)
{
    struct workflow_step last;
    if (position > w->run.n_steps + 1)
        jobs_refuse(w->f, "REFUSED workflow '%.*s' has %u steps, so step %u is missing", SHOW(w->name), w->run.n_steps,
                    w->run.n_steps + 1);
    else if (workflow_step(w, w->run.n_steps, &last) && !workflow_step_is_finished(&last))
        jobs_refuse(w->f, "REFUSED step %u ('%.*s') of workflow '%.*s' has not finished: its state is %s",
                    last.position, SHOW(last.name), SHOW(w->name), workflow_step_state_name(last.state));
    else
        return true;
    return false;
}

/* `instead` and `name` describe what the worker does at the position of that step. */
static void refuse_mismatch(struct workflow *w, const struct workflow_step *step, const char *instead,
                            struct bytes name)
{
    jobs_refuse(w->f,
                "STEPMISMATCH step %u of workflow '%.*s' is recorded as %s '%.*s', but the worker now %s%s%.*s%s; run "
                "the earlier code, or retry the workflow from step %u",
                step->position, SHOW(w->name), workflow_step_kind_name(step->kind), SHOW(step->name), instead,
                name.len > 0 ? " '" : "", SHOW(name), name.len > 0 ? "'" : "", step->position);
}

/* It doubles with each failure. */
static int64_t backoff_ms(const struct job_args *a, uint32_t failures)
{
    int64_t first_ms = a->has[ARG_BACKOFF] ? a->number[ARG_BACKOFF] : BACKOFF_MS_DEFAULT;
    int64_t max_ms = a->has[ARG_MAXBACKOFF] ? a->number[ARG_MAXBACKOFF] : MAX_BACKOFF_MS_DEFAULT;
    return jobs_backoff_ms(first_ms, max_ms, failures + 1);
}

static void begin_attempt(struct workflow *w, struct workflow_step *step, const struct job_args *a)
{
    step->state = STEP_RUNNING;
    step->attempt++;
    step->attempts = a->has[ARG_ATTEMPTS] ? (uint32_t)a->number[ARG_ATTEMPTS] : 1;
    step->stops_if_interrupted = a->number[ARG_IFINTERRUPTED] != 0;
    step->backoff_ms = backoff_ms(a, step->failures);
    step->due_ms = a->number[ARG_TIMEOUT] > 0 ? jobs_after_ms(w->f, a->number[ARG_TIMEOUT]) : ROW_NO_EXPIRY;
    workflow_put_step(w, step);
}

static void add_step(struct workflow *w, enum workflow_step_kind kind, const struct job_args *a,
                     struct workflow_step *ret)
{
    static const enum workflow_step_state first_states[STEP_KINDS] = {STEP_READY, STEP_SLEEPING, STEP_WAITING};
    enum job_arg duration = kind == STEP_KIND_SLEEP ? ARG_DURATION : ARG_TIMEOUT;
    *ret = (struct workflow_step){.position = w->run.n_steps + 1,
                                  .kind = kind,
                                  .state = first_states[kind],
                                  .due_ms = a->has[duration] ? jobs_after_ms(w->f, a->number[duration]) : ROW_NO_EXPIRY,
                                  .started_ms = jobs_time_ms(w->f)};
    job_name_set(&ret->name, a->text[kind == STEP_KIND_WAIT ? ARG_SIGNAL : ARG_STEP]);
    workflow_put_step(w, ret);
    if (kind == STEP_KIND_WAIT && workflow_take_signal(w, ret))
        workflow_finish_step(w, ret, STEP_DONE);
}

/* Does what is possible now, without waiting for the timer. Returns whether the step has changed. */
static bool advance(struct workflow *w, struct workflow_step *step, const struct job_args *a)
{
    bool is_due = workflow_step_blocks(step) && step->due_ms <= jobs_after_ms(w->f, 0);
    if (is_due)
        workflow_end_delay(w, step);
    bool begins = step->state == STEP_READY || step->state == STEP_INTERRUPTED;
    if (begins)
        begin_attempt(w, step, a);
    return is_due || begins;
}

static void workflow_op_step(struct family *f, const struct command *c)
{
    static const char *const verbs[STEP_KINDS] = {"runs step", "runs sleep", "waits for"};
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_held(f, c, &a, &w))
        return;
    enum workflow_step_kind kind = c->op == OP_WORKFLOW_SLEEP   ? STEP_KIND_SLEEP
                                   : c->op == OP_WORKFLOW_AWAIT ? STEP_KIND_WAIT
                                                                : STEP_KIND_STEP;
    struct bytes name = a.text[kind == STEP_KIND_WAIT ? ARG_SIGNAL : ARG_STEP];
    uint32_t position = (uint32_t)a.number[ARG_POSITION];
    bool is_new = !workflow_step(&w, position, &step);
    if (is_new && !demand_next(&w, position))
        return;
    if (is_new) {
        add_step(&w, kind, &a, &step);
    } else if (step.kind != kind || !bytes_equal(job_name_bytes(&step.name), name)) {
        refuse_mismatch(&w, &step, verbs[kind], name);
        return;
    }
    if (advance(&w, &step, &a) || is_new)
        workflow_save(&w);
    if (workflow_step_blocks(&step))
        jobs_wait(f, (struct job_topic){.kind = TOPIC_WORKFLOW_STEP, .name = w.name, .number = w.run.token},
                  a.number[ARG_WAIT]);
    else
        workflow_reply_step(&w, &step, false);
}

/* ---- The running step ---- */

/* demand_held(), and the step at the command's position must be running. */
static bool demand_running(struct family *f, const struct command *c, struct job_args *a, struct workflow *w,
                           struct workflow_step *step)
{
    if (!demand_held(f, c, a, w))
        return false;
    uint32_t position = (uint32_t)a->number[ARG_POSITION];
    if (!workflow_step(w, position, step))
        jobs_refuse(f, "REFUSED step %u of workflow '%.*s' has not begun", position, SHOW(w->name));
    else if (step->state != STEP_RUNNING)
        jobs_refuse(f, "%s step %u ('%.*s') of workflow '%.*s' is not running: its state is %s",
                    step->state == STEP_DONE ? "COMPLETED" : "REFUSED", position, SHOW(step->name), SHOW(w->name),
                    workflow_step_state_name(step->state));
    else
        return true;
    return false;
}

static void workflow_op_checkpoint(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_running(f, c, &a, &w, &step))
        return;
    step.checkpoint_type = (enum value_type)a.number[ARG_TYPE];
    workflow_put_step(&w, &step);
    workflow_set_text(&w, step.position, WORKFLOW_CHECKPOINT, a.text[ARG_CHECKPOINT]);
    workflow_save(&w);
    outcome_ok(f->out);
}

static void workflow_op_complete(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_running(f, c, &a, &w, &step))
        return;
    step.result_type = workflow_set_result(&w, step.position, &a);
    workflow_finish_step(&w, &step, STEP_DONE);
    workflow_save(&w);
    outcome_ok(f->out);
}

static void workflow_op_fail(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_running(f, c, &a, &w, &step))
        return;
    int64_t delay_ms = a.has[ARG_DELAY] ? a.number[ARG_DELAY] : step.backoff_ms;
    workflow_fail_attempt(&w, &step, a.text[ARG_REASON], a.has[ARG_FINAL] ? -1 : delay_ms);
    workflow_save(&w);
    outcome_simple(f->out, workflow_step_state_name(step.state));
}

/* ---- Ending the hold ---- */

static void workflow_op_finish(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_held(f, c, &a, &w))
        return;
    uint32_t next = (uint32_t)a.number[ARG_STEPS] + 1;
    if (workflow_step(&w, next, &step)) {
        refuse_mismatch(&w, &step, "finishes before it", bytes_of_text(""));
    } else if (demand_next(&w, next)) {
        w.run.result_type = workflow_set_result(&w, 0, &a);
        workflow_leave(&w, WORKFLOW_DONE);
        workflow_save(&w);
        outcome_ok(f->out);
    }
}

static void workflow_op_abort(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_held(f, c, &a, &w))
        return;
    if (workflow_step(&w, w.run.n_steps, &step) && step.state == STEP_RUNNING)
        workflow_fail_attempt(&w, &step, a.text[ARG_REASON], -1);
    workflow_set_text(&w, 0, WORKFLOW_ERROR, jobs_truncate_reason(a.text[ARG_REASON]));
    workflow_leave(&w, WORKFLOW_FAILED);
    workflow_save(&w);
    outcome_ok(f->out);
}

static void workflow_op_release(struct family *f, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!demand_held(f, c, &a, &w))
        return;
    uint64_t job_token = w.run.job_token;
    if (a.has[ARG_SUSPEND] && job_token == 0) {
        jobs_refuse(f, "REFUSED cannot suspend workflow '%.*s': it is not tied to a job", SHOW(w.name));
        return;
    }
    if (a.has[ARG_REASON])
        workflow_interrupt(&w, a.text[ARG_REASON]);
    else if (workflow_step(&w, w.run.n_steps, &step) && step.state == STEP_RUNNING)
        workflow_interrupt(&w, bytes_of_text("the worker released the workflow"));
    else
        workflow_leave(&w, WORKFLOW_IDLE);
    workflow_save(&w);
    if (a.has[ARG_SUSPEND])
        workflow_suspend_job(&w, job_token);
    outcome_ok(f->out);
}

const struct op_row workflow_worker_ops[] = {
    {OP_WORKFLOW_START, workflow_op_start, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_STEP, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_CHECKPOINT, workflow_op_checkpoint, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_COMPLETE, workflow_op_complete, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_FAIL, workflow_op_fail, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_SLEEP, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_AWAIT, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_FINISH, workflow_op_finish, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_ABORT, workflow_op_abort, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_RELEASE, workflow_op_release, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
