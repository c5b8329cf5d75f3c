/* workflow_ops.c - the commands that signal, cancel and delete a run from outside. Each checks everything before its first
 * change. */
#include "store/workflows/workflow_ops.h"
#include "store/coordination/users.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_rules.h"

bool workflow_demand(struct op_context *cx, const struct job_args *a, struct workflow *ret)
{
    if (workflow_open(cx, a->text[ARG_NAME], ret))
        return true;
    jobs_refuse(cx, "NOTFOUND there is no workflow '%.*s'", SHOW(a->text[ARG_NAME]));
    return false;
}

static bool refuse_creation(struct workflow *w)
{
    jobs_refuse(w->cx,
                "REFUSED cannot create workflow '%.*s': the cluster has too many (limit: %d)%s; use a shorter KEEP",
                SHOW(w->name), WORKFLOWS_MAX, job_names_reason(w->cx, JOB_KIND_WORKFLOW, WORKFLOWS_MAX).text);
    return false;
}

bool workflow_demand_room(struct workflow *w)
{
    return w->exists || job_names_allow(w->cx, JOB_KIND_WORKFLOW, WORKFLOWS_MAX) || refuse_creation(w);
}

bool workflow_demand_creation(struct workflow *w)
{
    return workflow_create(w) || refuse_creation(w);
}

bool workflow_demand_not_final(struct workflow *w)
{
    if (!workflow_is_final(w))
        return true;
    jobs_refuse(w->cx,
                "REFUSED workflow '%.*s' %s '%s'%s is final; to do its work again, start a run with a new ID: holdfast "
                "workflow start WORKFLOW ID INPUT",
                SHOW(w->name), w->cx->level >= LEVEL_SEVENTH ? "has the state" : "is strict, so its state",
                workflow_state_name(w->run.state), w->cx->level >= LEVEL_SEVENTH ? ", which" : "");
    return false;
}

static void refuse_full_queue(struct workflow *w, const struct job_queue *q)
{
    if (users_caller_sees(w->cx, q->name))
        jobs_refuse(w->cx, "QUEUEFULL queue '%.*s' has no room for the job of workflow '%.*s' (limit: %lld)",
                    SHOW(q->name), SHOW(w->name), (long long)q->fields[QUEUE_MAX_JOBS]);
    else
        jobs_refuse(w->cx, "QUEUEFULL the queue of workflow '%.*s' has no room for its job", SHOW(w->name));
}

static bool is_dead_or_canceled(const struct job *job)
{
    return job->state == JOB_DEAD || job->state == JOB_CANCELED;
}

static bool demand_job_at_level_3(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->run.queue_len == 0 || !job_queue_open(w->cx, workflow_queue_name(&w->run), &q) ||
        job_queue_unfinished(&q) < q.fields[QUEUE_MAX_JOBS] ||
        !job_queue_find(&q, job_name_bytes(&w->run.job_id), &job) || !is_dead_or_canceled(&job))
        return true;
    refuse_full_queue(w, &q);
    return false;
}

bool workflow_demand_job(struct workflow *w)
{
    struct job_queue q;
    struct job job;
    if (w->cx->level < LEVEL_FOURTH)
        return demand_job_at_level_3(w);
    bool has_job = workflow_job_find(w, &q, &job);
    if (has_job ? !is_dead_or_canceled(&job) : !w->run.is_defined)
        return true;
    if (!has_job) { /* It will get a new job with the same ID. */
        job = (struct job){.id = w->run.job_id};
    } else if (job_queue_unfinished(&q) >= q.fields[QUEUE_MAX_JOBS]) {
        refuse_full_queue(w, &q);
        return false;
    }
    const char *obstacle = queue_admit_revival(&q, &job);
    if (obstacle != NULL)
        jobs_refuse(w->cx, "REFUSED cannot retry the job of workflow '%.*s': %s%s", SHOW(w->name), obstacle,
                    w->cx->level >= LEVEL_SEVENTH ? "; to end the workflow without its undo steps, cancel it by force"
                                                  : "");
    return obstacle == NULL;
}

/* ---- Signals ---- */

static bool demand_room_for_signal(struct workflow *w)
{
    enum job_kind pending = workflows_names_kind(WORKFLOW_PENDING);
    if (w->run.n_signals >= WORKFLOW_SIGNALS_MAX)
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has too many signals that no step has consumed (limit: %d)",
                    SHOW(w->name), WORKFLOW_SIGNALS_MAX);
    else if (!w->exists && !job_names_allow(w->cx, pending, WORKFLOWS_PENDING_MAX))
        jobs_refuse(w->cx, "REFUSED workflow '%.*s' has not started, and too many others are pending (limit: %d)%s",
                    SHOW(w->name), WORKFLOWS_PENDING_MAX, job_names_reason(w->cx, pending, WORKFLOWS_PENDING_MAX).text);
    else
        return workflow_demand_creation(w);
    return false;
}

static struct run_event signal_event(struct workflow *w, const struct job_args *a)
{
    struct run_event event = run_event_now(w->cx, RUN_SIGNALED, VIA_COMMAND);
    event.detail = a->text[ARG_SIGNAL];
    return event;
}

