/* work_deploy.c - a defined workflow deploys to mock hosts. It builds, installs on four hosts
 * with a map of jobs, and on two more with child runs. Most runs register a rollback, and the last child has an undo
 * step of its own. Two operators create, cancel and retry runs, and below feature level 7 they also rewind runs. The
 * hosts are outside the cluster, so nothing fences them: a worker only checks its session's lease before it acts. The
 * checks are on what the hosts have received:
 *   - all hosts have the build of a run that is done, and no host has a build of a run that was undone;
 *   - nothing is installed after its rollback, or again after its completion was acknowledged;
 *   - no more hosts are being changed than the window allows, and the results are in the order of the list;
 *   - after the faults, the workers finish all runs. */
#include "tests/sim/workloads/workers.h"

#define OPERATORS 2
#define OPEN_RUNS_MAX 4
#define RUNS_MAX 512
#define BUILDS_MAX 4096
#define JOB_HOSTS 4
#define HOSTS 6
#define UNDOING_HOST 5
#define WINDOW 2
#define WORK_US_MAX 100000
#define SLOW_WORK_US_MAX 1200000
#define NAME_BYTES 64

/* An item is the number of its build times 10, plus its host. */
#define BUILD_OF(item) (&d.builds[(item) / 10])
#define HOST_OF(item) ((item) % 10)

/* The kinds of calls. From RESUME on, they are also the points of a worker's program. */
enum kind {
    CREATE,
    GET,
    STEER,
    FIND_STOPPED,
    TAKE,
    RESUME,
    BUILD,
    END_BUILD,
    REGISTER,
    MAP_JOBS,
    RESULTS,
    MAP_CHILDREN,
    INSTALL,
    END_INSTALL,
    UNDO,
    END_UNDO,
    FINISH,
    ABORT,
    RELEASE,
    END_ITEM,
};

struct run {
    bool exists, has_undo, has_finished;
    bool was_canceled;
    uint64_t steered; /* clients_order() of the latest retry. */
};

struct build {
    size_t run;
    bool is_rolled_back;
    uint64_t installed[HOSTS]; /* clients_order(); 0: the host does not have it. */
    uint64_t completed[HOSTS]; /* The same for the acknowledgment. */
};

static struct {
    struct run runs[RUNS_MAX];
    struct build builds[BUILDS_MAX];
    size_t n_runs, n_builds;
} d;

static struct client_state {
    size_t lease;
    enum kind next; /* Below RESUME: it has no job. */
    char id[NAME_BYTES], name[NAME_BYTES];
    bool is_child, is_ending, has_failed;
    unsigned long long job_token, token, position;
    unsigned long long input; /* The number of a run, or an item. */
    unsigned long long build;
    uint64_t busy_until_us;
} states[CLIENTS];

static void begin(void)
{
    workers_begin();
    memset(&d, 0, sizeof d);
    memset(states, 0, sizeof states);
}

static bool sometimes(unsigned in_percent)
{
    return !workers_are_calm() && percent(CHANCE_CLIENTS, in_percent);
}

/* ---- The hosts ---- */

static void install(uint64_t item)
{
    struct build *b = BUILD_OF(item);
    if (b->is_rolled_back)
        fail("deploy: run %zu has installed on host %d after its rollback", b->run, (int)HOST_OF(item));
    if (b->installed[HOST_OF(item)] == 0)
        b->installed[HOST_OF(item)] = clients_order();
    tally("deploy: installations", 1);
}

static void undo(const struct client_state *s)
{
    if (s->is_child) {
        BUILD_OF(s->input)->installed[UNDOING_HOST] = 0;
        BUILD_OF(s->input)->completed[UNDOING_HOST] = 0;
        return;
    }
    d.builds[s->build].is_rolled_back = true;
    memset(d.builds[s->build].installed, 0, sizeof d.builds->installed);
    tally("deploy: rollbacks", 1);
}

