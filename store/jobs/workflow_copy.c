/* workflow_copy.c - sessions are not copied, so a run that had a worker is interrupted when it is imported, exactly as
 * if the worker's session had ended. */
#include "store/jobs/workflow_copy.h"
#include "store/queues/job_links.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_rules.h"

#define MAP_PAUSE_MS 10000 /* An import writes the queues after the runs. */
#define MAP_CHECK_MS 60000
#define LOCK_PAUSE_MS 60000

/* The numbers of the stage. STAGED_ACTIVE is the step that runs or blocks; it stays 0 below feature level 4. */
enum { STAGED_STEPS, STAGED_SIGNALS, STAGED_ACTIVE };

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

static void export_text(struct job_export *e, struct workflow *w, enum workflow_text which, enum item_field field)
{
    struct bytes text;
    if (workflow_text(w, 0, which, &text))
        job_export_text(e, field, text);
}

void workflow_export_parent(struct job_export *e, struct bytes link)
{
    struct map_link parent;
    map_link_decode(link, &parent);
    job_export_text(e, FIELD_PARENT, job_key_bytes(&parent.run));
    job_export_nonzero(e, FIELD_PARENT_POSITION, parent.position);
    job_export_nonzero(e, FIELD_PARENT_INDEX, parent.index);
}

static void export_level_4(struct job_export *e, struct workflow *w)
{
    const struct workflow_run *run = &w->run;
    struct bytes link;
    job_export_nonzero(e, FIELD_DEFINED, run->is_defined);
    job_export_nonzero(e, FIELD_TYPE, run->input_type);
    job_export_nonzero(e, FIELD_SKIPS_UNDO, run->skips_undo);
    job_export_nonzero(e, FIELD_OVERDUE, run->is_overdue);
    if (run->queue_len > 0 && run->job_created_ms != run->changed_ms)
        job_export_number(e, FIELD_JOB_CREATED_AT, run->job_created_ms);
    if (run->current != run->n_steps)
        job_export_number(e, FIELD_CURRENT, run->current);
    if (workflow_is_ending(w))
        job_export_number(e, FIELD_ENDING, run->ending - WORKFLOW_FAILED);
    export_text(e, w, WORKFLOW_INPUT, FIELD_PAYLOAD);
    export_text(e, w, WORKFLOW_CAUSE, FIELD_CAUSE);
    export_text(e, w, WORKFLOW_GROUP, FIELD_GROUP);
    if (workflow_text(w, 0, WORKFLOW_PARENT, &link))
        workflow_export_parent(e, link);
}

static bool export_history(struct job_export *e, struct workflow *w, uint32_t position)
{
    struct bytes history;
    return !workflow_text(w, position, WORKFLOW_HISTORY, &history) ||
           attempt_history_export(e, ITEM_STEP_ATTEMPT, w->name, bytes_of_text(""), history);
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
    export_level_4(e, w);
    job_export_nonzero(e, FIELD_BUG, run->has_bug);
    job_export_nonzero(e, FIELD_STRICT, run->began_strict);
    job_export_nonzero(e, FIELD_INSISTS_ON_KEEP, run->insists_on_keep);
    job_export_nonzero(e, FIELD_TIME_LIMIT, run->time_limit_ms);
    if (workflow_has_deadline(w))
        job_export_time_left(e, FIELD_DEADLINE_IN, run->deadline_ms);
    return job_export_end(e) && export_history(e, w, 0) && workflow_events_export(e, w);
}

static void export_map(struct job_export *e, const struct workflow_map *map)
{
    job_export_text(e, FIELD_QUEUE, job_key_bytes(&map->queue));
    job_export_nonzero(e, FIELD_DEFINED, map->starts_runs);
    job_export_number(e, FIELD_PARALLEL, map->parallel);
    job_export_nonzero(e, FIELD_MAX_FAILURES, map->max_failures);
    job_export_nonzero(e, FIELD_PRIORITY, map->priority);
    job_export_nonzero(e, FIELD_JOB_ATTEMPTS, map->attempts);
    if (map->timeout_ms >= 0)
        job_export_number(e, FIELD_TIMEOUT, map->timeout_ms);
}

