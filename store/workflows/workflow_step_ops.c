/* workflow_step_ops.c - the commands with which a worker begins a step, learns its recorded outcome, or finishes the
 * run after its last step. Each checks everything before its first change.
 *
 * A worker may reach named steps in another order than the worker before it, as in a loop over a hash table. The step
 * that was interrupted then stays unfinished while others run, until the worker reaches it. */
#include "store/queues/job_groups.h"
#include "store/queues/queue_ops.h"
#include "store/workflows/workflow_deadlocks.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_fanout.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/undo_locks.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_ops.h"
#include "store/workflows/workflow_rules.h"
#include <stdio.h>

#define BACKOFF_MS_DEFAULT 1000
#define MAX_BACKOFF_MS_DEFAULT 300000

/* ---- Checks. False: the error has been replied. ---- */

/* May the worker turn from the step at that position to another one? */
static bool demand_switch(struct workflow *w, uint32_t position, bool is_named)
{
    struct workflow_step step;
    if (!workflow_step(w, position, &step) || workflow_step_is_finished(&step) ||
        ((is_named || step.is_named) && step.state != STEP_RUNNING && !workflow_step_blocks(&step)))
        return true;
    jobs_refuse(w->cx, "REFUSED step %u ('%.*s') of workflow '%.*s' has not finished: its state is %s", step.position,
                SHOW(step.name), SHOW(w->name), workflow_step_state_name(step.state));
    return false;
}

/* May a step be added at this position, or the run finish there? */
static bool demand_next(struct workflow *w, uint32_t position, bool is_named)
{
    if (position <= w->run.n_steps + 1)
        return demand_switch(w, w->run.current, is_named) &&
               (w->run.current == w->run.n_steps || demand_switch(w, w->run.n_steps, is_named));
    jobs_refuse(w->cx, "REFUSED workflow '%.*s' has %u steps, so step %u is missing", SHOW(w->name), w->run.n_steps,
                w->run.n_steps + 1);
    return false;
}

static bool demand_room_for_step(struct workflow *w)
{
    if (w->run.n_steps >= WORKFLOW_STEPS_MAX)
        jobs_refuse(w->cx, "TOOLARGE workflow '%.*s' has too many steps (limit: %d); use a map or child runs",
                    SHOW(w->name), WORKFLOW_STEPS_MAX);
    return w->run.n_steps < WORKFLOW_STEPS_MAX;
}

/* For a worker that does anything but the next undo step. */
static void refuse_ending(struct workflow *w)
{
    jobs_refuse(w->cx,
                "STEPMISMATCH workflow '%.*s' is ending, so its worker can only run the undo step at position %u",
                SHOW(w->name), w->run.next_undo);
}

/* `instead` and `name` describe what the worker does at the position of that step. */
static void refuse_mismatch(struct workflow *w, const struct workflow_step *step, const char *instead,
                            struct bytes name)
{
    char remedy[48] = "cancel the workflow";
    if (w->cx->level < LEVEL_SEVENTH)
        snprintf(remedy, sizeof remedy, "retry the workflow from step %u", step->position);
    jobs_refuse(w->cx,
                "STEPMISMATCH step %u of workflow '%.*s' is recorded as %s '%.*s', but the worker now %s%s%.*s%s; run "
                "the earlier code, or %s",
                step->position, SHOW(w->name), workflow_step_kind_name(step->kind), SHOW(step->name), instead,
                name.len > 0 ? " '" : "", SHOW(name), name.len > 0 ? "'" : "", remedy);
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
    if (w->cx->level >= LEVEL_FOURTH && (step->attempt > 1 || step->kind == STEP_KIND_UNDO))
        step->attempt_ms = jobs_time_ms(w->cx);
    step->attempts = a->has[ARG_ATTEMPTS] ? (uint32_t)a->number[ARG_ATTEMPTS] : 1;
    step->stops_if_interrupted = a->number[ARG_IFINTERRUPTED] != 0;
    step->backoff_ms = backoff_ms(a, step->failures);
    step->due_ms = a->number[ARG_TIMEOUT] > 0 ? jobs_after_ms(w->cx, a->number[ARG_TIMEOUT]) : ROW_NO_EXPIRY;
    workflow_put_step(w, step);
}