/* `asked` is when the worker asked for this work. */
static void check_handed_out(uint64_t item, uint64_t asked)
{
    const struct build *b = BUILD_OF(item);
    unsigned n_busy = 0;
    if (HOST_OF(item) != UNDOING_HOST && b->completed[HOST_OF(item)] != 0 && b->completed[HOST_OF(item)] < asked)
        fail("deploy: run %zu installs on host %d again", b->run, (int)HOST_OF(item));
    for (int i = 0; i < CLIENTS; i++)
        n_busy += states[i].next == END_ITEM && states[i].busy_until_us != 0 && BUILD_OF(states[i].input) == b &&
                  workers_lease_holds(states[i].lease);
    if (n_busy > WINDOW && (d.runs[b->run].has_undo || !d.runs[b->run].was_canceled))
        fail("deploy: run %zu changes %u hosts at once", b->run, n_busy);
}

/* Returns whether the run has finished. */
static bool check_run(size_t run, struct response r, uint64_t asked)
{
    struct response state = response_field(r, "state");
    bool is_done = response_is_text(state, "done");
    if (!is_done && !response_is_text(state, "failed") && !response_is_text(state, "canceled"))
        return false;
    size_t deployed = is_done ? response_field_number(r, "result") : 0;
    for (size_t i = 1; i <= d.n_builds; i++) {
        for (int host = 0; d.builds[i].run == run && host < HOSTS; host++) {
            uint64_t installed = d.builds[i].installed[host];
            if (i == deployed && installed == 0)
                fail("deploy: run %zu is done, but host %d lacks its build", run, host);
            if (i != deployed && installed != 0 && installed < asked && d.runs[run].has_undo)
                fail("deploy: run %zu has left a build on host %d without a rollback", run, host);
        }
    }
    return true;
}

/* ---- Operators ---- */

static size_t some_open_run(size_t *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < d.n_runs; i++)
        if (!d.runs[i].has_finished && below(CHANCE_CLIENTS, ++n) == 0)
            *ret = i;
    return n;
}

static void plan_retry(struct worker *w, size_t run, const char *options)
{
    w->call.kind = STEER;
    d.runs[run].has_finished = false;
    d.runs[run].steered = clients_order();
    worker_command(w, "WORKFLOW RETRY deploy:%zu%s", run, options);
}

/* A cancellation is most likely to go wrong while a worker has much left to do for a host. */
static bool has_slow_work(size_t run)
{
    for (int i = 0; i < CLIENTS; i++)
        if (states[i].next != END_UNDO && states[i].busy_until_us > world.now_us + WORK_US_MAX &&
            BUILD_OF(states[i].input)->run == run)
            return true;
    return false;
}

static void plan_for_run(struct worker *w, size_t number)
{
    struct run *run = &d.runs[number];
    w->call.subject = number;
    if (!run->exists) {
        w->call.kind = CREATE;
        worker_command(w, "WORKFLOW CREATE deploy ID %zu INPUT %zu", number, number);
    } else if (has_slow_work(number) ? sometimes(10) : sometimes(1) && sometimes(30)) {
        w->call.kind = STEER;
        run->was_canceled = true;
        worker_command(w, "WORKFLOW CANCEL deploy:%zu", number);
    } else if (!run->has_undo && sometimes(1)) {
        plan_retry(w, number, " FROMSTEP 1");
    } else {
        w->call.kind = GET;
        w->call.is_read = true;
        worker_command(w, "WORKFLOW GET deploy:%zu COUNT 1", number);
    }
}