static bool export_item(struct job_export *e, struct workflow *w, const struct workflow_map *map,
                        const struct map_item *item)
{
    struct bytes text;
    job_export_begin(e, ITEM_MAP_ITEM, w->name);
    job_export_number(e, FIELD_STATE, item->state);
    job_export_nonzero(e, FIELD_TYPE, item->payload_type);
    job_export_nonzero(e, FIELD_RESULT_TYPE, item->result_type);
    job_export_nonempty(e, FIELD_GROUP, job_name_bytes(&item->group));
    job_export_nonempty(e, FIELD_ID, job_name_bytes(&item->job_id));
    job_export_nonzero(e, FIELD_BEGAN, item->has_begun);
    workflow_map_text(w, map, item->index, MAP_PAYLOAD, &text);
    job_export_text(e, FIELD_PAYLOAD, text);
    if (item->state >= MAP_ITEM_DONE && workflow_map_text(w, map, item->index, MAP_OUTCOME, &text))
        job_export_text(e, item->state == MAP_ITEM_DONE ? FIELD_RESULT : FIELD_ERROR, text);
    return job_export_end(e);
}

static bool export_step(struct job_export *e, struct workflow *w, const struct workflow_step *step)
{
    struct workflow_map map;
    struct map_item item;
    struct run_event sender;
    bool is_map = workflow_step_is_map(step) && workflow_map_load(w, step->position, &map);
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
    if (workflow_step_blocks(step) && step->due_ms != ROW_NO_EXPIRY && !is_map)
        job_export_time_left(e, FIELD_DUE_IN, step->due_ms);
    job_export_nonzero(e, FIELD_STARTED_AT, step->started_ms);
    job_export_nonzero(e, FIELD_FINISHED_AT, step->finished_ms);
    export_texts(e, w, step->position);
    job_export_nonzero(e, FIELD_NAMED, step->is_named);
    job_export_nonzero(e, FIELD_HAS_WRITES, step->has_writes);
    job_export_nonempty(e, FIELD_KEY, job_name_bytes(&step->key));
    if (is_map)
        export_map(e, &map);
    if (workflow_events_sender(w, step, &sender))
        run_event_export(e, &sender);
    bool ok = job_export_end(e) && export_history(e, w, step->position);
    for (uint32_t index = 1; ok && is_map && workflow_map_item(w, &map, index, &item); index++)
        ok = export_item(e, w, &map, &item);
    return ok;
}

static bool export_signal(struct job_export *e, struct bytes name, const struct workflow_signal *signal)
{
    struct bytes text = signal->sender;
    struct run_event sender;
    job_export_begin(e, ITEM_SIGNAL, name);
    job_export_text(e, FIELD_ID, signal->name);
    job_export_nonzero(e, FIELD_TYPE, signal->type);
    if (signal->has_payload)
        job_export_text(e, FIELD_PAYLOAD, signal->payload);
    if (run_event_next(&text, &sender))
        run_event_export(e, &sender);
    return job_export_end(e);
}

bool workflow_export(struct job_export *e, struct bytes name)
{
    struct workflow w;
    struct workflow_step step;
    struct workflow_signal signal;
    struct job_name id;
    workflow_open(e->cx, name, &w);
    bool ok = export_run(e, &w);
    for (uint32_t position = 1; ok && workflow_step(&w, position, &step); position++)
        ok = export_step(e, &w, &step);
    for (uint32_t i = 0; ok && workflow_signal_at(&w, i, &signal); i++)
        ok = export_signal(e, name, &signal);
    for (uint32_t i = 0; ok && workflow_signal_id_at(&w, i, &id); i++) {
        job_export_begin(e, ITEM_SIGNAL_ID, name);
        job_export_text(e, FIELD_ID, job_name_bytes(&id));
        ok = job_export_end(e);
    }
    return ok;
}

/* ---- Import ---- */

static void take_stage(struct workflow *w, const struct job_stage *stage)
{
    w->run.current = w->run.n_steps = (uint32_t)stage->numbers[STAGED_STEPS];
    w->run.n_signals = (uint32_t)stage->numbers[STAGED_SIGNALS];
    job_tree_open(w->cx, stage->refs[0], &w->tree);
}

static void import_texts(struct workflow *w, uint32_t position, const struct job_item *item)
{
    for (enum workflow_text which = WORKFLOW_RESULT; which <= WORKFLOW_CHECKPOINT; which++)
        if (item->has[text_fields[which]])
            workflow_set_text(w, position, which, item->text[text_fields[which]]);
}

