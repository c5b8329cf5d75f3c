/* workflow_model.c - see workflow_model.h. Results and checkpoints are the token of their hold. The completion of a
 * step also increments the step's field of the hash "effects:RUN". */
#include "tests/sim/workloads/workflow_model.h"

#define RECENT_HOLDS 200 /* Older ones are hardly ever certain. */
#define STEP_MS_MAX 500

struct workflow_model flows;

void flow_add_run(void)
{
    struct flow_run *run = &flows.runs[flows.n_runs++];
    *run = (struct flow_run){.n_steps = (unsigned)between(CHANCE_CLIENTS, 2, FLOW_STEPS_MAX)};
    run->has_job = percent(CHANCE_CLIENTS, 40);
    for (struct flow_step *step = run->steps + 1; step <= run->steps + run->n_steps; step++) {
        unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
        step->kind = at < 60 ? FLOW_STEP : at < 80 ? FLOW_SLEEP : FLOW_WAIT;
        if (step->kind == FLOW_SLEEP || percent(CHANCE_CLIENTS, 40))
            step->ms = between(CHANCE_CLIENTS, step->kind == FLOW_STEP ? STEP_MS_MAX / 2 : 10, STEP_MS_MAX);
        step->stops = step->kind == FLOW_STEP && percent(CHANCE_CLIENTS, 20);
        step->signal_us =
            percent(CHANCE_CLIENTS, 50) ? world.now_us + below(CHANCE_CLIENTS, FLOW_SIGNAL_US_MAX) : NEVER;
        step->due_us = step->signaled_us = NEVER;
    }
}

uint64_t flow_signal_number(size_t run, unsigned position)
{
    return run * (FLOW_STEPS_MAX + 1) + position;
}

/* ---- Holds ---- */

bool flow_was_over(const struct flow_hold *h, uint64_t moment)
{
    const struct flow_run *run = &flows.runs[h->run];
    return h->over < moment || (run->latest_token > h->token && run->superseded < moment) ||
           (run->outcome.end != FLOW_UNFINISHED && run->outcome.moment < moment);
}

void flow_check_lost(const struct flow_hold *h)
{
    const struct flow_run *run = &flows.runs[h->run];
    if (!run->cancel_asked && !run->is_steered && world.now_us < h->deadline_us && workers_lease_holds(h->lease))
        fail("workflow: token %llu has lost run %zu before its timeout and its session's TTL",
             (unsigned long long)h->token, h->run);
}

static void note_token(size_t number, uint64_t token)
{
    struct flow_run *run = &flows.runs[number];
    if (token > run->latest_token) {
        run->latest_token = token;
        run->superseded = clients_order();
    }
    for (size_t i = flows.n_holds > RECENT_HOLDS ? flows.n_holds - RECENT_HOLDS : 0; i < flows.n_holds; i++)
        if (flows.holds[i].run == number && flows.holds[i].token < run->latest_token && !flows.holds[i].end_asked)
            flow_check_lost(&flows.holds[i]);
}

struct flow_hold *flow_started(const struct worker *w, size_t run, struct response started)
{
    uint64_t token = response_field_number(started, "token");
    for (size_t i = flows.n_holds > RECENT_HOLDS ? flows.n_holds - RECENT_HOLDS : 0; i < flows.n_holds; i++)
        if (flows.holds[i].token == token && flows.holds[i].lease != w->lease)
            fail("workflow: two sessions hold run %zu with token %llu", run, (unsigned long long)token);
    assert(flows.n_holds < FLOW_HOLDS_MAX);
    struct flow_hold *h = &flows.holds[flows.n_holds++];
    *h = (struct flow_hold){.run = run, .lease = w->lease, .token = token, .deadline_us = NEVER, .over = NEVER};
    note_token(run, token);
    if (response_has_field(started, "mark")) {
        struct bytes mark = response_bytes(response_field(started, "mark"));
        snprintf(flows.runs[run].since, sizeof flows.runs->since, " SINCE %.*s", (int)mark.len, mark.base);
    }
    return h;
}