static void plan_operator(struct worker *w, struct client_state *s)
{
    size_t number = 0, n = some_open_run(&number);
    if (s->name[0] != '\0') {
        w->call.kind = STEER;
        worker_command(w, "WORKFLOW RETRY %s", s->name);
        s->name[0] = '\0';
    } else if (percent(CHANCE_CLIENTS, 10)) {
        w->call.kind = FIND_STOPPED;
        w->call.is_read = true;
        worker_command(w, "WORKFLOW LIST STATE stopped COUNT 1");
    } else if (n < OPEN_RUNS_MAX && d.n_runs > 0 && sometimes(60)) {
        plan_retry(w, below(CHANCE_CLIENTS, d.n_runs), "");
    } else if (n < OPEN_RUNS_MAX && d.n_runs < RUNS_MAX && !workers_are_calm()) {
        d.runs[d.n_runs].has_undo = percent(CHANCE_CLIENTS, 65);
        plan_for_run(w, d.n_runs++);
    } else if (n > 0) {
        plan_for_run(w, number);
    }
}

static void judge_operator(const struct call *call, struct client_state *s, struct response r)
{
    struct run *run = &d.runs[call->subject];
    if (call->kind != STEER)
        call_expect_success(call, r);
    if (call->kind == CREATE)
        run->exists = true;
    else if (call->kind == GET && check_run(call->subject, r, call->asked) && call->asked > run->steered)
        run->has_finished = true;
    else if (call->kind == FIND_STOPPED && response_count(response_at(r, 1)) > 0)
        response_copy_text(response_field(response_at(response_at(r, 1), 0), "name"), s->name, sizeof s->name);
}

/* ---- Workers ---- */

static bool has_undo(const struct client_state *s)
{
    return s->is_child ? HOST_OF(s->input) == UNDOING_HOST : d.runs[s->input].has_undo;
}

static void plan_take(struct worker *w)
{
    static const char *const orders[] = {"deploy child hosts", "child hosts deploy", "hosts deploy child"};
    w->call.kind = TAKE;
    w->call.wait_ms = 1 + workers_some_wait_ms() / 4;
    worker_command(w, "QUEUE TAKEANY %llu WAIT %llu QUEUES %s", (unsigned long long)w->session,
                   (unsigned long long)w->call.wait_ms, orders[below(CHANCE_CLIENTS, 3)]);
}

static void plan_map(struct worker *w, const struct client_state *s)
{
    unsigned long long b = s->build;
    if (s->next == MAP_JOBS)
        worker_command(
            w,
            "WORKFLOW MAP %s %llu jobs hosts %d PARALLEL %d SUSPEND ITEMS int a %llu0 int b %llu1 int c %llu2 "
            "int d %llu3",
            s->name, s->token, JOB_HOSTS, WINDOW, b, b, b, b);
    else
        worker_command(w, "WORKFLOW MAP %s %llu children child %d CHILDREN SUSPEND ITEMS int e %llu4 int f %llu5",
                       s->name, s->token, HOSTS - JOB_HOSTS, b, b);
}

/* A failure may come after the host has changed. */
static void plan_end_of_work(struct worker *w, struct client_state *s)
{
    s->has_failed = sometimes(8);
    s->busy_until_us = 0;
    if (s->next == END_UNDO && !s->has_failed)
        undo(s);
    else if (s->next != END_UNDO && (!s->has_failed || percent(CHANCE_CLIENTS, 50)))
        install(s->input);
    if (s->next == END_ITEM && s->has_failed)
        worker_command(w, "QUEUE FAIL hosts %s %llu broken%s", s->id, s->job_token,
                       sometimes(50) ? " DEAD" : " DELAY 50");
    else if (s->next == END_ITEM)
        worker_command(w, "QUEUE COMPLETE hosts %s %llu RESULT %llu", s->id, s->job_token, s->input);
    else
        worker_command(w, "WORKFLOW %s %s %llu %llu%s", s->has_failed ? "FAIL" : "COMPLETE", s->name, s->token,
                       s->position, s->has_failed ? " broken" : "");
}