static void import_map(struct workflow *w, struct workflow_step *step, const struct job_item *item)
{
    const int64_t *n = item->number;
    struct workflow_map map = {.position = step->position,
                               .next = 1,
                               .parallel =
                                   item->has[FIELD_PARALLEL] ? (uint32_t)n[FIELD_PARALLEL] : WORKFLOW_PARALLEL_MAX,
                               .max_failures = (uint32_t)n[FIELD_MAX_FAILURES],
                               .starts_runs = n[FIELD_DEFINED] != 0,
                               .awaits_queue = step->state == STEP_MAPPING,
                               .priority = (int32_t)n[FIELD_PRIORITY],
                               .attempts = (uint32_t)n[FIELD_JOB_ATTEMPTS],
                               .timeout_ms = item->has[FIELD_TIMEOUT] ? n[FIELD_TIMEOUT] : -1,
                               .check_ms = jobs_after_ms(w->cx, MAP_CHECK_MS)};
    job_key_add(&map.queue, item->text[FIELD_QUEUE]);
    workflow_map_store(w, &map);
    if (step->state == STEP_MAPPING)
        step->due_ms = jobs_after_ms(w->cx, MAP_PAUSE_MS);
}

/* The sender of a step or a signal. Empty: it has none. */
static struct bytes encode_sender(const struct job_item *item, uint32_t position, struct job_key *ret)
{
    struct run_event sender = run_event_from_item(item);
    sender.position = position;
    sender.detail = item->text[FIELD_ID];
    return item->has[FIELD_ACTION] ? run_event_encode(&sender, ret) : bytes_of_text("");
}

static bool refuse_part(struct workflow *w, const char *reason)
{
    jobs_refuse(w->cx, "ERR workflow '%.*s': %s", SHOW(w->name), reason);
    return false;
}

/* The backoff of the attempt is not needed, because no attempt is running after an import. */
static bool import_step(struct workflow *w, struct job_stage *stage, const struct job_item *item)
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
                                 .finished_ms = n[FIELD_FINISHED_AT],
                                 .has_writes = n[FIELD_HAS_WRITES] != 0,
                                 .is_named = n[FIELD_NAMED] != 0};
    struct workflow_step other;
    step.has_items = w->cx->level >= LEVEL_FIFTH && step.kind == STEP_KIND_UNDO && item->has[FIELD_QUEUE];
    /* The lock's holder may be imported later, so a waiter asks again only when its timer has woken its job. */
    if (step.kind == STEP_KIND_LOCK && !workflow_step_is_finished(&step) && !workflow_step_regains_lock(&step)) {
        step.state = STEP_READY;
        step.due_ms = jobs_after_ms(w->cx, LOCK_PAUSE_MS);
    }
    bool blocks = workflow_step_blocks(&step) && step.state != STEP_LOCKING;
    bool is_active = w->cx->level >= LEVEL_FOURTH && (step.state == STEP_RUNNING || blocks);
    if (is_active && stage->numbers[STAGED_ACTIVE] != 0)
        return refuse_part(w, "two steps are running or blocked");
    if (step.is_named && workflow_find_step(w, step.kind, item->text[FIELD_ID], item->text[FIELD_KEY], &other))
        return refuse_part(w, "two named steps have the same kind, name and key");
    if (workflow_step_is_map(&step) &&
        item->text[FIELD_QUEUE].len + 1 + WORKFLOW_GENERATED_ID_BYTES_MAX > JOB_NAME_BYTES_MAX && n[FIELD_DEFINED])
        return refuse_part(w, "the name of a map's queue is too long for child runs");
    if (is_active)
        stage->numbers[STAGED_ACTIVE] = step.position;
    if (blocks && (item->has[FIELD_DUE_IN] || step.state != STEP_WAITING))
        step.due_ms = jobs_after_ms(w->cx, n[FIELD_DUE_IN]);
    job_name_set(&step.name, item->text[FIELD_ID]);
    job_name_set(&step.key, item->text[FIELD_KEY]);
    if (workflow_step_is_map(&step))
        import_map(w, &step, item);
    workflow_put_step(w, &step);
    import_texts(w, step.position, item);
    if (item->has[FIELD_ACTION])
        workflow_set_text(w, step.position, WORKFLOW_SENDER, encode_sender(item, step.position, &(struct job_key){0}));
    return true;
}

