/* workflow_job.c - a run names its job by queue and ID, and from feature level 4 the job names its run. Either may have
 * been deleted or replaced, so each use of a reference checks it. */
#include "store/workflows/workflow_job.h"
#include "store/queues/job_groups.h"
#include "store/queues/job_links.h"
#include "store/queues/job_owner.h"
#include "store/queues/queue_ops.h"
#include "store/schedules/schedule_jobs.h"
#include "store/text/number.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_retry.h"
#include "store/workflows/workflow_rules.h"

#define UNTIED_DELAY_MS 60000 /* Not 0, because two suspended jobs of one run would wake each other without a pause. */
#define DEFINED_ATTEMPTS 10   /* In a row that end without any progress, before a defined run stops. */
#define EXCUSES_MAX 100       /* In one sleep or wait. Code that crashes before it gets there must not loop forever. */
#define ANCESTOR_CHECK_MS 60000 /* An ancestor that gets its lock back does not wake all its descendants. */

/* ---- From the run to its job ---- */

bool workflow_job_is_tied(const struct workflow *w, struct bytes queue, const struct job *job)
{
    const struct workflow_run *run = &w->run;
    return bytes_equal(workflow_queue_name(run), queue) &&
           bytes_equal(job_name_bytes(&run->job_id), job_name_bytes(&job->id)) &&
           (w->cx->level < LEVEL_FOURTH || run->job_created_ms == 0 || job->created_ms <= run->job_created_ms) &&
           (!run->is_defined ||
            ((job->flags & JOB_IS_RUN) && (run->job_created_ms == 0 || job->created_ms == run->job_created_ms)));
}

bool workflow_job_find(struct workflow *w, struct job_queue *ret_queue, struct job *ret)
{
    return w->run.queue_len > 0 && job_queue_open(w->cx, workflow_queue_name(&w->run), ret_queue) &&
           job_queue_find(ret_queue, job_name_bytes(&w->run.job_id), ret) &&
           workflow_job_is_tied(w, ret_queue->name, ret);
}

static int64_t blocked_for_ms(struct workflow *w)
{
    struct workflow_step step;
    if (workflow_locks_awaited(w, &step) && workflow_step_regains_lock(&step))
        return JOB_MS_MAX;
    if (workflow_gaps_above(w))
        return ANCESTOR_CHECK_MS;
    if (!workflow_current_step(w, &step) || !workflow_step_blocks(&step))
        return 0;
    int64_t left_ms = step.state == STEP_MAPPING ? JOB_MS_MAX : step.due_ms - jobs_after_ms(w->cx, 0);
    return left_ms < 0 ? 0 : left_ms < JOB_MS_MAX ? left_ms : JOB_MS_MAX;
}

static void copy_text(struct workflow *w, enum workflow_text from, struct job_queue *q, const struct job *job,
                      enum job_text to)
{
    struct bytes text;
    if (workflow_text(w, 0, from, &text))
        job_queue_set_text(q, job, to, op_scratch_copy(w->cx, SCRATCH_JOB_TEXT, text));
}

/* A start retries a failed run if its job has been retried since. That must not hit a run that is only ending. */
static void start_over(struct workflow *w, struct job_queue *q, struct job *job, int64_t delay_ms)
{
    if (w->cx->level >= LEVEL_FOURTH && job_state_is_finished(job->state) && !workflow_is_ending(w) &&
        w->run.state != WORKFLOW_FAILED)
        job->retried_ms = jobs_time_ms(w->cx);
    job->attempt = 0;
    job->finished_ms = 0;
    job_queue_requeue(q, job, delay_ms);
}

/* Returns whether the job has changed. */
static bool follow(struct workflow *w, struct job_queue *q, struct job *job)
{
    static const enum job_state outcomes[WORKFLOW_STATES] = {[WORKFLOW_STOPPED] = JOB_DEAD,
                                                             [WORKFLOW_DONE] = JOB_DONE,
                                                             [WORKFLOW_FAILED] = JOB_DEAD,
                                                             [WORKFLOW_CANCELED] = JOB_CANCELED};
    if (workflow_state_is_outcome(w->run.state)) {
        bool is_failed = w->run.state == WORKFLOW_FAILED;
        if (is_failed ? w->cx->level >= LEVEL_SEVENTH && job->state == JOB_CANCELED
                      : job->state == outcomes[w->run.state])
            return false;
        job->result_type = w->run.result_type;
        copy_text(w, WORKFLOW_RESULT, q, job, JOB_RESULT);
        copy_text(w, WORKFLOW_ERROR, q, job, JOB_ERROR);
        job_queue_finish(q, job, outcomes[w->run.state]);
        return true;
    }
    int64_t delay_ms = blocked_for_ms(w);
    if (delay_ms == 0 ? job->state == JOB_WAITING
                      : job->state == JOB_DELAYED && job->at_ms <= jobs_after_ms(w->cx, delay_ms))
        return false;
    start_over(w, q, job, delay_ms);
    return true;
}

