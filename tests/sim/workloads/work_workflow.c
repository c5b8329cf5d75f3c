/* work_workflow.c - workflows of steps, sleeps and waits. Nine workers compete for a few runs, or get them as jobs of
 * the queue "runs". Three coordinators create, signal, inspect, cancel, retry and skip. workflow_model.h has most of
 * the checks. These are here:
 *   - a call with a token succeeds while its hold is certain, and is rejected once the hold is over;
 *   - a step that has ended cannot be completed again;
 *   - no wait times out early, or although its step or run was ready. This holds under all faults;
 *   - after the faults, the workers finish all runs. An acknowledged signal is never sent again;
 *   - from feature level 7, only an abort with UNDO fails a run, and a final run cannot be retried or have a dead job. */
#include "store/codec/level.h"
#include "tests/sim/checks.h"
#include "tests/sim/workloads/workflow_model.h"
#include <stdcountof.h>

#define COORDINATORS 3
#define OPEN_RUNS_MAX 10
#define RECENT 20

enum kind {
    PUT,
    SIGNAL,
    GET,
    WAIT_RUN,
    CANCEL,
    STEER,
    RETRY_FINAL,
    TAKE,
    END_JOB,
    START,
    /* These use the token of a hold. */
    ANNOUNCE,
    CHECKPOINT,
    COMPLETE,
    COMPLETE_AGAIN,
    FAIL,
    /* These end the hold. */
    RELEASE,
    SUSPEND,
    STOP,
    ABORT,
    FINISH,
};

/* The subject of a call is a hold if it uses a token, and otherwise a run. Its number is a position. */
static struct client_state {
    size_t lease, job_run;
    uint64_t job_token; /* 0: it has no job. */
    bool job_is_idle;   /* The job's run has finished or stopped. */
    struct flow_hold *hold;
    unsigned position;
    bool is_executing, is_blocked;
} states[CLIENTS];

static void begin(void)
{
    workers_begin();
    flows.n_runs = flows.n_holds = 0;
    memset(states, 0, sizeof states);
}

/* Finds one of the runs that are not known to have finished, and returns how many there are. */
static size_t some_open_run(bool may_have_job, size_t *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < flows.n_runs; i++)
        if (flows.runs[i].outcome.end == FLOW_UNFINISHED && (may_have_job || !flows.runs[i].has_job) &&
            below(CHANCE_CLIENTS, ++n) == 0)
            *ret = i;
    return n;
}

static bool is_strict(void)
{
    return checks_feature_level() >= LEVEL_SEVENTH;
}

static bool is_final(const struct flow_run *run)
{
    return is_strict() && (run->outcome.end == FLOW_FAILED || run->outcome.end == FLOW_CANCELED);
}

/* ---- Coordinators ---- */

static unsigned position_to_signal(const struct flow_run *run)
{
    for (unsigned position = 1; position <= run->n_steps; position++) {
        const struct flow_step *step = &run->steps[position];
        if (step->kind == FLOW_WAIT && step->signaled_us == NEVER && step->signal_us <= world.now_us)
            return position;
    }
    return 0;
}

/* Never once the cluster is calm, because that would hide a run that is stuck. */
static bool wants_to_cancel(void)
{
    return !workers_are_calm() && below(CHANCE_CLIENTS, 300) == 0;
}

/* A run is never both steered and canceled or aborted, so that a late RETRY cannot revive it. */
static void plan_for_run(struct worker *w, size_t number)
{
    struct flow_run *run = &flows.runs[number];
    struct call *call = &w->call;
    call->subject = number;
    call->number = position_to_signal(run);
    if (run->has_job && !run->is_put) {
        call->kind = PUT;
        worker_command(w, "QUEUE PUT runs %zu ID r%zu ATTEMPTS 1000", number, number);
    } else if (call->number != 0) {
        call->kind = SIGNAL;
        run->signals_sent++;
        worker_command(w, "WORKFLOW SIGNAL r%zu s%llu PAYLOAD %llu", number, (unsigned long long)call->number,
                       (unsigned long long)flow_signal_number(number, (unsigned)call->number));
    } else if (run->is_stopped && !run->cancel_asked && !run->abort_asked) {
        call->kind = STEER;
        run->is_steered = true;
        run->is_stopped = false;
        worker_command(w, "WORKFLOW %s r%zu", percent(CHANCE_CLIENTS, 50) ? "RETRY" : "SKIP", number);
    } else if (run->exists && !run->is_steered && (run->is_stopped || wants_to_cancel())) {
        call->kind = CANCEL;
        run->cancel_asked = true;
        run->is_stopped = false;
        worker_command(w, "WORKFLOW CANCEL r%zu", number);
    } else if (run->exists && w->client == 0 && !workers_are_calm() && percent(CHANCE_CLIENTS, 30)) {
        call->kind = WAIT_RUN;
        call->wait_ms = workers_some_wait_ms();
        worker_command(w, "WORKFLOW WAIT r%zu %llu", number, (unsigned long long)call->wait_ms);
    } else {
        call->kind = GET;
        call->is_read = true;
        worker_command(w, "WORKFLOW GET r%zu", number);
    }
}