static bool import_map_item(struct workflow *w, const struct job_item *part)
{
    struct workflow_step step;
    struct workflow_map map;
    struct map_item item = {.payload_type = (enum value_type)part->number[FIELD_TYPE],
                            .result_type = (enum value_type)part->number[FIELD_RESULT_TYPE],
                            .has_begun = part->number[FIELD_BEGAN] != 0};
    enum map_item_state state = (enum map_item_state)part->number[FIELD_STATE];
    enum item_field outcome = state == MAP_ITEM_DONE ? FIELD_RESULT : FIELD_ERROR;
    if (!workflow_current_step(w, &step) || !workflow_map_load(w, step.position, &map))
        return refuse_part(w, "a map_item record must follow a step of the kind 'map'");
    if (map.size == WORKFLOW_MAP_SIZE_MAX)
        return refuse_part(w, "a map has too many items");
    if (state == MAP_ITEM_OPEN && (step.state != STEP_MAPPING || !part->has[FIELD_ID]))
        return refuse_part(w, "an open map_item needs a job, and a step in the state 'mapping'");
    if (state == MAP_ITEM_OPEN && map.counts[MAP_ITEM_OPEN] == MAP_OPEN_FACTOR * WORKFLOW_PARALLEL_MAX)
        return refuse_part(w, "a map has too many open items");
    job_name_set(&item.group, part->text[FIELD_GROUP]);
    job_name_set(&item.job_id, part->text[FIELD_ID]);
    workflow_map_add(w, &map, &item, part->text[FIELD_PAYLOAD]);
    workflow_map_move(w, &map, &item, state);
    workflow_map_set_outcome(w, &map, item.index, part->has[outcome] ? &part->text[outcome] : NULL);
    workflow_map_store(w, &map);
    return true;
}

static void import_attempt(struct workflow *w, const struct job_item *item)
{
    const struct past_attempt attempt = attempt_history_from_item(item);
    struct bytes history;
    workflow_text(w, w->run.n_steps, WORKFLOW_HISTORY, &history);
    workflow_set_text(w, w->run.n_steps, WORKFLOW_HISTORY, attempt_history_add(w->cx, history, &attempt));
}

