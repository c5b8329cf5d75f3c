/* workflow_read_ops.c - the commands that describe runs, or wait for them. */
#include "store/coordination/session.h"
#include "store/coordination/users.h"
#include "store/coordination/wakeup.h"
#include "store/queues/job_links.h"
#include "store/records/attempt_history.h"
#include "store/workflows/workflow_cancel.h"
#include "store/workflows/workflow_deadlocks.h"
#include "store/workflows/workflow_ending.h"
#include "store/workflows/workflow_gaps.h"
#include "store/workflows/workflow_job.h"
#include "store/workflows/workflow_locks.h"
#include "store/workflows/workflow_map.h"
#include "store/workflows/workflow_marks.h"
#include "store/workflows/workflow_ops.h"

#define RUNS_PAGE_DEFAULT 100
#define STEPS_BYTES_MAX ((size_t)4 << 20) /* A page ends with the step or item that exceeds it. */
#define FIRST_STEPS_BYTES_MAX (64 << 10)  /* Every node builds this reply, and the worker's session stores it. */

/* ---- Steps and runs ---- */

static void reply_stored(struct workflow *w, const char *name, uint32_t position, enum workflow_text which)
{
    struct bytes text;
    jobs_reply_name(w->cx, name);
    if (workflow_text(w, position, which, &text))
        outcome_bulk(w->cx->out, text.base, text.len);
    else
        outcome_nil(w->cx->out);
    work_add(&w->cx->work, text.len / WORK_BYTES_A_UNIT);
}

static void reply_word(struct op_context *cx, const char *name, const char *word)
{
    jobs_reply_text(cx, name, bytes_of_text(word));
}

static void reply_history(struct workflow *w, uint32_t position)
{
    struct bytes history;
    workflow_text(w, position, WORKFLOW_HISTORY, &history);
    attempt_history_reply(w->cx, history);
}

static void reply_map(struct op_context *cx, const struct workflow_map *map)
{
    jobs_reply_name(cx, "map");
    outcome_map(cx->out, 2 + MAP_ITEM_STATES);
    struct bytes queue = job_key_bytes(&map->queue);
    jobs_reply_text_or_nil(cx, "queue", users_caller_sees(cx, queue) ? queue : bytes_of_text(""));
    jobs_reply_int(cx, "size", map->size);
    for (enum map_item_state state = MAP_ITEM_PENDING; state < MAP_ITEM_STATES; state++)
        jobs_reply_int(cx, map_item_state_name(state), map->counts[state]);
}

static void reply_step(struct workflow *w, const struct workflow_step *step, bool is_brief, bool with_history)
{
    struct op_context *cx = w->cx;
    struct workflow_map map;
    struct run_event sender;
    bool is_map = workflow_step_is_map(step) && workflow_map_load(w, step->position, &map);
    bool has_sender = !is_brief && workflow_events_sender(w, step, &sender);
    outcome_map(cx->out, (is_brief ? 11 : 15) + step->is_named + is_map + with_history + has_sender);
    jobs_reply_int(cx, "position", step->position);
    jobs_reply_text(cx, "name", job_name_bytes(&step->name));
    reply_word(cx, "kind", workflow_step_kind_name(step->kind));
    reply_word(cx, "state", workflow_step_state_name(step->state));
    jobs_reply_int(cx, "attempt", step->attempt);
    jobs_reply_int(cx, "failures", step->failures);
    jobs_reply_int_or_nil(cx, "attempts", step->attempts);
    jobs_reply_int_or_nil(cx, "started-at", step->started_ms);
    jobs_reply_int_or_nil(cx, "finished-at", step->finished_ms);
    jobs_reply_name(cx, "due-in");
    if (step->due_ms == ROW_NO_EXPIRY || is_map)
        outcome_nil(cx->out);
    else
        outcome_int(cx->out, step->due_ms > (int64_t)cx->now_ms ? step->due_ms - (int64_t)cx->now_ms : 0);
    reply_stored(w, "error", step->position, WORKFLOW_ERROR);
    if (step->is_named)
        jobs_reply_text(cx, "key", job_name_bytes(&step->key));
    if (is_map)
        reply_map(cx, &map);
    if (with_history)
        reply_history(w, step->position);
    if (is_brief)
        return;
    reply_stored(w, "result", step->position, WORKFLOW_RESULT);
    reply_word(cx, "result-type", value_type_name(step->result_type));
    reply_stored(w, "checkpoint", step->position, WORKFLOW_CHECKPOINT);
    reply_word(cx, "checkpoint-type", value_type_name(step->checkpoint_type));
    if (has_sender && workflow_events_sender(w, step, &sender)) { /* Other reads have invalidated it. */
        jobs_reply_name(cx, "sender");
        run_event_reply(cx, &sender);
    }
}