static void plan_with_job(struct worker *w, struct client_state *s)
{
    unsigned n_steps = has_undo(s) + (s->is_child ? 1 : 3);
    w->call.kind = (int)s->next;
    w->call.is_repeatable = true;
    w->call.is_read = s->next == RESULTS;
    switch (s->next) {
    case RESUME:
        worker_command(w, "WORKFLOW RESUME %s %s %llu", s->is_child ? "child" : "deploy", s->id, s->job_token);
        break;
    case BUILD:
    case INSTALL:
        worker_command(w, "WORKFLOW STEP %s %llu * %s", s->name, s->token, s->next == BUILD ? "build" : "install");
        break;
    case END_BUILD:
        assert(d.n_builds + 1 < BUILDS_MAX);
        s->build = ++d.n_builds;
        d.builds[s->build].run = s->input;
        worker_command(w, "WORKFLOW COMPLETE %s %llu 1 RESULT %llu", s->name, s->token, s->build);
        break;
    case REGISTER:
        worker_command(w, "WORKFLOW ONUNDO %s %llu undo", s->name, s->token);
        break;
    case MAP_JOBS:
    case MAP_CHILDREN:
        plan_map(w, s);
        break;
    case RESULTS:
        worker_command(w, "WORKFLOW RESULTS %s %llu", s->name, s->position);
        break;
    case UNDO:
        worker_command(w, "WORKFLOW STEP %s %llu %d undo", s->name, s->token, s->is_child ? 1 : 2);
        break;
    case FINISH:
        worker_command(w, "WORKFLOW FINISH %s %llu %u RESULT %llu", s->name, s->token, n_steps, s->build);
        break;
    case ABORT:
        worker_command(w, "WORKFLOW ABORT %s %llu broken%s", s->name, s->token,
                       percent(CHANCE_CLIENTS, 60) ? " UNDO" : "");
        break;
    case RELEASE:
        worker_command(w, "WORKFLOW RELEASE %s %llu SUSPEND", s->name, s->token);
        break;
    default:
        plan_end_of_work(w, s);
    }
}

static void plan(struct worker *w)
{
    struct client_state *s = &states[w->client];
    if (s->lease != w->lease)
        *s = (struct client_state){.lease = w->lease};
    if (world.now_us < s->busy_until_us)
        return;
    if (w->client < OPERATORS)
        plan_operator(w, s);
    else if (s->next < RESUME)
        plan_take(w);
    else if (!workers_lease_holds(w->lease))
        worker_drop_session(w);
    else if (!percent(CHANCE_CLIENTS, 25) || !worker_has_accident(w))
        plan_with_job(w, s);
}

static void begin_work(struct client_state *s, enum kind end)
{
    s->next = end;
    s->busy_until_us =
        world.now_us + 1 + below(CHANCE_CLIENTS, sometimes(s->is_child ? 40 : 10) ? SLOW_WORK_US_MAX : WORK_US_MAX);
}

static void judge_taken(const struct call *call, struct client_state *s, struct response r)
{
    response_copy_text(response_field(r, "id"), s->id, sizeof s->id);
    s->job_token = response_field_number(r, "token");
    s->is_child = response_is_text(response_field(r, "queue"), "child");
    s->next = RESUME;
    if (!response_is_text(response_field(r, "queue"), "hosts"))
        return;
    s->input = response_field_number(r, "payload");
    begin_work(s, END_ITEM);
    check_handed_out(s->input, call->asked);
}

static void judge_resumed(struct client_state *s, struct response r)
{
    response_copy_text(response_field(r, "name"), s->name, sizeof s->name);
    s->token = response_field_number(r, "token");
    s->input = response_field_number(r, "input");
    s->is_ending = !response_is_nil(response_field(r, "ending"));
    s->next = s->token == 0 ? TAKE : !s->is_child ? BUILD : s->is_ending ? UNDO : has_undo(s) ? REGISTER : INSTALL;
}

static enum kind after_build(const struct client_state *s)
{
    return s->is_ending ? UNDO : has_undo(s) ? REGISTER : MAP_JOBS;
}

