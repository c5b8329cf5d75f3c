/* workflow_copy.c - sessions are not copied, so a run that had a worker is interrupted when it is imported, exactly as
 * if the worker's session had ended. */
#include "store/jobs/workflow_copy.h"
#include "store/jobs/workflow_ops.h"
#include "store/jobs/workflow_rules.h"

enum { STAGED_STEPS, STAGED_SIGNALS }; /* The numbers of the stage. */

static const enum item_field text_fields[] = {
    [WORKFLOW_RESULT] = FIELD_RESULT, [WORKFLOW_ERROR] = FIELD_ERROR, [WORKFLOW_CHECKPOINT] = FIELD_CHECKPOINT};

static bool has_removal(enum workflow_state state)
{
    return state == WORKFLOW_PENDING || workflow_state_is_finished(state);
}

/* ---- Export ---- */

static void export_texts(struct job_export *e, struct workflow *w, uint32_t position)
{
    struct bytes text;
    for (enum workflow_text which = WORKFLOW_RESULT; which <= WORKFLOW_CHECKPOINT; which++)
        if (workflow_text(w, position, which, &text))
            job_export_text(e, text_fields[which], text);
}

static bool export_run(struct job_export *e, struct workflow *w)
{
    const struct workflow_run *run = &w->run;
    job_export_begin(e, ITEM_WORKFLOW, w->name);
    job_export_number(e, FIELD_STATE, run->state);
    job_export_nonzero(e, FIELD_RESULT_TYPE, run->result_type);
    job_export_nonzero(e, FIELD_STARTS, (int64_t)run->starts);
    job_export_number(e, FIELD_KEEP, run->keep_ms);
    if (has_removal(run->state))
        job_export_time_left(e, FIELD_DUE_IN, run->removal_ms);
    job_export_nonzero(e, FIELD_CREATED_AT, run->created_ms);
    job_export_nonzero(e, FIELD_CHANGED_AT, run->changed_ms);
    job_export_nonzero(e, FIELD_FINISHED_AT, run->finished_ms);
    job_export_nonempty(e, FIELD_QUEUE, workflow_queue_name(run));
    job_export_nonempty(e, FIELD_ID, job_name_bytes(&run->job_id));
    export_texts(e, w, 0);
    return job_export_end(e);
}

static bool export_step(struct job_export *e, struct workflow *w, const struct workflow_step *step)
{
    job_export_begin(e, ITEM_STEP, w->name);
    job_export_text(e, FIELD_ID, job_name_bytes(&step->name));
    job_export_number(e, FIELD_KIND, step->kind);
    job_export_number(e, FIELD_STATE, step->state);
    job_export_nonzero(e, FIELD_RESULT_TYPE, step->result_type);
    job_export_nonzero(e, FIELD_CHECKPOINT_TYPE, step->checkpoint_type);
    job_export_nonzero(e, FIELD_STOPS, step->stops_if_interrupted);
    job_export_nonzero(e, FIELD_ATTEMPT, step->attempt);
    job_export_nonzero(e, FIELD_FAILURES, step->failures);
    job_export_nonzero(e, FIELD_INTERRUPTIONS, step->interruptions);
    job_export_nonzero(e, FIELD_ATTEMPTS, step->attempts);
    if (workflow_step_blocks(step) && step->due_ms != ROW_NO_EXPIRY)
        job_export_time_left(e, FIELD_DUE_IN, step->due_ms);
    job_export_nonzero(e, FIELD_STARTED_AT, step->started_ms);
    job_export_nonzero(e, FIELD_FINISHED_AT, step->finished_ms);
    export_texts(e, w, step->position);
    return job_export_end(e);
}

static bool export_signal(struct job_export *e, struct bytes name, const struct workflow_signal *signal)
{
    job_export_begin(e, ITEM_SIGNAL, name);
    job_export_text(e, FIELD_ID, signal->name);
    job_export_nonzero(e, FIELD_TYPE, signal->type);
    if (signal->has_payload)
        job_export_text(e, FIELD_PAYLOAD, signal->payload);
    return job_export_end(e);
}

bool workflow_export(struct job_export *e, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    struct workflow_signal signal;
    workflow_open(e->f, name, &w);
    bool ok = export_run(e, &w);
    for (uint32_t position = 1; ok && workflow_step(&w, position, &step); position++)
        ok = export_step(e, &w, &step);
    for (uint32_t i = 0; ok && workflow_signal_at(&w, i, &signal); i++)
        ok = export_signal(e, name, &signal);
    return ok;
}

/* ---- Import ---- */

static void take_stage(struct workflow *w, const struct job_stage *stage)
{
    w->run.n_steps = (uint32_t)stage->numbers[STAGED_STEPS];
    w->run.n_signals = (uint32_t)stage->numbers[STAGED_SIGNALS];
    job_tree_open(w->f, stage->refs[0], &w->tree);
}

static void import_texts(struct workflow *w, uint32_t position, const struct job_item *item)
{
    for (enum workflow_text which = WORKFLOW_RESULT; which <= WORKFLOW_CHECKPOINT; which++)
        if (item->has[text_fields[which]])
            workflow_set_text(w, position, which, item->text[text_fields[which]]);
}

