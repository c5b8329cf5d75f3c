/* workflow_start_ops.c - the commands that create a run or give it to a worker. The token of a start is a new revision,
 * so tokens only grow, and a worker that has lost its run can no longer change it. Each command checks everything before
 * its first change. */
#include "store/coordination/lock_recovery.h"
#include "store/coordination/session.h"
#include "store/queues/queue_ops.h"
#include "store/records/job_holds.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"
#include <stdio.h>

/* Finds the job that ID and TOKEN name. False: the error has been replied. */
static bool demand_job(struct op_context *cx, const struct job_args *a, struct bytes queue, struct job_queue *q,
                       struct job *job)
{
    struct job_key unused;
    uint64_t token = (uint64_t)a->number[ARG_TOKEN];
    job_queue_open(cx, queue, q);
    if (!job_queue_find(q, a->text[ARG_ID], job) || !queue_job_is_held(job, token))
        jobs_refuse(cx, "STALETOKEN token %llu does not hold job '%.*s' of queue '%.*s'", (unsigned long long)token,
                    SHOW(a->text[ARG_ID]), SHOW(q->name));
    else if (workflows_of_job(cx, token, &unused) >= WORKFLOWS_PER_JOB_MAX)
        jobs_refuse(cx, "REFUSED job '%.*s' of queue '%.*s' runs too many workflows at once (limit: %d)", SHOW(job->id),
                    SHOW(q->name), WORKFLOWS_PER_JOB_MAX);
    else
        return true;
    return false;
}

static bool demand_room_to_run(struct workflow *w, uint64_t session)
{
    enum job_kind running = workflows_names_kind(WORKFLOW_RUNNING);
    if (job_names_allow(w->cx, running, WORKFLOWS_RUNNING_MAX))
        return job_holds_have_room(w->cx, session) && workflow_demand_creation(w);
    jobs_refuse(w->cx, "REFUSED cannot start workflow '%.*s': too many workflows are running (limit: %d)%s",
                SHOW(w->name), WORKFLOWS_RUNNING_MAX, job_names_reason(w->cx, running, WORKFLOWS_RUNNING_MAX).text);
    return false;
}

static void begin_run(struct workflow *w, const struct job_args *a, uint64_t session)
{
    struct workflow_run *run = &w->run;
    /* A signal that was stored at an earlier level has the meaning that it had then. */
    if (run->starts == 0 && run->n_signals == 0 && w->cx->level >= LEVEL_SEVENTH)
        run->began_strict = true;
    run->state = WORKFLOW_RUNNING;
    run->starts++;
    run->session = session;
    run->token = ++*w->cx->revision;
    run->job_token = (uint64_t)a->number[ARG_TOKEN];
    if (a->has[ARG_KEEP])
        run->keep_ms = a->number[ARG_KEEP];
    workflow_set_deadline(w, a);
    workflow_clear_text(w, 0, WORKFLOW_ERROR);
    workflow_save(w);
}

/* ---- WORKFLOW START ---- */

/* A job names the outermost run that it is executing. */
static void mark_job(struct workflow *w, const struct job_args *a)
{
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow marked;
    if (w->cx->level < LEVEL_FOURTH || !a->has[ARG_QUEUE] || !job_queue_open(w->cx, a->text[ARG_QUEUE], &q) ||
        !job_queue_find(&q, a->text[ARG_ID], &job) || (job.flags & JOB_IS_RUN))
        return;
    if (workflow_job_open_run(&q, &job, &name, &marked) &&
        (bytes_equal(marked.name, w->name) || marked.run.job_token == job.token))
        return;
    workflow_job_mark(w, &q, &job);
    job_queue_close(&q);
}

/* A run that is kept only for its job does not exist for anybody else. */
static void delete_if_overdue(struct workflow *w, struct bytes queue, const struct job *job)
{
    if (!w->run.is_overdue || workflow_job_is_tied(w, queue, job))
        return;
    workflow_delete(w);
    workflow_open(w->cx, w->name, w);
}

static void start(struct workflow *w, const struct job_args *a, const struct job *job, uint64_t session)
{
    delete_if_overdue(w, a->text[ARG_QUEUE], job);
    bool is_retried = w->run.state == WORKFLOW_FAILED && job->retried_ms != 0 &&
                      job->retried_ms >= w->run.finished_ms && workflow_retry_repeats_writes(w) == 0;
    is_retried = (is_retried || w->run.has_bug) && workflow_may_continue(w);
    if (!workflow_state_is_outcome(w->run.state) || is_retried) {
        if (!demand_room_to_run(w, session))
            return;
        if (is_retried)
            workflow_retry(w);
        if (is_retried || w->run.starts == 0)
            workflow_events_add(w, is_retried ? RUN_RETRIED : RUN_STARTED,
                                is_retried || a->has[ARG_QUEUE] ? VIA_WORKER : VIA_COMMAND);
        workflow_job_untie(w);
        workflow_job_tie(w, a->text[ARG_QUEUE], job);
        begin_run(w, a, session);
    }
    mark_job(w, a);
    workflow_reply_to_worker(w, a);
}