static void plan_coordinator(struct worker *w)
{
    size_t number = 0, n = some_open_run(true, &number), any = below(CHANCE_CLIENTS, flows.n_runs + 1);
    if (any < flows.n_runs && is_final(&flows.runs[any]) && percent(CHANCE_CLIENTS, 20)) {
        w->call.kind = RETRY_FINAL;
        w->call.subject = any;
        worker_command(w, "WORKFLOW RETRY r%zu", any);
    } else if (n < OPEN_RUNS_MAX && !workers_are_calm() && flows.n_runs < FLOW_RUNS_MAX) {
        flow_add_run();
        plan_for_run(w, flows.n_runs - 1);
    } else if (n > 0) {
        plan_for_run(w, number);
    }
}

/* ---- Workers ---- */

static void plan_announce(struct worker *w, struct flow_hold *h, unsigned position)
{
    struct flow_step *step = &flows.runs[h->run].steps[position];
    uint64_t due_us = step->ms == 0 ? NEVER : workers_earliest_us(world.now_us, step->ms);
    bool would_suspend = flows.runs[h->run].has_job && percent(CHANCE_CLIENTS, 60);
    w->call.wait_ms = would_suspend ? 0 : workers_some_wait_ms();
    unsigned long long token = h->token, ms = step->ms, wait_ms = w->call.wait_ms;
    uint64_t *earliest_us = step->kind == FLOW_STEP ? &h->deadline_us : &step->due_us;
    *earliest_us = due_us < *earliest_us ? due_us : *earliest_us;
    if (step->signal_us == NEVER)
        step->signal_us = world.now_us + below(CHANCE_CLIENTS, FLOW_SIGNAL_US_MAX);
    if (step->kind == FLOW_STEP)
        worker_command(w,
                       "WORKFLOW STEP r%zu %llu %u s%u ATTEMPTS 2 BACKOFF 50 TIMEOUT %llu IFINTERRUPTED %s WAIT %llu",
                       h->run, token, position, position, ms, step->stops ? "STOP" : "RETRY", wait_ms);
    else if (step->kind == FLOW_SLEEP)
        worker_command(w, "WORKFLOW SLEEP r%zu %llu %u s%u %llu WAIT %llu", h->run, token, position, position, ms,
                       wait_ms);
    else if (ms == 0)
        worker_command(w, "WORKFLOW AWAIT r%zu %llu %u s%u WAIT %llu", h->run, token, position, position, wait_ms);
    else
        worker_command(w, "WORKFLOW AWAIT r%zu %llu %u s%u TIMEOUT %llu WAIT %llu", h->run, token, position, position,
                       ms, wait_ms);
}

static void plan_end(struct worker *w, struct flow_hold *h, enum kind kind)
{
    struct flow_run *run = &flows.runs[h->run];
    unsigned long long token = h->token;
    h->end_asked = true;
    run->abort_asked = run->abort_asked || kind == ABORT;
    run->finish_asked = run->finish_asked || kind == FINISH;
    if (kind == FINISH)
        worker_command(w, "WORKFLOW FINISH r%zu %llu %u RESULT %llu", h->run, token, run->n_steps, token);
    else if (kind == ABORT || kind == STOP)
        worker_command(w, "WORKFLOW ABORT r%zu %llu broken%s", h->run, token, kind == ABORT ? " UNDO" : "");
    else
        worker_command(w, "WORKFLOW RELEASE r%zu %llu%s", h->run, token, kind == SUSPEND ? " SUSPEND" : "");
}