/* The backoff of the attempt is not needed, because no attempt is running after an import. */
static void import_step(struct workflow *w, const struct job_item *item)
{
    const int64_t *n = item->number;
    struct workflow_step step = {.position = w->run.n_steps + 1,
                                 .kind = (enum workflow_step_kind)n[FIELD_KIND],
                                 .state = (enum workflow_step_state)n[FIELD_STATE],
                                 .result_type = (enum value_type)n[FIELD_RESULT_TYPE],
                                 .checkpoint_type = (enum value_type)n[FIELD_CHECKPOINT_TYPE],
                                 .stops_if_interrupted = n[FIELD_STOPS] != 0,
                                 .attempt = (uint32_t)n[FIELD_ATTEMPT],
                                 .failures = (uint32_t)n[FIELD_FAILURES],
                                 .interruptions = (uint32_t)n[FIELD_INTERRUPTIONS],
                                 .attempts = (uint32_t)n[FIELD_ATTEMPTS],
                                 .due_ms = ROW_NO_EXPIRY,
                                 .started_ms = n[FIELD_STARTED_AT],
                                 .finished_ms = n[FIELD_FINISHED_AT]};
    if (workflow_step_blocks(&step) && (item->has[FIELD_DUE_IN] || step.state != STEP_WAITING))
        step.due_ms = jobs_after_ms(w->f, n[FIELD_DUE_IN]);
    job_name_set(&step.name, item->text[FIELD_ID]);
    workflow_put_step(w, &step);
    import_texts(w, step.position, item);
}

static void import_signal(struct workflow *w, const struct job_item *item)
{
    workflow_add_signal(w, &(struct workflow_signal){.name = item->text[FIELD_ID],
                                                     .payload = item->text[FIELD_PAYLOAD],
                                                     .has_payload = item->has[FIELD_PAYLOAD],
                                                     .type = (enum value_type)item->number[FIELD_TYPE]});
}

/* False: the error has been replied. */
static bool demand_place(struct workflow *w, const struct job_item *part)
{
    char error[JOB_ERROR_TEXT_BYTES];
    struct workflow_step last;
    struct run_parts before = {.n_steps = w->run.n_steps, .n_signals = w->run.n_signals};
    before.has_open_step = workflow_step(w, w->run.n_steps, &last) && !workflow_step_is_finished(&last);
    bool fits = job_item_add_to_run(&before, part, error);
    if (!fits)
        jobs_refuse(w->f, "ERR workflow '%.*s': %s", SHOW(w->name), error);
    return fits;
}

bool workflow_import_part(struct family *f, struct job_stage *stage, const struct job_item *part)
{
    struct workflow w;
    workflow_open(f, part->text[FIELD_NAME], &w); /* The run of that name is not changed. */
    take_stage(&w, stage);
    if (!demand_place(&w, part))
        return false;
    if (part->kind == ITEM_STEP)
        import_step(&w, part);
    else
        import_signal(&w, part);
    stage->numbers[STAGED_STEPS] = w.run.n_steps;
    stage->numbers[STAGED_SIGNALS] = w.run.n_signals;
    job_tree_close(&w.tree, stage->refs[0]);
    return true;
}

static void describe_run(struct workflow *w, const struct job_item *head)
{
    struct workflow_run *run = &w->run;
    const int64_t *n = head->number;
    run->state = (enum workflow_state)n[FIELD_STATE];
    run->result_type = (enum value_type)n[FIELD_RESULT_TYPE];
    run->starts = (uint64_t)n[FIELD_STARTS];
    run->keep_ms = head->has[FIELD_KEEP] ? n[FIELD_KEEP] : run->keep_ms;
    run->removal_ms = jobs_after_ms(w->f, head->has[FIELD_DUE_IN] ? n[FIELD_DUE_IN] : run->keep_ms);
    run->created_ms = n[FIELD_CREATED_AT];
    run->changed_ms = n[FIELD_CHANGED_AT];
    run->finished_ms = n[FIELD_FINISHED_AT];
    if (!head->has[FIELD_QUEUE] || !head->has[FIELD_ID])
        return;
    job_name_set(&run->job_id, head->text[FIELD_ID]);
    run->queue_len = (uint16_t)head->text[FIELD_QUEUE].len;
    memcpy(run->queue, head->text[FIELD_QUEUE].base, run->queue_len);
}

bool workflow_import_commit(struct family *f, const struct job_stage *stage, const struct job_item *head)
{
    struct workflow w;
    struct workflow_step last;
    if (workflow_open(f, head->text[FIELD_NAME], &w)) {
        workflow_delete(&w);
        workflow_open(f, head->text[FIELD_NAME], &w);
    }
    if (!workflow_demand_creation(&w))
        return false;
    if (stage->n_parts > 0)
        take_stage(&w, stage);
    describe_run(&w, head);
    import_texts(&w, 0, head);
    /* An edited file may have a running step in a run of another state. Only a worker can have such a step. */
    if (w.run.state == WORKFLOW_RUNNING || (workflow_step(&w, w.run.n_steps, &last) && last.state == STEP_RUNNING))
        workflow_interrupt(&w, bytes_of_text("the workflow was restored from a copy"));
    workflow_close(&w);
    return true;
}