/* ---- Reaching a step ---- */

/* What a command asks for. */
struct request {
    struct job_args a;
    struct workflow w;
    enum workflow_step_kind kind;
    struct bytes name;
    uint32_t position; /* 0: by name. */
    bool is_new;
    struct workflow_step step; /* Unless it is new. */
};

/* False: the error has been replied. */
static bool find_step(struct op_context *cx, const struct command *c, enum workflow_step_kind kind, struct request *r)
{
    static const char *const verbs[STEP_KINDS] = {"runs step", "runs sleep", "waits for"};
    if (!workflow_demand_held(cx, c, &r->a, &r->w) || (r->a.has[ARG_SUSPEND] && !workflow_demand_tie(&r->w)))
        return false;
    r->kind = kind = r->a.has[ARG_UNDO] ? STEP_KIND_UNDO : kind;
    r->name = r->a.text[kind == STEP_KIND_WAIT ? ARG_SIGNAL : kind >= STEP_KIND_LOCK ? ARG_LOCK : ARG_STEP];
    r->position = (uint32_t)r->a.number[ARG_PLACE];
    if (r->position == 0) {
        r->is_new = !workflow_find_step(&r->w, kind, r->name, r->a.text[ARG_KEY], &r->step);
        return !r->is_new || demand_room_for_step(&r->w);
    }
    if (r->a.has[ARG_KEY]) {
        jobs_refuse(cx, "ERR syntax error: KEY needs * as the position");
        return false;
    }
    r->is_new = !workflow_step(&r->w, r->position, &r->step);
    if (r->is_new ||
        (bytes_equal(job_name_bytes(&r->step.name), r->name) &&
         (r->step.kind == kind || (r->step.kind == STEP_KIND_UNDO && !r->step.has_items && kind == STEP_KIND_STEP))))
        return true;
    refuse_mismatch(&r->w, &r->step, verbs[kind], r->name);
    return false;
}

/* The current step blocks or the run awaits a lock, and the run is closed. */
static void wait_or_suspend(struct request *r)
{
    struct workflow *w = &r->w;
    uint64_t job_token = w->run.job_token;
    if (!r->a.has[ARG_SUSPEND]) {
        jobs_wait(w->cx, (struct job_topic){.kind = TOPIC_WORKFLOW_STEP, .name = w->name, .number = w->run.token},
                  r->a.number[ARG_WAIT]);
        return;
    }
    workflow_leave(w, WORKFLOW_IDLE);
    workflow_save(w);
    workflow_job_suspend(w, job_token);
    outcome_simple(w->cx->out, "SUSPENDED");
}

/* Is the step to be executed, or read? False: the command has its reply. */
static bool admit(struct request *r)
{
    struct workflow *w = &r->w;
    struct workflow_step current;
    bool is_undo = !r->is_new && r->step.kind == STEP_KIND_UNDO;
    if (!r->is_new && workflow_step_is_finished(&r->step) && r->step.state != STEP_REGISTERED)
        return true;
    if (is_undo && !workflow_is_ending(w)) {
        refuse_mismatch(w, &r->step, r->kind == STEP_KIND_UNDO ? "undoes" : "runs step", r->name);
        return false;
    }
    bool is_current = !r->is_new && r->step.position == w->run.current;
    bool is_under_way = is_current && (r->step.state == STEP_RUNNING || r->step.state == STEP_MAPPING);
    if (!workflow_demand_no_lost_lock(w))
        return false;
    if (!is_under_way && (workflow_locks_awaited(w, &current) || workflow_gaps_above(w))) {
        wait_or_suspend(r);
        return false;
    }
    if (workflow_is_ending(w) && !(is_undo && r->step.position == w->run.next_undo) && !is_under_way) {
        refuse_ending(w);
        return false;
    }
    if (is_current)
        return true;
    bool is_named = r->is_new ? r->position == 0 : r->step.is_named;
    if (w->cx->level >= LEVEL_FOURTH && workflow_current_step(w, &current) && workflow_step_blocks(&current) &&
        (is_named || current.is_named)) {
        wait_or_suspend(r);
        return false;
    }
    return r->is_new ? demand_next(w, r->position, is_named) : demand_switch(w, w->run.current, true);
}