static void store_signal(struct workflow *w, const struct job_args *a)
{
    struct job_key buffer;
    struct run_event event = signal_event(w, a);
    workflow_events_put(w, &event);
    const struct workflow_signal signal = {.name = a->text[ARG_SIGNAL],
                                           .sender = event.number != 0 ? run_event_encode(&event, &buffer)
                                                                       : bytes_of_text(""),
                                           .payload = a->text[ARG_SIGNAL_PAYLOAD],
                                           .has_payload = a->has[ARG_SIGNAL_PAYLOAD],
                                           .type = (enum value_type)a->number[ARG_TYPE]};
    int64_t removal_ms = jobs_after_ms(w->cx, a->has[ARG_KEEP] ? a->number[ARG_KEEP] : WORKFLOW_PENDING_MS_DEFAULT);
    if (w->run.state == WORKFLOW_PENDING && removal_ms > w->run.removal_ms)
        w->run.removal_ms = removal_ms;
    workflow_add_signal(w, &signal);
}

enum { SIGNAL_STORED, SIGNAL_DELIVERED, SIGNAL_REPEATED }; /* The replies. */

static void note_signal_id(struct workflow *w, const struct job_args *a)
{
    if (a->has[ARG_SIGNAL_ID])
        workflow_add_signal_id(w, a->text[ARG_SIGNAL_ID]);
}

static void workflow_op_signal(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!jobs_read_args(cx, c, &a))
        return;
    workflow_open(cx, a.text[ARG_NAME], &w);
    if (a.has[ARG_SIGNAL_ID] && workflow_has_signal_id(&w, a.text[ARG_SIGNAL_ID])) {
        outcome_int(cx->out, SIGNAL_REPEATED);
    } else if (a.has[ARG_SIGNAL_ID] && workflow_count_keys(&w, KEY_SIGNAL_ID) >= WORKFLOW_SIGNAL_IDS_MAX) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' has received too many signals with an ID (limit: %d)", SHOW(w.name),
                    WORKFLOW_SIGNAL_IDS_MAX);
    } else if (w.run.state == WORKFLOW_DONE || w.run.state == WORKFLOW_CANCELED || w.run.ending == WORKFLOW_CANCELED ||
               workflow_is_final(&w)) {
        jobs_refuse(cx, "REFUSED cannot signal workflow '%.*s': it is %s", SHOW(w.name),
                    workflow_is_ending(&w) ? "being canceled" : workflow_state_name(w.run.state));
    } else if (workflow_current_step(&w, &step) && step.state == STEP_WAITING &&
               bytes_equal(job_name_bytes(&step.name), a.text[ARG_SIGNAL])) {
        struct run_event event = signal_event(&w, &a);
        workflow_events_deliver(&w, &event, step.position);
        step.result_type = workflow_set_result(&w, step.position, &a);
        workflow_finish_step(&w, &step, STEP_DONE);
        note_signal_id(&w, &a);
        workflow_save(&w);
        workflow_job_wake(&w, false);
        outcome_int(cx->out, SIGNAL_DELIVERED);
    } else if (demand_room_for_signal(&w)) {
        store_signal(&w, &a);
        note_signal_id(&w, &a);
        workflow_save(&w);
        outcome_int(cx->out, SIGNAL_STORED);
    }
}

/* ---- Ending a run ---- */

bool workflow_cancel(struct workflow *w, bool is_forced, enum run_via via)
{
    if (!workflow_request_cancel(w, is_forced, via))
        return false;
    if (workflow_is_ending(w))
        workflow_fanout_advance(w->cx, w->name);
    return true;
}

/* The undo steps of a stopped run need its job again. */
void workflow_reply_to_cancel(struct workflow *w, bool is_forced, enum run_via via)
{
    bool needs_job =
        w->run.next_undo != 0 && !is_forced && !workflow_is_ending(w) && !workflow_state_is_finished(w->run.state);
    if (!needs_job || workflow_demand_job(w))
        outcome_int(w->cx->out, workflow_cancel(w, is_forced, via));
}

static void workflow_op_cancel(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    workflow_reply_to_cancel(&w, a.has[ARG_FORCE], VIA_COMMAND);
}

void workflow_drop_job(struct workflow *w, bool was_under_way)
{
    struct job_queue q;
    struct job job;
    struct job_key name;
    struct workflow outer;
    if ((!was_under_way && !w->run.is_defined) || !workflow_job_find(w, &q, &job) ||
        (!w->run.is_defined && job_state_is_finished(job.state)))
        return;
    if (!w->run.is_defined && (job.flags & JOB_IS_RUN) && workflow_job_open_run(&q, &job, &name, &outer)) {
        workflow_cancel(&outer, false, VIA_QUEUE);
        return;
    }
    if (was_under_way || !job_state_is_finished(job.state))
        job_queue_finish(&q, &job, JOB_CANCELED);
    if (w->run.is_defined)
        job_queue_remove(&q, &job);
    job_queue_close(&q);
}

void workflow_abandon_map(struct workflow *w, bool is_forced)
{
    if (w->cx->level < LEVEL_FOURTH)
        return;
    workflow_fanout_abandon(w->cx, w->name, is_forced);
    workflow_open(w->cx, w->name, w);
}

static void workflow_op_delete(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a))
        return;
    bool exists = workflow_open(cx, a.text[ARG_NAME], &w);
    bool is_under_way = w.run.state != WORKFLOW_PENDING && !workflow_state_is_finished(w.run.state);
    if (is_under_way && !a.has[ARG_FORCE]) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' is %s; cancel it first, or use FORCE", SHOW(w.name),
                    workflow_state_name(w.run.state));
        return;
    }
    workflow_abandon_map(&w, false);
    if (exists)
        workflow_delete(&w);
    workflow_drop_job(&w, is_under_way);
    outcome_int(cx->out, exists);
}

const struct op_row workflow_ops[] = {
    {OP_WORKFLOW_SIGNAL, workflow_op_signal, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_CANCEL, workflow_op_cancel, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_DELETE, workflow_op_delete, JOB_ARGS, TRAIT_AUTHOR | TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