static bool follow_closed(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->run.state == WORKFLOW_RUNNING || !workflow_job_find(w, &q, &job) || !follow(w, &q, &job))
        return false;
    job_queue_close(&q);
    return true;
}

void workflow_job_follow(struct workflow *w)
{
    if (w->run.is_defined)
        follow_closed(w);
}

/* A run is about to suspend that job. The steps in which it is nested begin again later, and count no interruption.
 * True: one of them will not begin again because its run is ending, so the job must not wait. */
static bool suspend_tied_runs(struct op_context *cx, uint64_t job_token)
{
    bool is_ending = false;
    struct job_key name;
    struct workflow w;
    struct workflow_step step;
    for (unsigned n = 0; n < WORKFLOWS_PER_JOB_MAX && workflows_of_job(cx, job_token, &name) > 0; n++) {
        if (!workflow_open(cx, job_key_bytes(&name), &w))
            break; /* A read has failed, and the store stops. */
        bool is_in_step = workflow_current_step(&w, &step) && step.state == STEP_RUNNING;
        is_ending = is_ending || (is_in_step && workflow_is_ending(&w) && step.kind != STEP_KIND_UNDO);
        if (is_in_step && step.stops_if_interrupted) {
            workflow_interrupt(&w, bytes_of_text("a workflow inside the step has suspended the job"));
        } else {
            if (is_in_step)
                workflow_move_step(&w, &step, STEP_READY, ROW_NO_EXPIRY);
            workflow_leave(&w, WORKFLOW_IDLE);
        }
        workflow_settle(&w);
        workflow_save(&w);
    }
    return is_ending;
}

void workflow_job_suspend(struct workflow *w, uint64_t job_token)
{
    struct job_queue q;
    struct job job;
    bool is_needed_now = w->cx->level >= LEVEL_FOURTH && job_token != 0 && suspend_tied_runs(w->cx, job_token);
    if (w->run.is_defined) {
        follow_closed(w);
        return;
    }
    int64_t delay_ms = is_needed_now ? 0 : blocked_for_ms(w);
    if (!workflow_job_find(w, &q, &job) || !queue_job_is_held(&job, job_token))
        return;
    job.attempt--;
    job_queue_requeue(&q, &job, delay_ms);
    job_queue_close(&q);
}

/* Another job may have taken the ID, and the run then keeps its name under a new ID. */
static bool replace_job(struct workflow *w)
{
    struct job_queue q;
    struct job other,
        job = {
            .id = w->run.job_id, .timeout_ms = -1, .at_ms = jobs_after_ms(w->cx, 0), .created_ms = jobs_time_ms(w->cx)};
    job_queue_open(w->cx, workflow_queue_name(&w->run), &q);
    if (!job_queue_create(&q))
        return false;
    if (job_queue_find(&q, job_name_bytes(&job.id), &other) || bytes_begin(job_name_bytes(&job.id), JOB_AUTO_ID_PREFIX))
        workflow_job_generate_id(&q, "run-", &job.id);
    struct bytes group, parent;
    if (w->cx->level >= LEVEL_FIFTH && workflow_text(w, 0, WORKFLOW_GROUP, &group))
        job_name_set(&job.group, group);
    job.flags = workflow_text(w, 0, WORKFLOW_PARENT, &parent) ? JOB_IS_ITEM : 0;
    parent = op_scratch_copy(w->cx, SCRATCH_JOB_TEXT, parent);
    workflow_job_put(w, &q, &job);
    if (job.flags & JOB_IS_ITEM)
        job_queue_set_text(&q, &job, JOB_PARENT, parent);
    job_queue_close(&q);
    workflow_close(w);
    return true;
}

bool workflow_job_wake(struct workflow *w, bool revives)
{
    struct job_queue q;
    struct job job;
    if (w->run.state == WORKFLOW_RUNNING)
        return false;
    if (!workflow_job_find(w, &q, &job))
        return w->run.is_defined && revives && w->run.state == WORKFLOW_IDLE && replace_job(w);
    if (w->run.is_defined)
        return follow_closed(w);
    if (workflow_job_cancel_if_final(&q, &job)) {
        job_queue_close(&q);
        return true;
    }
    bool starts_over = revives && (job.state == JOB_DEAD || job.state == JOB_CANCELED);
    if (!starts_over && job.state != JOB_DELAYED)
        return false;
    if (starts_over)
        start_over(w, &q, &job, 0);
    else
        job_queue_requeue(&q, &job, 0);
    job_queue_close(&q);
    return true;
}