/* ---- Steps ---- */

static enum flow_end end_of(struct response r)
{
    static const char *const names[FLOW_ENDS] = {"", "done", "failed", "skipped", "expired", "canceled"};
    struct response state = response_field(r, "state");
    for (enum flow_end end = FLOW_DONE; end < FLOW_ENDS; end++)
        if (response_is_text(state, names[end]))
            return end;
    return FLOW_UNFINISHED;
}

/* False: another outcome is known. */
static bool note_outcome(struct flow_outcome *o, enum flow_end end, uint64_t result)
{
    if (o->end == FLOW_UNFINISHED)
        *o = (struct flow_outcome){.end = end, .result = result, .moment = clients_order(), .at_us = world.now_us};
    return o->end == end && o->result == result;
}

/* RETRY and SKIP can revive a step that has failed or expired. */
static bool is_final(const struct flow_run *run, enum flow_end end)
{
    return end == FLOW_DONE || end == FLOW_SKIPPED || (end != FLOW_UNFINISHED && !run->is_steered);
}

void flow_step_ended(size_t run, unsigned position, enum flow_end end, uint64_t result)
{
    struct flow_outcome *o = &flows.runs[run].steps[position].outcome;
    if (!is_final(&flows.runs[run], o->end))
        o->end = FLOW_UNFINISHED;
    if (is_final(&flows.runs[run], end) && !note_outcome(o, end, result))
        fail("workflow: the outcome of step %u of run %zu has changed from %d with %llu to %d with %llu", position, run,
             (int)o->end, (unsigned long long)o->result, (int)end, (unsigned long long)result);
}

static void check_ended_step(size_t number, unsigned position, enum flow_end end, uint64_t result)
{
    const struct flow_run *run = &flows.runs[number];
    const struct flow_step *step = &run->steps[position];
    bool is_timed = step->kind == FLOW_SLEEP ? end == FLOW_DONE : end == FLOW_EXPIRED;
    if (is_timed && world.now_us < step->due_us && !run->is_steered)
        fail("workflow: step %u of run %zu has ended before its time of %llu ms", position, number,
             (unsigned long long)step->ms);
    if (end == FLOW_EXPIRED && step->signaled_us < step->due_us && !run->is_steered)
        fail("workflow: the wait at step %u of run %zu has expired although its signal had arrived", position, number);
    if (step->kind == FLOW_WAIT && end == FLOW_DONE && result != flow_signal_number(number, position))
        fail("workflow: step %u of run %zu has received the wrong signal", position, number);
    if (end == FLOW_SKIPPED && !run->is_steered)
        fail("workflow: step %u of run %zu is skipped, but nobody has skipped it", position, number);
    flow_step_ended(number, position, end, result);
}

bool flow_check_step(size_t number, uint64_t asked, struct response r)
{
    const struct flow_run *run = &flows.runs[number];
    unsigned position = (unsigned)response_field_number(r, "position");
    if (position == 0 || position > run->n_steps || response_field_number(r, "name") != position)
        fail("workflow: run %zu has a step %u that no worker has announced", number, position);
    const struct flow_step *step = &run->steps[position];
    enum flow_end end = end_of(r);
    if (step->stops && !run->is_steered &&
        response_field_number(r, "attempt") > response_field_number(r, "failures") + 1)
        fail("workflow: step %u of run %zu was repeated after an interruption, instead of stopping", position, number);
    if (end != FLOW_UNFINISHED)
        check_ended_step(number, position, end, response_field_number(r, "result"));
    else if (is_final(run, step->outcome.end) && step->outcome.moment < asked)
        fail("workflow: step %u of run %zu had finished, and runs again", position, number);
    else if (step->checkpointed < asked && response_field_number(r, "checkpoint") < step->checkpoint)
        fail("workflow: step %u of run %zu has lost its checkpoint", position, number);
    return end != FLOW_UNFINISHED;
}