/* A wait that begins again replaces its own record, and keeps its place in the index of names. */
static void add_step(struct request *r)
{
    static const enum workflow_step_state first_states[STEP_KINDS] = {
        STEP_READY, STEP_SLEEPING, STEP_WAITING, STEP_LOADING, STEP_REGISTERED, STEP_DONE, STEP_READY, STEP_DONE};
    struct workflow *w = &r->w;
    enum job_arg duration = r->kind == STEP_KIND_SLEEP ? ARG_DURATION : ARG_TIMEOUT;
    bool has_deadline = r->kind != STEP_KIND_MAP && r->a.has[duration];
    bool is_late = r->a.has[ARG_LATE] || r->a.has[ARG_DONE];
    bool is_named = r->is_new ? r->position == 0 : r->step.is_named;
    struct job_name key;
    job_name_set(&key, r->is_new ? r->a.text[ARG_KEY] : job_name_bytes(&r->step.key));
    r->step =
        (struct workflow_step){.position = r->is_new ? w->run.n_steps + 1 : r->step.position,
                               .kind = r->kind,
                               .state = first_states[r->kind],
                               .due_ms = has_deadline ? jobs_after_ms(w->cx, r->a.number[duration]) : ROW_NO_EXPIRY,
                               .started_ms = is_late ? w->run.changed_ms : jobs_time_ms(w->cx),
                               .is_named = is_named,
                               .key = key};
    job_name_set(&r->step.name, r->name);
    workflow_put_step(w, &r->step);
    if (r->kind == STEP_KIND_WAIT && workflow_take_signal(w, &r->step))
        workflow_finish_step(w, &r->step, STEP_DONE);
}

/* Does what is possible now, without waiting for the timer. Returns whether the step has changed. */
static bool advance(struct workflow *w, struct workflow_step *step, const struct job_args *a)
{
    bool is_due = workflow_step_blocks(step) && step->due_ms <= jobs_after_ms(w->cx, 0);
    if (is_due)
        workflow_end_delay(w, step);
    bool begins = step->state == STEP_READY || step->state == STEP_INTERRUPTED;
    if (!begins && step->state != STEP_REGISTERED)
        return is_due;
    w->run.current = step->position;
    begin_attempt(w, step, a);
    return true;
}

static void reply_step(struct request *r)
{
    if (workflow_step_blocks(&r->step))
        wait_or_suspend(r);
    else
        workflow_reply_step(&r->w, &r->step);
}

/* LATE and DONE report an attempt that the worker has begun, so they never begin a further one. False: the error has been replied. */
static bool demand_late(struct request *r)
{
    if (r->a.has[ARG_RESULT] && !r->a.has[ARG_DONE]) {
        jobs_refuse(r->w.cx, "ERR syntax error: RESULT needs DONE");
        return false;
    }
    return r->is_new || !(r->a.has[ARG_LATE] || r->a.has[ARG_DONE]) || workflow_demand_running(&r->w, &r->step);
}

static void workflow_op_step(struct op_context *cx, const struct command *c)
{
    struct request r;
    enum workflow_step_kind kind = c->op == OP_WORKFLOW_SLEEP   ? STEP_KIND_SLEEP
                                   : c->op == OP_WORKFLOW_AWAIT ? STEP_KIND_WAIT
                                                                : STEP_KIND_STEP;
    if (!find_step(cx, c, kind, &r) || !demand_late(&r) || !admit(&r))
        return;
    bool waits_again = !r.is_new && kind == STEP_KIND_WAIT && r.step.state == STEP_READY; /* After a retry. */
    if (waits_again)
        r.w.run.current = r.step.position;
    if (r.is_new || waits_again)
        add_step(&r);
    bool has_changed = advance(&r.w, &r.step, &r.a) || r.is_new || waits_again;
    if (r.a.has[ARG_DONE]) {
        workflow_reply_to_complete(&r.w, &r.step, &r.a);
        return;
    }
    if (has_changed)
        workflow_save(&r.w);
    reply_step(&r);
}