/* Only an import leaves such a step. Its job is still delayed. */
static bool must_request_lock(struct workflow *w)
{
    struct workflow_step step;
    return w->cx->level >= LEVEL_FIFTH && workflow_current_step(w, &step) && step.kind == STEP_KIND_LOCK &&
           step.state == STEP_READY;
}

void workflow_job_untie(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    int64_t latest_ms = jobs_after_ms(w->cx, UNTIED_DELAY_MS);
    if (!workflow_job_find(w, &q, &job) || job.state != JOB_DELAYED || job.at_ms <= latest_ms ||
        (blocked_for_ms(w) == 0 && !must_request_lock(w)))
        return;
    job_queue_move(&q, &job, JOB_DELAYED, latest_ms);
    job_queue_close(&q);
}

bool workflow_job_needs_run(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return !w->run.is_defined && workflow_job_find(w, &q, &job) && job.state != JOB_DONE;
}

bool workflow_job_is_in_order(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    return w->run.is_defined && workflow_job_find(w, &q, &job) && job_groups_is_ordered(&q, &job);
}

/* ---- Tying ---- */

bool workflow_job_name_run(struct bytes queue, struct bytes id, struct job_key *ret)
{
    ret->len = 0;
    job_key_add(ret, queue);
    job_key_add_number(ret, ':', 1);
    job_key_add(ret, id);
    return ret->len <= JOB_NAME_BYTES_MAX;
}

/* An import can bring IDs from a cluster whose revision was higher. */
void workflow_job_generate_id(struct job_queue *q, const char *prefix, struct job_name *ret)
{
    struct job job;
    struct job_key run;
    do {
        job_name_set(ret, bytes_of_text(prefix));
        ret->len += (uint8_t)number_write_int((char *)ret->base + ret->len, (int64_t)++*q->cx->revision);
    } while (job_queue_find(q, job_name_bytes(ret), &job) ||
             (workflow_job_name_run(q->name, job_name_bytes(ret), &run) &&
              jobs_record(q->cx, JOB_KIND_WORKFLOW, job_key_bytes(&run)) != NULL));
}

void workflow_job_tie(struct workflow *w, struct bytes queue, const struct job *job)
{
    w->run.job_id = job->id;
    w->run.job_created_ms = job->created_ms;
    w->run.queue_len = (uint16_t)queue.len;
    if (queue.len > 0)
        memmove(w->run.queue, queue.base, queue.len);
}

void workflow_job_define(struct workflow *w, struct job_queue *q, const struct job *job, const struct bytes *input,
                         enum value_type type)
{
    w->run.is_defined = true;
    w->run.input_type = type;
    workflow_job_tie(w, q->name, job);
    workflow_leave(w, WORKFLOW_IDLE);
    if (w->cx->level >= LEVEL_FIFTH && job->group.len > 0)
        workflow_set_text(w, 0, WORKFLOW_GROUP, job_name_bytes(&job->group));
    if (input != NULL)
        workflow_set_text(w, 0, WORKFLOW_INPUT, *input);
}

/* A job with a unique key, or a schedule's job with a group, must end before the next one begins. That includes the time
 * in which its run is suspended. */
void workflow_job_mark(struct workflow *w, struct job_queue *q, struct job *job)
{
    if (q->cx->level >= LEVEL_FIFTH && job->group.len > 0 && (job->unique.len > 0 || schedule_has_put(q, job)))
        job->flags |= JOB_IS_ORDERED;
    job->flags |= JOB_HAS_RUN;
    job->unique.len = 0; /* A suspended run must not stand for a later job with its key, or be canceled for one. */
    if (w->run.is_defined) {
        job->flags |= JOB_IS_RUN;
        job->attempts = DEFINED_ATTEMPTS;
        q->fields[QUEUE_DEFINED] = q->cx->level >= LEVEL_FIFTH;
    }
    job_queue_set_text(q, job, JOB_RUN, w->name);
    job_queue_store(q, job);
}

void workflow_job_put(struct workflow *w, struct job_queue *q, struct job *job)
{
    job->payload_type = VALUE_RAW;
    if (w->run.starts > 0 && q->cx->level >= LEVEL_FIFTH)
        job->start_timeout_ms = -1;
    job_queue_add(q, job, bytes_of_text(""));
    workflow_job_tie(w, q->name, job);
    workflow_job_mark(w, q, job);
}

/* ---- From the job to its run ---- */

/* Several jobs may have started a run that is not defined. */
bool workflow_job_open_run(struct job_queue *q, const struct job *job, struct job_key *name, struct workflow *ret)
{
    return job_links_run(q, job, name) && workflow_open(q->cx, job_key_bytes(name), ret) &&
           ret->run.is_defined == ((job->flags & JOB_IS_RUN) != 0) &&
           (!ret->run.is_defined || workflow_job_is_tied(ret, q->name, job));
}