void workflow_reply_step(struct workflow *w, const struct workflow_step *step)
{
    reply_step(w, step, false, false);
}

static void reply_job_state(struct workflow *w, bool sees_job)
{
    struct job_queue q;
    struct job job;
    bool has_job = sees_job && workflow_job_find(w, &q, &job);
    jobs_reply_text_or_nil(w->cx, "job-state", bytes_of_text(has_job ? job_state_name(job.state) : ""));
}

static void reply_parent(struct workflow *w)
{
    struct bytes text;
    struct map_link link;
    link.run.len = 0;
    if (workflow_text(w, 0, WORKFLOW_PARENT, &text))
        map_link_decode(text, &link);
    text = job_key_bytes(&link.run);
    jobs_reply_text_or_nil(w->cx, "parent", users_caller_sees(w->cx, text) ? text : bytes_of_text(""));
}

#define LEVEL_4_PAIRS 4
static void reply_level_4(struct workflow *w, bool sees_job)
{
    jobs_reply_int(w->cx, "defined", w->run.is_defined);
    jobs_reply_text_or_nil(w->cx, "ending",
                           bytes_of_text(workflow_is_ending(w) ? workflow_state_name(w->run.ending) : ""));
    reply_job_state(w, sees_job);
    reply_parent(w);
}

#define LEVEL_5_PAIRS 4
static void reply_level_5(struct workflow *w)
{
    struct op_context *cx = w->cx;
    struct workflow_step step;
    struct outcome_buf names = {0};
    uint32_t n = 0;
    jobs_reply_int(cx, "bug", w->run.has_bug);
    jobs_reply_name(cx, "deadline-in");
    if (workflow_has_deadline(w))
        outcome_int(cx->out, w->run.deadline_ms > (int64_t)cx->now_ms ? w->run.deadline_ms - (int64_t)cx->now_ms : 0);
    else
        outcome_nil(cx->out);
    for (; workflow_locks_held_at(w, n, &step); n++)
        outcome_bulk(&names, step.name.base, step.name.len);
    jobs_reply_name(cx, "locks");
    jobs_reply_items(cx->out, &names, n);
    bool awaits = !workflow_state_is_finished(w->run.state) && workflow_locks_awaited(w, &step);
    jobs_reply_text_or_nil(cx, "awaited-lock", awaits ? job_name_bytes(&step.name) : bytes_of_text(""));
}

static void reply_taken_locks(struct workflow *w)
{
    struct outcome_buf names = {0};
    uint32_t n = 0;
    for (struct workflow_step lock = {0}; workflow_locks_next_lost(w, &lock);) {
        if (!workflow_gaps_is_taken(w, &lock))
            continue;
        outcome_bulk(&names, lock.name.base, lock.name.len);
        n++;
    }
    jobs_reply_name(w->cx, "taken-locks");
    jobs_reply_items(w->cx->out, &names, n);
}

/* Another holder can take the lock of a stopped run at any time, and the stored error then names the wrong decision. */
static void reply_error(struct workflow *w)
{
    char text[WORKFLOW_GAP_TEXT_BYTES];
    bool is_ending = workflow_is_ending(w);
    if (w->cx->level >= LEVEL_SEVENTH && is_ending && w->run.state == WORKFLOW_STOPPED &&
        workflow_explain_gap(w, text)) {
        reply_word(w->cx, "error", text);
        return;
    }
    bool shows_cause = is_ending && !workflow_text(w, 0, WORKFLOW_ERROR, &(struct bytes){});
    reply_stored(w, "error", 0, shows_cause ? WORKFLOW_CAUSE : WORKFLOW_ERROR);
}