/* After a recovery, a worker of the old cluster may still be executing a step. */
static bool may_have_old_worker(const struct workflow_run *run)
{
    return !workflow_state_is_finished(run->state) && (run->starts > 0 || run->has_locks);
}

static void workflow_op_start(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct job_queue q;
    struct job job = {0};
    uint64_t session = (uint64_t)c->nums[JOB_NUM_SESSION];
    if (!jobs_read_args(cx, c, &a) || !session_touch(cx, session))
        return;
    if (a.has[ARG_QUEUE] != a.has[ARG_ID] || a.has[ARG_ID] != a.has[ARG_TOKEN]) {
        jobs_refuse(cx, "ERR syntax error: give QUEUE, ID and TOKEN together");
        return;
    }
    if (a.has[ARG_QUEUE] && !demand_job(cx, &a, a.text[ARG_QUEUE], &q, &job))
        return;
    workflow_open(cx, a.text[ARG_NAME], &w);
    if (w.run.is_defined)
        jobs_refuse(cx, "REFUSED '%.*s' is the run of a defined workflow; only the worker of its job can resume it",
                    SHOW(w.name));
    else if (w.run.state == WORKFLOW_RUNNING)
        jobs_wait(cx, (struct job_topic){.kind = TOPIC_WORKFLOW_START, .name = w.name}, a.number[ARG_WAIT]);
    else if (!may_have_old_worker(&w.run) || lock_recovery_demand_over(cx))
        start(&w, &a, &job, session);
}

/* ---- Defined workflows ---- */

/* A pending run may have been canceled, and then retried. */
static bool has_never_started(const struct workflow_run *run)
{
    return run->state == WORKFLOW_PENDING ||
           ((run->state == WORKFLOW_CANCELED || run->state == WORKFLOW_IDLE) && run->starts == 0 && run->n_steps == 0);
}

/* Opens the run WORKFLOW:ID, which borrows `name`. False: the error has been replied. */
static bool demand_defined(struct op_context *cx, struct bytes workflow, struct bytes id, struct job_key *name,
                           struct workflow *ret)
{
    if (!workflow_job_name_run(workflow, id, name)) {
        jobs_refuse(cx, "TOOLARGE the name of the run, WORKFLOW:ID, has %zu bytes (limit: %d)", name->len,
                    JOB_NAME_BYTES_MAX);
        return false;
    }
    workflow_open(cx, job_key_bytes(name), ret);
    if (ret->run.is_defined ? bytes_equal(workflow_queue_name(&ret->run), workflow) : has_never_started(&ret->run))
        return true;
    jobs_refuse(cx, "REFUSED '%.*s' is the name of a run of another workflow; use another ID", SHOW(ret->name));
    return false;
}

/* False: the error has been replied. */
static bool demand_free_id(struct job_queue *q, const struct job *job)
{
    struct job other;
    if (bytes_begin(job_name_bytes(&job->id), JOB_AUTO_ID_PREFIX))
        jobs_refuse(q->cx, "ERR the ID '%.*s' begins with '" JOB_AUTO_ID_PREFIX "', which is reserved; add a prefix",
                    SHOW(job->id));
    else if (job_queue_find(q, job_name_bytes(&job->id), &other))
        jobs_refuse(q->cx, "REFUSED queue '%.*s' has a job '%.*s' without a run; use another ID, or remove that job",
                    SHOW(q->name), SHOW(job->id));
    else
        return true;
    return false;
}

static void workflow_op_create(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a))
        return;
    job_queue_open(cx, a.text[ARG_NAME], &q);
    queue_describe_job(cx, &a, &job);
    if (!a.has[ARG_ID])
        workflow_job_generate_id(&q, "run-", &job.id);
    if (!demand_defined(cx, q.name, job_name_bytes(&job.id), &name, &w))
        return;
    if (cx->level >= LEVEL_SEVENTH && !workflow_demand_not_final(&w))
        return;
    bool is_new = !w.run.is_defined;
    if (is_new && w.run.state == WORKFLOW_CANCELED) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' was canceled before it started; retry it first, or use another ID",
                    SHOW(w.name));
        return;
    }
    if (is_new) {
        if (!demand_free_id(&q, &job) || !workflow_demand_room(&w) || !queue_demand_room(&q, 1))
            return;
        workflow_create(&w);
        workflow_job_define(&w, &q, &job, a.has[ARG_INPUT] ? &a.text[ARG_INPUT] : NULL,
                            (enum value_type)a.number[ARG_TYPE]);
        w.run.keep_ms = a.has[ARG_KEEP] ? a.number[ARG_KEEP] : w.run.keep_ms;
        w.run.began_strict = w.run.began_strict || a.has[ARG_STRICT];
        w.run.insists_on_keep = cx->level >= LEVEL_SEVENTH && a.number[ARG_KEEP] == WORKFLOW_KEEP_MS_DEFAULT;
        workflow_set_deadline(&w, &a);
        workflow_events_add(&w, RUN_STARTED, VIA_COMMAND);
        workflow_job_put(&w, &q, &job);
        workflow_save(&w);
        job_queue_close(&q);
    }
    outcome_map(cx->out, 3);
    jobs_reply_text(cx, "name", w.name);
    jobs_reply_text(cx, "id", job_name_bytes(&job.id));
    jobs_reply_int(cx, "new", is_new);
}