/* A change that the run has caused finds the run in the matching state already. */
void workflow_job_changed(struct job_queue *q, const struct job *job, enum job_state from)
{
    struct job_key name;
    struct workflow w;
    struct bytes error;
    bool has_died = job->state == JOB_DEAD, is_revived = from == JOB_DEAD && job->state == JOB_WAITING;
    if ((!has_died && !is_revived) || !workflow_job_open_run(q, job, &name, &w))
        return;
    if (has_died && !workflow_state_is_outcome(w.run.state)) {
        job_queue_text(q, job, JOB_ERROR, &error);
        workflow_set_text(&w, 0, WORKFLOW_ERROR, op_scratch_copy(q->cx, SCRATCH_JOB_TEXT, error));
        bool was_never_taken = q->cx->level >= LEVEL_FIFTH && from == JOB_WAITING && w.run.starts == 0;
        workflow_leave(&w, was_never_taken ? WORKFLOW_FAILED : WORKFLOW_STOPPED);
        workflow_save(&w);
    } else if (is_revived && (w.run.state == WORKFLOW_FAILED || w.run.has_bug)) {
        workflow_retry(&w);
        workflow_save(&w);
    }
}

void workflow_job_requeued(struct job_queue *q, struct job *job)
{
    struct job_key name;
    struct workflow w;
    if ((job->flags & JOB_IS_RUN) && workflow_job_open_run(q, job, &name, &w) && workflow_state_is_outcome(w.run.state))
        follow(&w, q, job);
}

/* A step limits its own interruptions. A job with a single attempt must not run twice. */
void workflow_job_excuse(struct job_queue *q, struct job *job)
{
    struct job_key name;
    struct workflow w;
    struct workflow_step step;
    if (!workflow_job_open_run(q, job, &name, &w) || !workflow_job_is_tied(&w, q->name, job) ||
        workflow_state_is_outcome(w.run.state) || !workflow_current_step(&w, &step))
        return;
    if (w.run.is_defined) {
        if (step.state == STEP_RUNNING || step.started_ms >= job->started_ms || step.finished_ms >= job->started_ms)
            job->attempt = 1;
    } else if (workflow_step_blocks(&step) && queue_attempts_of(q, job) > 1 && step.interruptions < EXCUSES_MAX) {
        job->attempt--;
        step.interruptions += step.state != STEP_BACKOFF;
        workflow_put_step(&w, &step);
        workflow_close(&w);
    }
}

void workflow_job_catch_up(struct job_queue *q, struct job *job, struct bytes run)
{
    struct workflow w;
    int64_t latest_ms = jobs_after_ms(q->cx, UNTIED_DELAY_MS);
    if (job->state == JOB_DELAYED && job->at_ms > latest_ms && workflow_open(q->cx, run, &w) &&
        w.run.state != WORKFLOW_FAILED && blocked_for_ms(&w) == 0)
        job->at_ms = latest_ms;
}

bool workflow_job_is_halted(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow w;
    return workflow_job_open_run(q, job, &name, &w) &&
           ((w.run.state == WORKFLOW_STOPPED && !w.run.has_bug) || w.run.state == WORKFLOW_CANCELED);
}

bool workflow_job_is_final(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow w;
    return q->cx->level >= LEVEL_SIXTH && workflow_job_open_run(q, job, &name, &w) && workflow_is_final(&w);
}

bool workflow_job_cancel_if_final(struct job_queue *q, const struct job *job)
{
    if (q->cx->level < LEVEL_SEVENTH || job->state != JOB_DEAD || !workflow_job_is_final(q, job))
        return false;
    struct job dead = *job;
    job_queue_finish(q, &dead, JOB_CANCELED);
    return true;
}

bool workflow_job_is_mismatched(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow w;
    struct bytes error;
    return workflow_job_open_run(q, job, &name, &w) && w.run.state == WORKFLOW_IDLE &&
           workflow_text(&w, 0, WORKFLOW_ERROR, &error) && bytes_begin(error, "STEPMISMATCH ");
}

struct job_work workflow_job_work(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow w;
    if (!workflow_job_open_run(q, job, &name, &w))
        return (struct job_work){0};
    return (struct job_work){.exists = true,
                             .has_begun = w.run.starts > 0,
                             .is_unfinished = !workflow_state_is_finished(w.run.state),
                             .has_stopped = w.run.state == WORKFLOW_STOPPED,
                             .is_final = workflow_is_final(&w)};
}

bool workflow_job_needs_position(struct job_queue *q, const struct job *job)
{
    struct job_key name;
    struct workflow w;
    return workflow_job_open_run(q, job, &name, &w) && w.run.state == WORKFLOW_FAILED &&
           workflow_retry_repeats_writes(&w) != 0;
}