static void plan_with_token(struct worker *w, struct flow_hold *h, unsigned position, enum kind kind)
{
    unsigned long long token = h->token;
    w->call.kind = (int)kind;
    w->call.subject = (size_t)(h - flows.holds);
    w->call.number = position;
    w->call.is_repeatable = true;
    if (kind == ANNOUNCE) {
        plan_announce(w, h, position);
    } else if (kind == CHECKPOINT) {
        worker_command(w, "WORKFLOW CHECKPOINT r%zu %llu %u %llu", h->run, token, position, token);
    } else if (kind == COMPLETE) {
        worker_command(w, "HINCRBY effects:%zu %u 1", h->run, position);
        worker_command(w, "WORKFLOW COMPLETE r%zu %llu %u RESULT %llu", h->run, token, position, token);
    } else if (kind == COMPLETE_AGAIN) {
        worker_command(w, "WORKFLOW COMPLETE r%zu %llu %u RESULT again", h->run, token, position - 1);
    } else if (kind == FAIL) {
        worker_command(w, "WORKFLOW FAIL r%zu %llu %u broken", h->run, token, position);
    } else {
        plan_end(w, h, kind);
    }
}

static enum kind next_with_token(const struct client_state *s)
{
    const struct flow_run *run = &flows.runs[s->hold->run];
    unsigned at = workers_are_calm() ? 99 : (unsigned)below(CHANCE_CLIENTS, 100);
    if (s->position > 1 && at == 98)
        return COMPLETE_AGAIN;
    if (s->position > run->n_steps)
        return FINISH;
    if (s->is_blocked && at < 60)
        return run->has_job ? SUSPEND : RELEASE;
    if ((at == 1 || at == 2) && is_strict())
        return STOP;
    if (at < 5)
        return at == 0 && !run->is_steered ? ABORT : RELEASE;
    return !s->is_executing ? ANNOUNCE : at < 20 ? FAIL : at < 40 ? CHECKPOINT : COMPLETE;
}

static void plan_start(struct worker *w, size_t run, uint64_t job_token)
{
    char job[64] = "";
    w->call.kind = START;
    w->call.subject = run;
    w->call.wait_ms = percent(CHANCE_CLIENTS, 50) ? workers_some_wait_ms() : 0;
    if (job_token != 0)
        snprintf(job, sizeof job, " QUEUE runs ID r%zu TOKEN %llu", run, (unsigned long long)job_token);
    worker_command(w, "WORKFLOW START r%zu %llu WAIT %llu%s%s", run, (unsigned long long)w->session,
                   (unsigned long long)w->call.wait_ms, job, flows.runs[run].since);
}

static void plan_end_job(struct worker *w, struct client_state *s)
{
    bool has_finished = flows.runs[s->job_run].outcome.end != FLOW_UNFINISHED;
    w->call.kind = END_JOB;
    if (is_final(&flows.runs[s->job_run]))
        worker_command(w, "QUEUE FAIL runs r%zu %llu broken DEAD", s->job_run, (unsigned long long)s->job_token);
    else
        worker_command(w, "QUEUE %s runs r%zu %llu%s", has_finished ? "COMPLETE" : "RELEASE", s->job_run,
                       (unsigned long long)s->job_token, has_finished ? "" : " DELAY 200");
    s->job_token = 0;
}

static void plan_without_work(struct worker *w)
{
    static const enum kind stale_kinds[] = {ANNOUNCE, CHECKPOINT, COMPLETE, COMPLETE, FAIL, RELEASE};
    size_t back = below(CHANCE_CLIENTS, RECENT), run = 0;
    struct flow_hold *old = back < flows.n_holds ? &flows.holds[flows.n_holds - 1 - back] : NULL;
    if (old != NULL && !workers_are_calm() && flow_was_over(old, w->call.asked) && percent(CHANCE_CLIENTS, 30)) {
        size_t kind = below(CHANCE_CLIENTS, countof(stale_kinds));
        plan_with_token(w, old, (unsigned)between(CHANCE_CLIENTS, 1, flows.runs[old->run].n_steps), stale_kinds[kind]);
    } else if (percent(CHANCE_CLIENTS, 65) && some_open_run(false, &run) > 0) {
        plan_start(w, run, 0);
    } else {
        w->call.kind = TAKE;
        w->call.wait_ms = 1 + workers_some_wait_ms() / 4;
        worker_command(w, "QUEUE TAKE runs %llu WAIT %llu", (unsigned long long)w->session,
                       (unsigned long long)w->call.wait_ms);
    }
}