static void judge_step(const struct call *call, struct client_state *s, struct response r)
{
    bool is_running = response_is_text(response_field(r, "state"), "running");
    s->position = response_field_number(r, "position");
    if (is_running && s->next == BUILD) {
        s->next = END_BUILD;
    } else if (is_running) {
        if (s->next == INSTALL)
            check_handed_out(s->input, call->asked);
        begin_work(s, s->next == UNDO ? END_UNDO : END_INSTALL);
    } else if (!response_is_text(response_field(r, "state"), "done")) {
        s->next = ABORT;
    } else if (s->next == BUILD) {
        s->build = response_field_number(r, "result");
        s->next = after_build(s);
    } else {
        s->next = s->next == MAP_JOBS ? RESULTS : FINISH;
    }
}

/* The run may have been rewound since its map was done. */
static void judge_results(struct response r)
{
    for (size_t i = 0; i < response_count(r); i++) {
        struct response item = response_at(r, i);
        uint64_t payload = response_field_number(item, "payload");
        if (response_is_text(response_field(item, "state"), "done") &&
            (HOST_OF(payload) != i || response_field_number(item, "result") != payload))
            fail("deploy: item %zu of run %zu has the wrong result", i + 1, BUILD_OF(payload)->run);
    }
}

static void judge_accepted(const struct call *call, struct client_state *s, struct response r)
{
    if ((s->next == END_ITEM || s->next == END_INSTALL) && !s->has_failed)
        BUILD_OF(s->input)->completed[HOST_OF(s->input)] = clients_order();
    tally("deploy: runs done", s->next == FINISH && !s->is_child);
    if (s->next == RESUME) {
        judge_resumed(s, r);
    } else if (s->next == END_BUILD) {
        s->next = after_build(s);
    } else if (s->next == REGISTER) {
        s->next = s->is_child ? INSTALL : MAP_JOBS;
    } else if (s->next == RESULTS) {
        judge_results(r);
        s->next = MAP_CHILDREN;
    } else if (s->next == END_INSTALL) {
        s->next = s->has_failed ? ABORT : FINISH;
    } else if (r.head.tag == OUTCOME_MAP) {
        judge_step(call, s, r);
    } else {
        s->next = TAKE;
    }
}

/* After another refusal than STALETOKEN, which a repeated call can get, the next start replays the run. */
static void judge(struct worker *w, struct response r)
{
    struct client_state *s = &states[w->client];
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED))
        return;
    if (w->call.kind < TAKE)
        judge_operator(&w->call, s, r);
    else if (response_is_error(r, "STALETOKEN") || (r.head.tag == OUTCOME_REFUSAL && s->next == END_ITEM))
        s->next = TAKE;
    else if (r.head.tag == OUTCOME_REFUSAL && s->next > RESUME)
        s->next = RELEASE;
    else if (r.head.tag == OUTCOME_REFUSAL)
        call_expect_success(&w->call, r);
    else if (w->call.kind != TAKE)
        judge_accepted(&w->call, s, r);
    else if (!response_is_nil(r))
        judge_taken(&w->call, s, r);
}

static void unanswered(struct worker *w)
{
    if (w->call.kind >= TAKE)
        worker_drop_session(w); /* It may hold a job. */
}

/* ---- The end ---- */

static const char *unfinished(void)
{
    static char text[64];
    size_t run = 0;
    if (some_open_run(&run) == 0)
        return NULL;
    snprintf(text, sizeof text, "run deploy:%zu has not finished", run);
    return text;
}

static void check_node(int node)
{
    for (size_t run = 0; run < d.n_runs; run++)
        check_run(run, response_of_state(node, "WORKFLOW GET deploy:%zu COUNT 1", run), NEVER);
}

static const struct worker_workload hooks = {plan, judge, unanswered, unfinished};
const struct workload work_deploy = {"deploy", 1, begin, WORKER_CALLBACKS, check_node, .workers = &hooks};