static bool has_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return w->run.state == WORKFLOW_RUNNING || workflow_job_find(w, &q, &job);
}

/* A job that QUEUE PUT or a schedule has added becomes a run when it is first resumed. A generated ID can occur again
 * after QUEUE DELETE, so the name of such a run includes the job's time. False: the error has been replied. */
static bool adopt(struct job_queue *q, struct job *job, const struct job_args *a, struct job_key *name,
                  struct workflow *w)
{
    char id[JOB_ID_BYTES_MAX + 1];
    struct bytes text;
    snprintf(id, sizeof id, "%.*s-%lld", SHOW(job->id), (long long)job->created_ms);
    bool is_generated = bytes_begin(job_name_bytes(&job->id), JOB_AUTO_ID_PREFIX);
    if (!demand_defined(q->cx, q->name, is_generated ? bytes_of_text(id) : job_name_bytes(&job->id), name, w))
        return false;
    if (has_job(w)) {
        jobs_refuse(q->cx, "REFUSED workflow '%.*s' belongs to job '%.*s'; use another ID", SHOW(w->name),
                    SHOW(w->run.job_id));
        return false;
    }
    if (!demand_room_to_run(w, job->session))
        return false;
    workflow_events_adopt(w, q, job);
    if (!w->run.is_defined) {
        bool is_canceled = w->run.state == WORKFLOW_CANCELED;
        job_queue_text(q, job, JOB_PAYLOAD, &text);
        text = op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, text);
        workflow_job_define(w, q, job, &text, job->payload_type);
        w->run.keep_ms = a->has[ARG_KEEP] ? a->number[ARG_KEEP] : w->run.keep_ms;
        if (job_queue_text(q, job, JOB_PARENT, &text))
            workflow_set_text(w, 0, WORKFLOW_PARENT, op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, text));
        if (is_canceled)
            workflow_leave(w, WORKFLOW_CANCELED);
    }
    if (job->retried_ms != 0 && w->run.state != WORKFLOW_DONE && workflow_state_is_outcome(w->run.state))
        workflow_retry(w);
    workflow_job_tie(w, q->name, job);
    workflow_job_mark(w, q, job);
    workflow_close(w);
    job_queue_close(q);
    return true;
}

/* Only the worker knows the definition of a child run, or of a run that was created without KEEP. */
static bool takes_keep_of_definition(const struct workflow *w, const struct job *job)
{
    if (w->cx->level >= LEVEL_SIXTH && w->run.starts == 0 && (job->flags & JOB_IS_ITEM))
        return true;
    return w->cx->level >= LEVEL_SEVENTH && w->run.keep_ms == WORKFLOW_KEEP_MS_DEFAULT && !w->run.insists_on_keep;
}

static void workflow_op_resume(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a) || !demand_job(cx, &a, a.text[ARG_NAME], &q, &job))
        return;
    bool has_run = (job.flags & JOB_IS_RUN) && workflow_job_open_run(&q, &job, &name, &w);
    if (!has_run && (job.flags & JOB_IS_RUN)) {
        jobs_refuse(cx, "NOTFOUND the run of job '%.*s' of queue '%.*s' does not exist; import it, or cancel the job",
                    SHOW(job.id), SHOW(q.name));
        return;
    }
    if (!has_run && !adopt(&q, &job, &a, &name, &w))
        return;
    a.has[ARG_KEEP] = a.has[ARG_KEEP] && takes_keep_of_definition(&w, &job);
    if (w.run.starts == 0 && cx->level < LEVEL_SEVENTH)
        w.run.began_strict = a.has[ARG_STRICT];
    if (w.run.state == WORKFLOW_IDLE && !demand_room_to_run(&w, job.session))
        return;
    if (w.run.state == WORKFLOW_IDLE)
        begin_run(&w, &a, job.session);
    workflow_job_follow(&w);
    workflow_reply_to_worker(&w, &a);
}

const struct op_row workflow_start_ops[] = {
    {OP_WORKFLOW_START, workflow_op_start, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_CREATE, workflow_op_create, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_RESUME, workflow_op_resume, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {0},
};