/* WORKFLOW ONUNDO and WORKFLOW PATCH. */
static void workflow_op_record(struct op_context *cx, const struct command *c)
{
    struct request r;
    if (!find_step(cx, c, c->op == OP_WORKFLOW_PATCH ? STEP_KIND_PATCH : STEP_KIND_UNDO, &r))
        return;
    if (r.is_new && workflow_is_ending(&r.w)) {
        refuse_ending(&r.w);
        return;
    }
    if (r.is_new) {
        add_step(&r);
        workflow_save(&r.w);
    }
    workflow_reply_step(&r.w, &r.step);
}

/* ---- Locks ---- */

/* The run has begun to end before its worker could request this lock. The record of the request holds back the undo
 * steps that belong to the lock. The worker loses the run. */
static void record_missed_lock(struct request *r)
{
    struct workflow *w = &r->w;
    add_step(r);
    workflow_finish_step(w, &r->step, STEP_CANCELED);
    workflow_hold_back_undos(w);
    workflow_settle(w);
    workflow_save(w);
    workflow_job_follow(w);
    workflow_reply_step(w, &r->step);
}

static bool has_missed_lock(struct request *r)
{
    struct workflow_step current;
    return r->w.cx->level >= LEVEL_SEVENTH && r->is_new && workflow_is_ending(&r->w) &&
           (!workflow_current_step(&r->w, &current) ||
            (current.state != STEP_RUNNING && !workflow_step_blocks(&current)));
}

/* The step of a run that was imported while it waited is READY. Closing the run requests the lock. */
static void workflow_op_lock(struct op_context *cx, const struct command *c)
{
    struct request r;
    struct workflow_step kept;
    if (!find_step(cx, c, STEP_KIND_LOCK, &r))
        return;
    if (has_missed_lock(&r)) {
        record_missed_lock(&r);
        return;
    }
    if (!admit(&r))
        return;
    if (r.is_new && workflow_locks_find_kept(&r.w, r.name, &kept)) {
        add_step(&r);
        workflow_locks_reuse(&r.w, &kept, &r.step);
        workflow_save(&r.w);
    } else if (r.is_new || r.step.state == STEP_READY) {
        if (!workflow_demand_new_lock(&r.w, r.name))
            return;
        if (r.is_new)
            add_step(&r);
        r.w.run.current = r.step.position;
        r.step.state = STEP_LOCKING;
        r.step.due_ms = r.a.has[ARG_TIMEOUT] ? jobs_after_ms(cx, r.a.number[ARG_TIMEOUT]) : ROW_NO_EXPIRY;
        workflow_put_step(&r.w, &r.step);
        workflow_locks_add(&r.w, &r.step);
        workflow_locks_request(&r.w);
        workflow_current_step(&r.w, &r.step);
        advance(&r.w, &r.step, &r.a);
        workflow_save(&r.w);
    }
    reply_step(&r);
}

static void workflow_op_unlock(struct op_context *cx, const struct command *c)
{
    struct request r;
    struct workflow_step lock;
    if (!find_step(cx, c, STEP_KIND_UNLOCK, &r))
        return;
    if (!r.is_new) {
        workflow_reply_step(&r.w, &r.step);
    } else if (workflow_is_ending(&r.w)) {
        refuse_ending(&r.w);
    } else if (!workflow_find_step(&r.w, STEP_KIND_LOCK, r.name, r.a.text[ARG_KEY], &lock) ||
               !workflow_step_has_succeeded(&lock)) {
        jobs_refuse(cx, "REFUSED workflow '%.*s' does not hold lock '%.*s'%s", SHOW(r.w.name), SHOW(r.name),
                    r.a.has[ARG_KEY] ? " under that key" : "");
    } else if (demand_switch(&r.w, r.w.run.current, true)) {
        add_step(&r);
        if (lock.state == STEP_SKIPPED || (workflow_is_strict(&r.w) && workflow_undo_needs_lock(&r.w, &lock)))
            workflow_finish_step(&r.w, &r.step, STEP_SKIPPED);
        else
            workflow_locks_remove(&r.w, lock.position);
        workflow_save(&r.w);
        workflow_reply_step(&r.w, &r.step);
    }
}