/* The caller appends n_more pairs. */
static void reply_run(struct workflow *w, bool is_brief, uint32_t n_more)
{
    struct op_context *cx = w->cx;
    const struct workflow_run *run = &w->run;
    struct workflow_step last;
    bool is_level_4 = cx->level >= LEVEL_FOURTH, has_input = run->is_defined && !is_brief;
    const struct user_name user = job_names_user(cx, JOB_KIND_WORKFLOW, w->name);
    n_more += cx->level >= LEVEL_FIFTH ? LEVEL_5_PAIRS + (user.len > 0) : 0;
    bool has_gap = cx->level >= LEVEL_SIXTH && run->state != WORKFLOW_DONE && !workflow_is_final(w) &&
                   workflow_locks_next_lost(w, &(struct workflow_step){0});
    bool is_deadlocked = cx->level >= LEVEL_SIXTH && workflow_is_deadlocked(w);
    n_more += run->began_strict + has_gap + is_deadlocked;
    outcome_map(cx->out, (is_brief ? 15 : 17) + (is_level_4 ? LEVEL_4_PAIRS : 0) + 2 * has_input + n_more);
    jobs_reply_text(cx, "name", w->name);
    reply_word(cx, "state", workflow_state_name(run->state));
    jobs_reply_int_or_nil(cx, "token", (int64_t)run->token);
    jobs_reply_name(cx, "worker");
    if (run->state == WORKFLOW_RUNNING)
        session_put_name(cx, run->session);
    else
        outcome_nil(cx->out);
    bool sees_job = users_caller_sees(cx, workflow_queue_name(run));
    jobs_reply_text_or_nil(cx, "queue", sees_job ? workflow_queue_name(run) : bytes_of_text(""));
    jobs_reply_text_or_nil(cx, "job", sees_job ? job_name_bytes(&run->job_id) : bytes_of_text(""));
    if (user.len > 0)
        jobs_reply_text(cx, "user", user_name_bytes(&user));
    jobs_reply_int(cx, "starts", (int64_t)run->starts);
    jobs_reply_int_or_nil(cx, "created-at", run->created_ms);
    jobs_reply_int_or_nil(cx, "changed-at", run->changed_ms);
    jobs_reply_int_or_nil(cx, "finished-at", run->finished_ms);
    jobs_reply_int(cx, "keep", run->keep_ms);
    reply_error(w);
    jobs_reply_int(cx, "step-count", run->n_steps);
    jobs_reply_int(cx, "signal-count", run->n_signals);
    jobs_reply_name(cx, "step");
    if (workflow_current_step(w, &last))
        reply_step(w, &last, true, false);
    else
        outcome_nil(cx->out);
    if (is_level_4)
        reply_level_4(w, sees_job);
    if (cx->level >= LEVEL_FIFTH)
        reply_level_5(w);
    if (run->began_strict)
        jobs_reply_int(cx, "strict", 1);
    if (has_gap)
        reply_taken_locks(w);
    if (is_deadlocked)
        jobs_reply_int(cx, "deadlock", 1);
    if (has_input) {
        reply_stored(w, "input", 0, WORKFLOW_INPUT);
        reply_word(cx, "input-type", value_type_name(run->input_type));
    }
    if (is_brief)
        return;
    reply_stored(w, "result", 0, WORKFLOW_RESULT);
    reply_word(cx, "result-type", value_type_name(run->result_type));
}

void workflow_reply_run(struct workflow *w, bool is_brief)
{
    reply_run(w, is_brief, 0);
}

static void reply_steps(struct workflow *w, const struct job_args *a)
{
    struct op_context *cx = w->cx;
    struct workflow_step step;
    struct outcome_buf items = {0}, *out = cx->out;
    uint32_t first = a->has[ARG_FROMSTEP] ? (uint32_t)a->number[ARG_FROMSTEP] : 1, n = 0;
    int64_t count = a->has[ARG_COUNT] ? a->number[ARG_COUNT] : JOB_PAGE_MAX;
    jobs_reply_name(cx, "steps");
    cx->out = &items;
    for (; n < count && items.len <= STEPS_BYTES_MAX && op_step(cx, WORK_ROW_WALKED) &&
           workflow_step(w, first + n, &step);
         n++)
        reply_step(w, &step, a->has[ARG_BRIEF], a->has[ARG_HISTORY]);
    cx->out = out;
    jobs_reply_items(out, &items, n);
}