static void import_signal(struct workflow *w, const struct job_item *item)
{
    workflow_add_signal(w, &(struct workflow_signal){.name = item->text[FIELD_ID],
                                                     .sender = encode_sender(item, 0, &(struct job_key){0}),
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
    before.has_open_step =
        workflow_step(w, w->run.n_steps, &last) && !workflow_step_is_finished(&last) && !last.is_named;
    return job_item_add_to_run(&before, part, error) || refuse_part(w, error);
}

bool workflow_import_part(struct op_context *cx, struct job_stage *stage, const struct job_item *part)
{
    struct workflow w;
    struct run_event event = run_event_from_item(part);
    workflow_open(cx, part->text[FIELD_NAME], &w); /* The run of that name is not changed. */
    take_stage(&w, stage);
    if (!demand_place(&w, part))
        return false;
    if ((part->kind == ITEM_STEP && !import_step(&w, stage, part)) ||
        (part->kind == ITEM_MAP_ITEM && !import_map_item(&w, part)))
        return false;
    if (part->kind == ITEM_SIGNAL)
        import_signal(&w, part);
    else if (part->kind == ITEM_SIGNAL_ID)
        workflow_add_signal_id(&w, part->text[FIELD_ID]);
    else if (part->kind == ITEM_STEP_ATTEMPT)
        import_attempt(&w, part);
    else if (part->kind == ITEM_EVENT)
        workflow_events_put(&w, &event);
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
    run->removal_ms = jobs_after_ms(w->cx, head->has[FIELD_DUE_IN] ? n[FIELD_DUE_IN] : run->keep_ms);
    run->created_ms = n[FIELD_CREATED_AT];
    run->changed_ms = n[FIELD_CHANGED_AT];
    run->finished_ms = n[FIELD_FINISHED_AT];
    run->has_bug = n[FIELD_BUG] && run->state == WORKFLOW_STOPPED;
    run->time_limit_ms = n[FIELD_TIME_LIMIT];
    run->deadline_ms = jobs_after_ms(w->cx, n[head->has[FIELD_DEADLINE_IN] ? FIELD_DEADLINE_IN : FIELD_TIME_LIMIT]);
    if (!head->has[FIELD_QUEUE] || !head->has[FIELD_ID])
        return;
    job_name_set(&run->job_id, head->text[FIELD_ID]);
    run->queue_len = (uint16_t)head->text[FIELD_QUEUE].len;
    memcpy(run->queue, head->text[FIELD_QUEUE].base, run->queue_len);
}

struct bytes workflow_import_parent(const struct job_item *item, struct job_key *ret)
{
    struct map_link link = {.position = (uint32_t)item->number[FIELD_PARENT_POSITION],
                            .index = (uint32_t)item->number[FIELD_PARENT_INDEX]};
    job_key_add(&link.run, item->text[FIELD_PARENT]);
    return map_link_encode(&link, ret);
}

static void import_level_4(struct workflow *w, const struct job_stage *stage, const struct job_item *head)
{
    struct workflow_run *run = &w->run;
    const int64_t *n = head->number;
    run->is_defined = n[FIELD_DEFINED] != 0;
    run->began_strict = (run->is_defined || w->cx->level >= LEVEL_SEVENTH) && n[FIELD_STRICT];
    run->insists_on_keep = n[FIELD_INSISTS_ON_KEEP] != 0;
    run->input_type = (enum value_type)n[FIELD_TYPE];
    run->is_overdue = n[FIELD_OVERDUE] && workflow_state_is_finished(run->state);
    run->job_created_ms = n[head->has[FIELD_JOB_CREATED_AT] ? FIELD_JOB_CREATED_AT : FIELD_CHANGED_AT];
    run->ending = head->has[FIELD_ENDING] ? (enum workflow_state)(WORKFLOW_FAILED + n[FIELD_ENDING]) : WORKFLOW_PENDING;
    run->skips_undo = head->has[FIELD_ENDING] && n[FIELD_SKIPS_UNDO];
    if (stage->numbers[STAGED_ACTIVE] != 0)
        run->current = (uint32_t)stage->numbers[STAGED_ACTIVE];
    else if (head->has[FIELD_CURRENT] && n[FIELD_CURRENT] < run->n_steps)
        run->current = (uint32_t)n[FIELD_CURRENT];
    workflow_find_next_undo(w, run->n_steps);
    if (head->has[FIELD_PAYLOAD])
        workflow_set_text(w, 0, WORKFLOW_INPUT, head->text[FIELD_PAYLOAD]);
    if (head->has[FIELD_CAUSE])
        workflow_set_text(w, 0, WORKFLOW_CAUSE, head->text[FIELD_CAUSE]);
    if (head->has[FIELD_GROUP])
        workflow_set_text(w, 0, WORKFLOW_GROUP, head->text[FIELD_GROUP]);
    if (head->has[FIELD_PARENT])
        workflow_set_text(w, 0, WORKFLOW_PARENT, workflow_import_parent(head, &(struct job_key){0}));
}

/* False: the error has been replied. */
static bool demand_consistent(struct op_context *cx, const struct job_stage *stage, const struct job_item *head)
{
    struct workflow w;
    struct workflow_step step;
    if (cx->level < LEVEL_FOURTH)
        return true;
    workflow_open(cx, head->text[FIELD_NAME], &w);
    take_stage(&w, stage);
    bool is_mapping = workflow_step(&w, (uint32_t)stage->numbers[STAGED_ACTIVE], &step) && step.state == STEP_MAPPING;
    if ((is_mapping || head->has[FIELD_ENDING]) && has_removal((enum workflow_state)head->number[FIELD_STATE]))
        return refuse_part(&w, "a run that is ending or has an unfinished map must be running, idle or stopped");
    if (head->number[FIELD_DEFINED] &&
        (!head->has[FIELD_QUEUE] || !head->has[FIELD_ID] || head->number[FIELD_STATE] == WORKFLOW_PENDING))
        return refuse_part(&w, "a defined run needs the fields queue and job, and cannot be pending");
    if (cx->level >= LEVEL_FIFTH && workflow_locks_count(&w) > WORKFLOW_LOCKS_MAX)
        return refuse_part(&w, "the run holds too many locks");
    return true;
}

bool workflow_import_commit(struct op_context *cx, const struct job_stage *stage, const struct job_item *head)
{
    struct workflow w;
    struct workflow_step last;
    if (!demand_consistent(cx, stage, head))
        return false;
    if (workflow_open(cx, head->text[FIELD_NAME], &w)) { /* Only below feature level 7. */
        workflow_delete(&w);
        workflow_open(cx, head->text[FIELD_NAME], &w);
    }
    if (!workflow_demand_creation(&w))
        return false;
    if (stage->n_parts > 0)
        take_stage(&w, stage);
    describe_run(&w, head);
    import_texts(&w, 0, head);
    if (cx->level >= LEVEL_FOURTH)
        import_level_4(&w, stage, head);
    /* An edited file may have a running step in a run of another state. Only a worker can have such a step. */
    if (w.run.state == WORKFLOW_RUNNING || (workflow_current_step(&w, &last) && last.state == STEP_RUNNING))
        workflow_interrupt(&w, bytes_of_text("the workflow was restored from a copy"));
    if (cx->level >= LEVEL_FIFTH)
        workflow_locks_rebuild(&w, w.run.n_steps + 1);
    if (w.run.state == WORKFLOW_STOPPED)
        workflow_locks_restore(&w);
    workflow_settle(&w);
    workflow_close(&w);
    return true;
}