static void plan(struct worker *w)
{
    struct client_state *s = &states[w->client];
    if (s->lease != w->lease)
        *s = (struct client_state){.lease = w->lease};
    if (w->client < COORDINATORS) {
        plan_coordinator(w);
    } else if (s->hold != NULL) {
        if (!percent(CHANCE_CLIENTS, 50) || !worker_has_accident(w))
            plan_with_token(w, s->hold, s->position, next_with_token(s));
    } else if (s->job_token == 0) {
        plan_without_work(w);
    } else if (s->job_is_idle) {
        plan_end_job(w, s);
    } else {
        plan_start(w, s->job_run, s->job_token);
    }
}

/* ---- Replies ---- */

/* ready_us: when a reply showed that the wait could end, or NEVER. */
static void judge_timeout(const struct worker *w, uint64_t ready_us)
{
    uint64_t timeout_us = workers_earliest_us(w->call.began_us, w->call.wait_ms);
    tally("workflow: timeouts", 1);
    if (world.now_us < timeout_us)
        fail("workflow: '%.80s' has timed out early", w->call.lines[0]);
    if (ready_us < timeout_us)
        fail("workflow: '%.80s' has waited in vain", w->call.lines[0]);
}

static void judge_announced(const struct worker *w, struct client_state *s, struct response r)
{
    const struct flow_run *run = &flows.runs[s->hold->run];
    s->is_blocked = response_is_nil(r);
    if (s->is_blocked) {
        judge_timeout(w, run->steps[s->position].signaled_us);
    } else if (flow_check_step(s->hold->run, w->call.asked, r)) {
        tally("workflow: steps replayed", run->steps[s->position].kind == FLOW_STEP);
        s->position++;
    } else {
        s->is_executing = true;
    }
}

static void judge_accepted(const struct worker *w, struct client_state *s, struct response r)
{
    struct flow_hold *h = s->hold;
    struct flow_step *step = &flows.runs[h->run].steps[w->call.kind < RELEASE ? s->position : 0];
    if (w->call.kind == ANNOUNCE) {
        judge_announced(w, s, r);
    } else if (w->call.kind == CHECKPOINT && h->token > step->checkpoint) {
        step->checkpoint = h->token;
        step->checkpointed = clients_order();
    } else if (w->call.kind == COMPLETE) {
        if (response_number(response_at(r, 0)) != 1)
            fail("workflow: the effect of step %u of run %zu has happened twice", s->position, h->run);
        flow_step_ended(h->run, s->position++, FLOW_DONE, h->token);
        h->deadline_us = NEVER;
        tally("workflow: steps completed", 1);
    } else if (w->call.kind == FINISH || w->call.kind == ABORT) {
        flow_run_ended(h->run, w->call.kind == FINISH ? FLOW_DONE : FLOW_FAILED, w->call.kind == FINISH ? h->token : 0);
    } else if (w->call.kind == SUSPEND) {
        s->job_token = 0;
        tally("workflow: suspensions", 1);
    }
}

/* After another refusal than STALETOKEN, which a repeated call can get, the worker announces its step again. */
static void judge_token(const struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    struct client_state *s = &states[w->client];
    struct flow_hold *h = &flows.holds[call->subject];
    bool is_stale = response_is_error(r, "STALETOKEN"), is_refused = r.head.tag == OUTCOME_REFUSAL;
    h->has_lost_call = h->has_lost_call || call->tries > 1;
    if (!is_refused && flow_was_over(h, call->asked))
        fail("workflow: the stale token %llu was accepted for run %zu", (unsigned long long)h->token, h->run);
    tally("workflow: stale tokens", is_stale);
    if (h != s->hold)
        return;
    s->is_executing = s->is_executing && call->kind == CHECKPOINT && !is_refused;
    if (is_stale && (call->kind < RELEASE || call->tries == 1))
        flow_check_lost(h);
    else if (!is_refused)
        judge_accepted(w, s, r);
    else if (!is_stale && !h->has_lost_call && !flows.runs[h->run].is_steered)
        call_expect_success(call, r);
    if (is_refused && !is_stale) {
        s->position = 1;
    } else if (is_stale || call->kind >= RELEASE) {
        h->over = clients_order();
        s->hold = NULL;
    }
}