static void reply_first_steps(struct workflow *w, uint32_t first)
{
    struct op_context *cx = w->cx;
    struct workflow_step step;
    struct outcome_buf items = {0}, *out = cx->out;
    uint32_t n = 0;
    jobs_reply_name(cx, "steps");
    cx->out = &items;
    for (size_t len = 0; workflow_step(w, first + n, &step); n++, len = items.len) {
        workflow_reply_step(w, &step);
        if (items.len > FIRST_STEPS_BYTES_MAX) {
            items.len = len;
            break;
        }
    }
    cx->out = out;
    jobs_reply_items(out, &items, n);
}

void workflow_reply_to_worker(struct workflow *w, const struct job_args *a)
{
    struct op_context *cx = w->cx;
    struct workflow_mark mark;
    uint32_t n_known = 0;
    if (!workflow_is_strict(w) || w->run.state != WORKFLOW_RUNNING) {
        workflow_reply_run(w, false);
        return;
    }
    bool has_mark = cx->level >= LEVEL_SEVENTH;
    reply_run(w, false, 1 + w->run.is_defined + 2 * has_mark);
    if (w->run.is_defined)
        jobs_reply_int(cx, "late-steps", workflow_may_cut_short(w));
    if (has_mark) {
        n_known = workflow_marks_known_steps(w, a->text[ARG_SINCE]);
        jobs_reply_text(cx, "mark", workflow_marks_create(w, &mark));
        jobs_reply_int(cx, "known-steps", n_known);
    }
    reply_first_steps(w, n_known + 1);
}

static void reply_signals(struct workflow *w)
{
    struct workflow_signal signal;
    struct outcome_buf items = {0};
    uint32_t n = 0;
    jobs_reply_name(w->cx, "signals");
    for (; !op_page_is_full(w->cx) && op_step(w->cx, WORK_ROW_WALKED) && workflow_signal_at(w, n, &signal); n++)
        outcome_bulk(&items, signal.name.base, signal.name.len);
    jobs_reply_items(w->cx->out, &items, n);
}

static void workflow_op_get(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a))
        return;
    if (!workflow_open(cx, a.text[ARG_NAME], &w)) {
        outcome_nil(cx->out);
        return;
    }
    bool has_events = a.has[ARG_HISTORY] && cx->level >= LEVEL_FIFTH;
    reply_run(&w, a.has[ARG_BRIEF], 2 + a.has[ARG_HISTORY] + has_events);
    if (a.has[ARG_HISTORY])
        reply_history(&w, 0);
    reply_steps(&w, &a);
    reply_signals(&w);
    if (has_events)
        workflow_events_reply(&w);
}

/* ---- The items of a map ---- */

static void reply_item_text(struct workflow *w, const struct workflow_map *map, const char *name, uint32_t index,
                            enum map_item_text which)
{
    struct bytes text = {0};
    jobs_reply_name(w->cx, name);
    if (index != 0 && workflow_map_text(w, map, index, which, &text))
        outcome_bulk(w->cx->out, text.base, text.len);
    else
        outcome_nil(w->cx->out);
    work_add(&w->cx->work, text.len / WORK_BYTES_A_UNIT);
}

static void reply_item(struct workflow *w, const struct workflow_map *map, const struct map_item *item)
{
    struct op_context *cx = w->cx;
    outcome_map(cx->out, cx->level >= LEVEL_FIFTH ? 9 : 8);
    jobs_reply_int(cx, "index", item->index);
    reply_word(cx, "state", map_item_state_name(item->state));
    jobs_reply_text_or_nil(cx, "job", job_name_bytes(&item->job_id));
    reply_item_text(w, map, "payload", item->index, MAP_PAYLOAD);
    reply_word(cx, "type", value_type_name(item->payload_type));
    reply_item_text(w, map, "result", item->state == MAP_ITEM_DONE ? item->index : 0, MAP_OUTCOME);
    reply_word(cx, "result-type", value_type_name(item->result_type));
    reply_item_text(w, map, "error", item->state >= MAP_ITEM_FAILED ? item->index : 0, MAP_OUTCOME);
    if (cx->level >= LEVEL_FIFTH)
        jobs_reply_int(cx, "began", item->has_begun || item->state == MAP_ITEM_DONE);
}