/* ---- Maps ---- */

static uint32_t first_index(const struct job_args *a)
{
    return a->has[ARG_INDEX] ? (uint32_t)a->number[ARG_INDEX] : 1;
}

/* The run's job holds its group in an ordered queue until the run has finished. */
static bool demand_other_group(struct request *r)
{
    struct job_queue q;
    struct job job;
    const struct job_args *a = &r->a;
    if (!bytes_equal(a->text[ARG_QUEUE], workflow_queue_name(&r->w.run)) || !workflow_job_find(&r->w, &q, &job) ||
        !job_groups_is_ordered(&q, &job))
        return true;
    for (uint32_t i = 0; i < a->n_rest / 3; i++) {
        if (bytes_equal(a->rest[3 * i + 1], job_name_bytes(&job.group))) {
            jobs_refuse(r->w.cx,
                        "REFUSED item %u of map '%.*s' would wait forever behind its own run, in group '%.*s' of an "
                        "ordered queue; give it another group",
                        first_index(a) + i, SHOW(r->name), SHOW(job.group));
            return false;
        }
    }
    return true;
}

/* The items may replace those that the map has, but must leave no gap. Creates the queue. */
static bool demand_items(struct request *r)
{
    struct op_context *cx = r->w.cx;
    struct workflow_map map;
    struct job_queue q;
    const struct job_args *a = &r->a;
    uint32_t first = first_index(a), last = first - 1 + a->n_rest / 3;
    uint32_t n_loaded = !r->is_new && workflow_map_load(&r->w, r->step.position, &map) ? map.size : 0;
    if (last > a->number[ARG_SIZE] || (first > 1 && (first > n_loaded + 1 || last < n_loaded))) {
        jobs_refuse(cx, "REFUSED map '%.*s' has %u of %lld items, so it cannot take the items from %u to %u",
                    SHOW(r->name), n_loaded, (long long)a->number[ARG_SIZE], first, last);
        return false;
    }
    if (a->has[ARG_CHILDREN] && a->text[ARG_QUEUE].len + 1 + WORKFLOW_GENERATED_ID_BYTES_MAX > JOB_NAME_BYTES_MAX) {
        jobs_refuse(cx, "TOOLARGE the name of the workflow has %zu bytes (limit for child runs: %d)",
                    a->text[ARG_QUEUE].len, JOB_NAME_BYTES_MAX - 1 - WORKFLOW_GENERATED_ID_BYTES_MAX);
        return false;
    }
    if (last == 0 || last < a->number[ARG_SIZE] || job_queue_open(cx, a->text[ARG_QUEUE], &q))
        return true;
    if (!queue_demand(&q))
        return false;
    job_queue_close(&q);
    return true;
}

/* The command that completes the list decides the options. No job is put before that, so a worker that dies while it
 * sends the list leaves nothing behind. */