static void judge_start(const struct worker *w, struct response r)
{
    struct client_state *s = &states[w->client];
    flow_check_run(w->call.subject, w->call.asked, r);
    s->job_is_idle = !response_is_text(response_field(r, "state"), "running");
    if (s->job_is_idle)
        return;
    s->hold = flow_started(w, w->call.subject, r);
    s->position = 1;
    s->is_executing = s->is_blocked = false;
}

static void judge_signal(struct flow_run *run, const struct call *call)
{
    run->signals_acknowledged++;
    if (run->steps[call->number].signaled_us == NEVER)
        run->steps[call->number].signaled_us = world.now_us;
}

static void judge_refusal(const struct worker *w, struct response r)
{
    const struct flow_run *run = &flows.runs[w->call.subject];
    struct client_state *s = &states[w->client];
    bool is_late = w->call.kind == SIGNAL && response_is_error(r, "REFUSED") &&
                   (run->finish_asked || run->cancel_asked || run->abort_asked);
    if ((w->call.kind == START || w->call.kind == END_JOB) && response_is_error(r, "STALETOKEN"))
        s->job_token = 0;
    else if (!is_late && !(w->call.kind == STEER && response_is_error(r, "REFUSED")))
        call_expect_success(&w->call, r);
}

static void judge(struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    struct client_state *s = &states[w->client];
    struct flow_run *run = &flows.runs[call->kind < ANNOUNCE ? call->subject : 0];
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED))
        return;
    if (call->kind == COMPLETE_AGAIN) {
        if (r.head.tag != OUTCOME_REFUSAL)
            fail("workflow: '%.80s' has completed a step that had ended", call->lines[0]);
    } else if (call->kind == RETRY_FINAL) {
        if (!response_is_error(r, "REFUSED"))
            fail("workflow: the retry of the final run %zu was not refused", call->subject);
    } else if (call->kind >= ANNOUNCE) {
        judge_token(w, r);
    } else if (r.head.tag == OUTCOME_REFUSAL) {
        judge_refusal(w, r);
    } else if (response_is_nil(r)) {
        if (call->kind != GET)
            judge_timeout(w, call->kind != TAKE && run->outcome.end != FLOW_UNFINISHED ? run->outcome.at_us : NEVER);
    } else if (call->kind == PUT) {
        run->is_put = true;
    } else if (call->kind == SIGNAL) {
        judge_signal(run, call);
    } else if (call->kind == GET || call->kind == WAIT_RUN) {
        if (!flow_check_run(call->subject, call->asked, r) && call->kind == WAIT_RUN && !run->is_stopped)
            fail("workflow: the wait for run %zu has ended too soon", call->subject);
    } else if (call->kind == TAKE) {
        s->job_run = response_field_number(r, "payload");
        s->job_token = response_field_number(r, "token");
        s->job_is_idle = false;
    } else if (call->kind == START) {
        judge_start(w, r);
    }
}

static void unanswered(struct worker *w)
{
    const struct call *call = &w->call;
    struct client_state *s = &states[w->client];
    tally("workflow: calls without a reply", 1);
    if (call->kind >= ANNOUNCE && call->kind < RELEASE) {
        flows.holds[call->subject].has_lost_call = true;
        s->is_executing = false;
    } else if (call->kind >= TAKE) {
        worker_drop_session(w); /* It may hold a job or a run. */
    }
}

/* ---- The end ---- */

static const char *unfinished(void)
{
    static char text[64];
    size_t run = 0;
    if (some_open_run(true, &run) == 0)
        return NULL;
    snprintf(text, sizeof text, "run %zu has not finished", run);
    return text;
}

static const struct worker_workload hooks = {plan, judge, unanswered, unfinished};
const struct workload work_workflow = {"workflow", 1, begin, WORKER_CALLBACKS, flow_check_end, .workers = &hooks};