static void workflow_op_results(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    struct workflow_map map;
    struct map_item item;
    struct outcome_buf items = {0}, *out = cx->out;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    if (!workflow_map_load(&w, (uint32_t)a.number[ARG_POSITION], &map)) {
        jobs_refuse(cx, "NOTFOUND workflow '%.*s' has no map at position %lld", SHOW(w.name),
                    (long long)a.number[ARG_POSITION]);
        return;
    }
    uint32_t first = a.has[ARG_INDEX] ? (uint32_t)a.number[ARG_INDEX] : 1, n = 0;
    int64_t count = a.has[ARG_COUNT] ? a.number[ARG_COUNT] : JOB_PAGE_MAX;
    cx->out = &items;
    for (uint32_t i = 0; i < count && items.len <= STEPS_BYTES_MAX && op_step(cx, WORK_ROW_WALKED) &&
                         workflow_map_item(&w, &map, first + i, &item);
         i++) {
        if (a.has[ARG_FAILED] && item.state < MAP_ITEM_FAILED)
            continue;
        reply_item(&w, &map, &item);
        n++;
    }
    cx->out = out;
    jobs_reply_items(out, &items, n);
}

/* ---- All runs ---- */

static bool describe(struct op_context *cx, struct bytes name, const struct job_args *unused)
{
    struct workflow w;
    (void)unused;
    if (workflow_open(cx, name, &w))
        workflow_reply_run(&w, true);
    return w.exists;
}

static bool is_selected(struct workflow *w, const struct job_args *a)
{
    struct workflow_step step;
    struct bytes error;
    if (a->has[ARG_AWAITING] &&
        (workflow_state_is_outcome(w->run.state) || !workflow_current_step(w, &step) || step.state != STEP_WAITING))
        return false;
    return !a->has[ARG_SEARCH] || jobs_text_contains(w->cx, w->name, a->text[ARG_SEARCH]) ||
           (workflow_text(w, 0, WORKFLOW_ERROR, &error) && jobs_text_contains(w->cx, error, a->text[ARG_SEARCH]));
}

static bool describe_if_selected(struct op_context *cx, struct bytes name, const struct job_args *a)
{
    struct workflow w;
    if (!users_caller_sees(cx, name) || !workflow_open(cx, name, &w) || !is_selected(&w, a))
        return false;
    workflow_reply_run(&w, true);
    return true;
}

/* The cursor is the revision of the last run that was examined. It reveals no name. */
static void reply_recent(struct op_context *cx, enum workflow_state state, const struct job_args *a)
{
    struct job_key name;
    struct outcome_buf items = {0}, *out = cx->out;
    bool is_paged = a->has[ARG_RUN_CURSOR], has_more = true;
    uint64_t revision = a->number[ARG_RUN_CURSOR] > 0 ? (uint64_t)a->number[ARG_RUN_CURSOR] : UINT64_MAX;
    uint64_t work_max = is_paged ? cx->work.done + JOBS_PAGE_WORK : UINT64_MAX;
    uint32_t n = 0, count = a->has[ARG_COUNT] ? (uint32_t)a->number[ARG_COUNT] : RUNS_PAGE_DEFAULT;
    cx->out = &items;
    while (n < count && !op_page_is_full(cx) && cx->work.done < work_max && op_step(cx, WORK_ROW_WALKED) &&
           (has_more = workflows_recent(cx, state, &revision, &name)))
        n += describe_if_selected(cx, job_key_bytes(&name), a);
    cx->out = out;
    outcome_array(out, 2);
    if (is_paged)
        outcome_int(out, has_more && workflows_recent(cx, state, &(uint64_t){revision}, &name) ? (int64_t)revision : 0);
    else
        outcome_nil(out);
    jobs_reply_items(out, &items, n);
}