/* ---- Runs ---- */

void flow_run_ended(size_t number, enum flow_end end, uint64_t result)
{
    struct flow_run *run = &flows.runs[number];
    bool is_asked = end == FLOW_DONE ? run->finish_asked : end == FLOW_FAILED ? run->abort_asked : run->cancel_asked;
    if (!is_asked || !note_outcome(&run->outcome, end, result))
        fail("workflow: run %zu has the outcome %d with %llu, which nobody has asked for or which is its second",
             number, (int)end, (unsigned long long)result);
}

/* The reply omits the first n_known steps. */
static void check_steps(size_t number, uint64_t asked, struct response steps, size_t n_known)
{
    const struct flow_run *run = &flows.runs[number];
    size_t n = n_known + response_count(steps);
    for (size_t i = n_known; i < n; i++)
        if (!flow_check_step(number, asked, response_at(steps, i - n_known)) && i + 1 < n)
            fail("workflow: step %zu of run %zu has not finished, but a later one has begun", i + 1, number);
    for (size_t position = n + 1; position <= run->n_steps; position++)
        if (run->steps[position].outcome.end != FLOW_UNFINISHED && run->steps[position].outcome.moment < asked)
            fail("workflow: run %zu has lost its finished step %zu", number, position);
}

bool flow_check_run(size_t number, uint64_t asked, struct response r)
{
    struct flow_run *run = &flows.runs[number];
    enum flow_end end = end_of(r);
    run->exists = true;
    run->is_stopped = response_is_text(response_field(r, "state"), "stopped");
    if (response_has_field(r, "steps"))
        check_steps(number, asked, response_field(r, "steps"),
                    response_has_field(r, "known-steps") ? response_field_number(r, "known-steps") : 0);
    if (end != FLOW_UNFINISHED)
        flow_run_ended(number, end, response_field_number(r, "result"));
    else if (run->outcome.end != FLOW_UNFINISHED && run->outcome.moment < asked)
        fail("workflow: run %zu had finished, and is unfinished again", number);
    note_token(number, response_field_number(r, "token"));
    return end != FLOW_UNFINISHED;
}

/* ---- The end ---- */

static void check_run_at_end(int node, size_t number)
{
    const struct flow_run *run = &flows.runs[number];
    struct response r = response_of_state(node, "WORKFLOW GET r%zu", number);
    if (response_is_nil(r))
        fail("workflow: n%d has lost run %zu", node + 1, number);
    flow_check_run(number, clients_order(), r);
    uint64_t signals = response_field_number(r, "signal-count");
    for (unsigned position = 1; position <= run->n_steps; position++) {
        const struct flow_step *step = &run->steps[position];
        uint64_t effects = response_number(response_of_state(node, "HGET effects:%zu %u", number, position));
        signals += step->kind == FLOW_WAIT && step->outcome.end == FLOW_DONE;
        if (effects != (step->kind == FLOW_STEP && step->outcome.end == FLOW_DONE))
            fail("workflow: on n%d, the effect of step %u of run %zu has happened %llu times", node + 1, position,
                 number, (unsigned long long)effects);
    }
    if (signals < run->signals_acknowledged || signals > run->signals_sent)
        fail("workflow: on n%d, run %zu has received %llu signals, but %u were acknowledged and %u sent", node + 1,
             number, (unsigned long long)signals, run->signals_acknowledged, run->signals_sent);
}

void flow_check_end(int node)
{
    for (size_t number = 0; number < flows.n_runs; number++)
        check_run_at_end(node, number);
    if (response_field_number(response_of_state(node, "WORKFLOW COUNTS"), "running") != 0)
        fail("workflow: all runs have finished, but n%d counts some as running", node + 1);
    struct response queue = response_of_state(node, "QUEUE INFO runs");
    if (!response_is_nil(queue) && response_field_number(queue, "dead") != 0)
        fail("workflow: n%d has a dead job, although its run is final", node + 1);
}