static void load_items(struct request *r)
{
    const struct job_args *a = &r->a;
    struct workflow_map map = {.position = r->step.position, .next = 1};
    uint32_t first = first_index(a);
    if (workflow_map_load(&r->w, r->step.position, &map) && first == 1)
        workflow_map_clear(&r->w, &map);
    for (uint32_t i = 3 * (map.size + 1 - first); i < a->n_rest; i += 3) {
        struct map_item item = {.payload_type = (enum value_type)value_type_from_name(a->rest[i].base, a->rest[i].len)};
        job_name_set(&item.group, a->rest[i + 1]);
        workflow_map_add(&r->w, &map, &item, a->rest[i + 2]);
    }
    map.parallel = a->has[ARG_PARALLEL] ? (uint32_t)a->number[ARG_PARALLEL] : WORKFLOW_PARALLEL_MAX;
    map.max_failures = (uint32_t)a->number[ARG_MAXFAILURES];
    map.starts_runs = a->has[ARG_CHILDREN];
    map.priority = (int32_t)a->number[ARG_PRIORITY];
    map.attempts = (uint32_t)a->number[ARG_ATTEMPTS];
    map.timeout_ms = a->has[ARG_TIMEOUT] ? a->number[ARG_TIMEOUT] : -1;
    map.queue.len = 0;
    job_key_add(&map.queue, a->text[ARG_QUEUE]);
    workflow_map_store(&r->w, &map);
    r->w.run.current = r->step.position;
    if (map.size == a->number[ARG_SIZE]) {
        r->step.state = STEP_MAPPING;
        r->step.due_ms = jobs_after_ms(r->w.cx, 0);
        workflow_put_step(&r->w, &r->step);
    }
}

static void workflow_op_map(struct op_context *cx, const struct command *c)
{
    struct request r;
    if (!find_step(cx, c, STEP_KIND_MAP, &r))
        return;
    if (r.kind == STEP_KIND_UNDO && (r.is_new || (!r.step.has_items && r.step.state != STEP_REGISTERED))) {
        jobs_refuse(cx, "STEPMISMATCH workflow '%.*s' has no undo step '%.*s' that can be a map", SHOW(r.w.name),
                    SHOW(r.name));
        return;
    }
    if (!admit(&r))
        return;
    if (r.is_new || r.step.state == STEP_LOADING || r.step.state == STEP_REGISTERED) {
        if (!demand_other_group(&r) || !demand_items(&r))
            return;
        if (r.is_new) {
            add_step(&r);
        } else if (r.step.state == STEP_REGISTERED) {
            r.step.has_items = true;
            r.step.state = STEP_LOADING;
            workflow_put_step(&r.w, &r.step);
        }
        load_items(&r);
        workflow_save(&r.w);
        workflow_fanout_advance(cx, r.w.name);
        workflow_open(cx, r.w.name, &r.w);
        workflow_current_step(&r.w, &r.step);
    }
    reply_step(&r);
}

/* ---- After the last step ---- */

static void workflow_op_finish(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_step step;
    if (!workflow_demand_held(cx, c, &a, &w))
        return;
    uint32_t next = (uint32_t)a.number[ARG_STEPS] + 1;
    if (workflow_is_ending(&w)) {
        refuse_ending(&w);
    } else if (workflow_step(&w, next, &step)) {
        refuse_mismatch(&w, &step, "finishes before it", bytes_of_text(""));
    } else if (cx->level >= LEVEL_FOURTH && workflow_unfinished_step(&w, &step) &&
               (step.is_named || step.position != w.run.current)) {
        refuse_mismatch(&w, &step, "finishes without it", bytes_of_text(""));
    } else if (demand_next(&w, next, false)) {
        w.run.result_type = workflow_set_result(&w, 0, &a);
        workflow_leave(&w, WORKFLOW_DONE);
        workflow_save(&w);
        workflow_job_follow(&w);
        outcome_ok(cx->out);
    }
}

const struct op_row workflow_step_ops[] = {
    {OP_WORKFLOW_STEP, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_SLEEP, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_AWAIT, workflow_op_step, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_MAP, workflow_op_map, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES | TRAIT_HEAVY},
    {OP_WORKFLOW_ONUNDO, workflow_op_record, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_PATCH, workflow_op_record, JOB_ARGS, TRAIT_ALL_OR_NOTHING},
    {OP_WORKFLOW_LOCK, workflow_op_lock, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_UNLOCK, workflow_op_unlock, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {OP_WORKFLOW_FINISH, workflow_op_finish, JOB_ARGS, TRAIT_ALL_OR_NOTHING | TRAIT_FREES_SPACE},
    {0},
};