static void workflow_op_list(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    if (!jobs_read_args(cx, c, &a))
        return;
    enum workflow_state state = a.has[ARG_RUN_STATE] ? (enum workflow_state)a.number[ARG_RUN_STATE] : WORKFLOW_STATES;
    if (!a.has[ARG_RECENT] && (a.has[ARG_RUN_CURSOR] || a.has[ARG_SEARCH] || a.has[ARG_AWAITING]))
        jobs_refuse(cx, "ERR syntax error: CURSOR, SEARCH and AWAITING need RECENT");
    else if (!a.has[ARG_RECENT])
        job_names_reply(cx, a.has[ARG_RUN_STATE] ? workflows_names_kind(state) : JOB_KIND_WORKFLOW, &a, describe);
    else if (a.has[ARG_PREFIX] || a.has[ARG_FROM])
        jobs_refuse(cx, "ERR syntax error: RECENT cannot be combined with PREFIX or FROM");
    else
        reply_recent(cx, state, &a);
}

static void workflow_op_counts(struct op_context *cx, const struct command *c)
{
    struct job_args a = {0};
    if (c->n_args > 0 && !jobs_read_args(cx, c, &a))
        return;
    outcome_map(cx->out, WORKFLOW_STATES);
    for (enum workflow_state state = WORKFLOW_PENDING; state < WORKFLOW_STATES; state++)
        jobs_reply_int(cx, workflow_state_name(state),
                       (int64_t)job_names_count_with(cx, workflows_names_kind(state), a.text[ARG_PREFIX]));
}

/* ---- Waiters ---- */

/* token: 0 waits for an outcome, and another number for that hold to end. */
static bool wait_is_over(const struct workflow *w, uint64_t token)
{
    return token == 0 ? workflow_state_is_outcome(w->run.state) : !workflow_is_held(w, token);
}

static void workflow_op_wait(struct op_context *cx, const struct command *c)
{
    struct job_args a;
    struct workflow w;
    if (!jobs_read_args(cx, c, &a) || !workflow_demand(cx, &a, &w))
        return;
    uint64_t token = (uint64_t)a.number[ARG_TOKEN];
    if (wait_is_over(&w, token))
        workflow_reply_run(&w, token != 0);
    else
        jobs_wait(cx, (struct job_topic){.kind = TOPIC_WORKFLOW_END, .name = w.name, .number = token},
                  a.number[ARG_WAIT]);
}

uint64_t workflow_supply(struct op_context *cx, struct job_topic topic)
{
    struct workflow w;
    struct workflow_step last;
    bool exists = workflow_open(cx, topic.name, &w);
    if (topic.kind == TOPIC_WORKFLOW_START)
        return workflow_state_is_outcome(w.run.state) ? WAKEUP_EVERYBODY : w.run.state != WORKFLOW_RUNNING;
    if (!exists || wait_is_over(&w, topic.number))
        return WAKEUP_EVERYBODY;
    if (topic.kind == TOPIC_WORKFLOW_END)
        return 0;
    bool blocks = (workflow_current_step(&w, &last) && workflow_step_blocks(&last)) ||
                  workflow_locks_awaited(&w, &last) || workflow_gaps_above(&w);
    return blocks ? 0 : WAKEUP_EVERYBODY;
}

const struct op_row workflow_read_ops[] = {
    {OP_WORKFLOW_WAIT, workflow_op_wait, JOB_ARGS, TRAIT_FREES_SPACE | TRAIT_ANSWERS_VALUES},
    {OP_WORKFLOW_GET, workflow_op_get, JOB_ARGS, TRAIT_READS},
    {OP_WORKFLOW_RESULTS, workflow_op_results, JOB_ARGS, TRAIT_READS},
    {OP_WORKFLOW_LIST, workflow_op_list, JOB_ARGS, TRAIT_READS},
    {OP_WORKFLOW_COUNTS, workflow_op_counts, JOB_ARGS, TRAIT_READS},
    {0},
};
