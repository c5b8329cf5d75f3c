/* work_flow.c - flow control and failures of job queues. Five producers put, cancel and retry jobs,
 * and seven workers take them from several queues. Most calls are transactions that list the jobs and then change them,
 * so a reply can be checked without a model of the calls that got none:
 *   - a take returns the first waiting job of a group, and a fair queue serves no group twice while another waits;
 *   - in an ordered queue, a job that waits for its retry counts against the limit of its group, and
 *     it is the next of its group when it is waiting again;
 *   - no period has more attempts than the rate allows;
 *   - one job with each unique key is waiting or delayed, and REPLACE gives it the new payload;
 *   - a failure is the last entry of a bounded history, and its backoff is within the jitter;
 *   - QUEUE ERRORS counts all dead jobs, and QUEUE RETRYMANY retries exactly those that match;
 *   - QUEUE CANCELMANY cancels exactly the jobs that QUEUE JOBS finds with the same SEARCH, in either order;
 *   - a pending batch has all its jobs, although the queue keeps no others;
 *   - after the faults, the workers finish all jobs. */
#include "store/records/attempt_history.h"
#include "tests/sim/workloads/workers.h"

#define PRODUCERS 5
#define GROUPS 4 /* Group 0 stands for no group. */
#define UNIQUE_GROUP 1
#define BACKLOG_MAX 20
#define LISTED_MAX 256
#define STARTS_MAX 16384
#define PERIOD_MS 300
#define BACKOFF_MS 200
#define JITTER_PERCENT 50
#define LATE_JOB_MS 9000 /* Keeps its batch pending for longer than retention takes. */
#define BATCHES_MAX 6
#define BATCH_PAUSE_US 1000000
#define HELD_MAX 2
#define TRANSIENT "http:503:/host"

enum kind {
    CONFIG,
    LIST,
    PUT,
    PUT_UNIQUE,
    CANCEL,
    CANCEL_MANY,
    RETRY,
    PUT_BATCH,
    LIST_BATCH,
    TAKE_ANY,
    TAKE_TWO,
    COMPLETE,
    FAIL
};
enum { RATED, FAIR, ORDERED, ALL, BATCHED, QUEUES };

static const struct settings {
    unsigned rate, per_group;
    bool is_fair, is_ordered;
} settings[QUEUES] = {
    [RATED] = {3, 2},           [FAIR] = {0, 2, true}, [ORDERED] = {0, 1, false, true},
    [ALL] = {5, 1, true, true}, [BATCHED] = {0, 1},
};

static struct queue {
    bool is_configured;
    uint64_t backlog;   /* An estimate of the unfinished jobs. */
    uint64_t to_cancel; /* A job that was seen waiting. */
    size_t n_starts;    /* Of the attempts that a worker has learned of, in the order of the replies. */
    struct start {
        uint64_t asked_us, replied_us;
    } starts[STARTS_MAX];
} queues[QUEUES];

struct hold {
    unsigned queue;
    uint64_t id, token, attempt;
    size_t lease;
};

static struct {
    struct hold all[HELD_MAX];
    size_t n;
} holds[CLIENTS];

static struct {
    bool is_drained;
    unsigned n_batches;
    uint64_t next_batch_us, n_puts;
} run;

static void begin(void)
{
    workers_begin();
    memset(queues, 0, sizeof queues);
    memset(holds, 0, sizeof holds);
    memset(&run, 0, sizeof run);
}

static unsigned draw(unsigned n)
{
    return (unsigned)below(CHANCE_CLIENTS, n);
}

/* ---- Planning. call.subject is the queue. ---- */

static void list_state(struct worker *w, const char *state)
{
    worker_command(w, "QUEUE JOBS q%zu STATE %s COUNT %d", w->call.subject, state, LISTED_MAX);
}

static void list_unfinished(struct worker *w)
{
    list_state(w, "waiting");
    list_state(w, "delayed");
    list_state(w, "active");
}

static void plan_config(struct worker *w)
{
    const struct settings *s = &settings[w->call.subject];
    w->call.kind = CONFIG;
    worker_command(w, "QUEUE CONFIG q%zu RATE %u PER %d FAIR %d ORDERED %d PERGROUP %u", w->call.subject, s->rate,
                   PERIOD_MS, s->is_fair, s->is_ordered, s->per_group);
    worker_command(w, "QUEUE CONFIG q%zu ATTEMPTS 20 BACKOFF %d MAXBACKOFF 0 JITTER %d KEEP 0 KEEPDEAD 0",
                   w->call.subject, BACKOFF_MS, JITTER_PERCENT);
}

/* call.number is the payload. Even payloads replace. */
static void plan_put(struct worker *w)
{
    unsigned group = percent(CHANCE_CLIENTS, 30) ? UNIQUE_GROUP : draw(GROUPS);
    unsigned long long payload = w->call.number = ++run.n_puts;
    w->call.kind = group == UNIQUE_GROUP ? PUT_UNIQUE : PUT;
    queues[w->call.subject].backlog++;
    if (group == 0) {
        worker_command(w, "QUEUE PUT q%zu %llu", w->call.subject, payload);
    } else if (w->call.kind == PUT) {
        worker_command(w, "QUEUE PUTMANY q%zu GROUP g%u JOBS raw 0 raw 0 raw 0", w->call.subject, group);
    } else {
        unsigned delay_ms = percent(CHANCE_CLIENTS, 70) ? draw(800) : 0;
        list_unfinished(w);
        worker_command(w, "QUEUE PUT q%zu %llu UNIQUE g%d DELAY %u%s", w->call.subject, payload, UNIQUE_GROUP, delay_ms,
                       payload % 2 == 0 ? " REPLACE" : "");
        list_state(w, "waiting");
        list_state(w, "delayed");
    }
}

static void plan_retry(struct worker *w)
{
    w->call.kind = RETRY;
    list_state(w, "dead");
    worker_command(w, "QUEUE ERRORS q%zu", w->call.subject);
    worker_command(w, "QUEUE RETRYMANY q%zu MATCH *503*", w->call.subject);
    list_state(w, "dead");
}

/* Selects the jobs whose IDs begin with the digits of `id`. */
static void plan_cancel_many(struct worker *w, uint64_t id)
{
    w->call.kind = CANCEL_MANY;
    w->call.number = id;
    list_state(w, "waiting");
    worker_command(w, "QUEUE JOBS q%zu STATE waiting REVERSE SEARCH AUTO-%llu", w->call.subject,
                   (unsigned long long)id);
    worker_command(w, "QUEUE CANCELMANY q%zu waiting SEARCH AUTO-%llu", w->call.subject, (unsigned long long)id);
    list_state(w, "waiting");
}

static void plan_batch(struct worker *w)
{
    if (!workers_are_calm() && run.n_batches < BATCHES_MAX && world.now_us >= run.next_batch_us) {
        w->call.kind = PUT_BATCH;
        run.next_batch_us = world.now_us + BATCH_PAUSE_US;
        worker_command(w, "QUEUE PUTMANY q%d BATCH b%u JOBS raw 0 raw 0", BATCHED, run.n_batches);
        worker_command(w, "QUEUE PUT q%d 0 BATCH b%u DELAY %d", BATCHED, run.n_batches++, LATE_JOB_MS);
    } else if (run.n_batches > 0) {
        w->call.kind = LIST_BATCH;
        w->call.is_read = true;
        w->call.number = draw(run.n_batches);
        worker_command(w, "QUEUE BATCH q%d b%u", BATCHED, (unsigned)w->call.number);
        worker_command(w, "QUEUE JOBS q%d BATCH b%u", BATCHED, (unsigned)w->call.number);
    }
}

static void plan_producer(struct worker *w)
{
    struct queue *q = &queues[w->call.subject = draw(QUEUES)];
    unsigned at = workers_are_calm() ? 100 : draw(100);
    if (!q->is_configured) {
        plan_config(w);
    } else if (w->call.subject == BATCHED) {
        plan_batch(w);
    } else if (at < 65 && q->backlog < BACKLOG_MAX) {
        plan_put(w);
    } else if (at >= 65 && at < 69 && q->to_cancel != 0) {
        plan_cancel_many(w, q->to_cancel);
    } else if (at >= 69 && at < 75 && q->to_cancel != 0) {
        w->call.kind = CANCEL;
        worker_command(w, "QUEUE CANCEL q%zu auto-%llu", w->call.subject, (unsigned long long)q->to_cancel);
    } else if (at >= 75 && at < 90) {
        plan_retry(w);
    } else {
        w->call.kind = LIST;
        w->call.is_read = true;
        list_unfinished(w);
    }
}

static void plan_end(struct worker *w, const struct hold *h)
{
    unsigned long long id = h->id, token = h->token;
    w->call.subject = h->queue;
    w->call.is_repeatable = true;
    w->call.kind = workers_are_calm() || percent(CHANCE_CLIENTS, 50) ? COMPLETE : FAIL;
    if (w->call.kind == COMPLETE) {
        worker_command(w, "QUEUE COMPLETE q%u auto-%llu %llu", h->queue, id, token);
        return;
    }
    const char *reason = percent(CHANCE_CLIENTS, 60) ? TRANSIENT : "full:/disk";
    worker_command(w, "QUEUE FAIL q%u auto-%llu %llu %s%llu TRACE %llu%s", h->queue, id, token, reason, id % 100, token,
                   percent(CHANCE_CLIENTS, 30) ? " DEAD" : "");
    worker_command(w, "QUEUE GET q%u auto-%llu BRIEF HISTORY", h->queue, id);
}

static void plan_take(struct worker *w)
{
    unsigned long long session = w->session;
    w->call.subject = draw(QUEUES);
    w->call.kind = workers_are_calm() || percent(CHANCE_CLIENTS, 25) ? TAKE_ANY : TAKE_TWO;
    if (w->call.kind == TAKE_TWO) {
        list_unfinished(w);
        worker_command(w, "QUEUE TAKE q%zu %llu", w->call.subject, session);
        worker_command(w, "QUEUE TAKE q%zu %llu", w->call.subject, session);
        return;
    }
    w->call.wait_ms = workers_some_wait_ms();
    if (workers_are_calm())
        worker_command(w, "QUEUE TAKEANY %llu WAIT %llu UNTILEMPTY QUEUES q0 q1 q2 q3 q4", session,
                       (unsigned long long)w->call.wait_ms);
    else
        worker_command(w, "QUEUE TAKEANY %llu WAIT %llu QUEUES q%zu q%u", session, (unsigned long long)w->call.wait_ms,
                       w->call.subject, draw(QUEUES));
}

static void plan(struct worker *w)
{
    if (holds[w->client].all[0].lease != w->lease)
        holds[w->client].n = 0;
    if (w->client < PRODUCERS)
        plan_producer(w);
    else if (holds[w->client].n == 0)
        plan_take(w);
    else if (!worker_has_accident(w))
        plan_end(w, &holds[w->client].all[holds[w->client].n - 1]);
}

/* ---- Listings ---- */

static struct response jobs_at(struct response replies, size_t i)
{
    struct response jobs = response_at(response_at(replies, i), 1);
    assert(response_count(jobs) < LISTED_MAX);
    return jobs;
}

/* What a queue's unfinished jobs say about each group. */
struct groups {
    unsigned n_busy[GROUPS], n_waiting[GROUPS];
    uint64_t waiting[GROUPS][2]; /* The two lowest IDs. */
    uint64_t begun[GROUPS];      /* In an ordered queue, the lowest ID of a waiting job that has had an attempt. */
    uint64_t taken;
};

static void add_waiting(struct groups *g, size_t group, uint64_t id)
{
    uint64_t *lowest = g->waiting[group];
    if (g->n_waiting[group]++ == 0 || id < lowest[0]) {
        lowest[1] = lowest[0];
        lowest[0] = id;
    } else if (g->n_waiting[group] == 2 || id < lowest[1]) {
        lowest[1] = id;
    }
}

/* Checks the replies of list_unfinished(). */
static struct groups check_groups(size_t queue, struct response replies)
{
    struct groups g = {0};
    queues[queue].backlog = 0;
    for (size_t state = 0; state < 3; state++) {
        struct response jobs = jobs_at(replies, state);
        queues[queue].backlog += response_count(jobs);
        for (size_t i = 0; i < response_count(jobs); i++) {
            struct response job = response_at(jobs, i);
            size_t group = response_field_number(job, "group");
            bool awaits_retry = state == 1 && response_field_number(job, "attempt") > 0;
            if (state == 0)
                add_waiting(&g, group, response_field_number(job, "id"));
            if (state == 0 && response_field_number(job, "attempt") > 0 && settings[queue].is_ordered && group != 0 &&
                (g.begun[group] == 0 || response_field_number(job, "id") < g.begun[group]))
                g.begun[group] = response_field_number(job, "id");
            g.n_busy[group] += state == 2 || (awaits_retry && settings[queue].is_ordered && group != UNIQUE_GROUP);
        }
    }
    for (size_t group = 1; group < GROUPS; group++)
        if (g.n_busy[group] > (group == UNIQUE_GROUP ? 1 : settings[queue].per_group))
            fail("flow: group %zu of queue %zu has %u jobs that have begun (limit: %u)", group, queue, g.n_busy[group],
                 settings[queue].per_group);
    queues[queue].to_cancel = g.waiting[draw(GROUPS)][0];
    return g;
}

/* Finds the job with the unique key in the waiting and delayed jobs, whose listings begin at that reply. */
static bool find_unique(size_t queue, struct response replies, size_t first, struct response *ret)
{
    unsigned n = 0;
    for (size_t state = 0; state < 2; state++) {
        struct response jobs = jobs_at(replies, first + state);
        for (size_t i = 0; i < response_count(jobs); i++) {
            if (response_has_field(response_at(jobs, i), "unique")) {
                *ret = response_at(jobs, i);
                n++;
            }
        }
    }
    if (n > 1)
        fail("flow: queue %zu has %u waiting or delayed jobs with one unique key", queue, n);
    return n == 1;
}

/* ---- Producers ---- */

static void judge_unique(const struct call *call, struct response r)
{
    struct response before, after, put = response_at(r, 3);
    bool existed = find_unique(call->subject, r, 0, &before), replaces = call->number % 2 == 0;
    uint64_t payload = existed && !replaces ? response_field_number(before, "payload") : call->number;
    uint64_t id = response_number(response_at(put, 0));
    if (existed == (response_number(response_at(put, 1)) == 1) || !find_unique(call->subject, r, 4, &after) ||
        response_field_number(after, "id") != id || (existed && response_field_number(before, "id") != id) ||
        response_field_number(after, "payload") != payload)
        fail("flow: the unique put of payload %llu has left the wrong job in queue %zu",
             (unsigned long long)call->number, call->subject);
    tally("flow: jobs replaced", existed && replaces);
}

static uint64_t count_transient(struct response jobs)
{
    uint64_t n = 0;
    for (size_t i = 0; i < response_count(jobs); i++)
        n += bytes_begin(response_bytes(response_field(response_at(jobs, i), "error")), TRANSIENT);
    return n;
}

static void judge_retry(const struct call *call, struct response r)
{
    struct response before = jobs_at(r, 0), causes = response_field(response_at(r, 1), "causes");
    struct response page = response_at(r, 2), after = jobs_at(r, 3);
    uint64_t n_counted = 0, n_retried = response_field_number(page, "retried");
    for (size_t i = 0; i < response_count(causes); i++)
        n_counted += response_field_number(response_at(causes, i), "count");
    if (n_counted != response_count(before) || response_count(causes) > 3)
        fail("flow: queue %zu has %zu dead jobs, but counts %llu errors with %zu causes", call->subject,
             response_count(before), (unsigned long long)n_counted, response_count(causes));
    if (response_count(before) - response_count(after) != n_retried ||
        count_transient(before) - count_transient(after) != n_retried ||
        count_transient(after) != response_field_number(page, "skipped"))
        fail("flow: a bulk retry in queue %zu reports %llu jobs, but has retried others", call->subject,
             (unsigned long long)n_retried);
    tally("flow: jobs retried", n_retried);
}

static uint64_t count_ids_that_begin_with(struct response jobs, uint64_t digits)
{
    uint64_t n = 0;
    for (size_t i = 0; i < response_count(jobs); i++) {
        uint64_t id = response_field_number(response_at(jobs, i), "id");
        while (id > digits)
            id /= 10;
        n += id == digits;
    }
    return n;
}

static void judge_cancel_many(const struct call *call, struct response r)
{
    struct response before = jobs_at(r, 0), after = jobs_at(r, 3);
    uint64_t n = count_ids_that_begin_with(before, call->number);
    if (response_count(jobs_at(r, 1)) != n || response_field_number(response_at(r, 2), "canceled") != n ||
        response_count(before) - response_count(after) != n || count_ids_that_begin_with(after, call->number) != 0)
        fail("flow: a bulk cancellation in queue %zu has not canceled exactly the %llu jobs that match", call->subject,
             (unsigned long long)n);
}

static void judge_batch(const struct call *call, struct response r)
{
    struct response counts = response_at(r, 0);
    if (counts.head.tag == OUTCOME_REFUSAL || response_field_number(counts, "pending") == 0)
        return;
    if (response_count(jobs_at(r, 1)) != response_field_number(counts, "total"))
        fail("flow: the pending batch %llu has lost a job", (unsigned long long)call->number);
    tally("flow: pending batches listed", 1);
}

/* ---- Workers ---- */

/* Each attempt began between its request and its reply. */
static void check_rate(size_t queue, uint64_t asked_us)
{
    struct queue *q = &queues[queue];
    unsigned n = 0;
    assert(q->n_starts < STARTS_MAX);
    q->starts[q->n_starts++] = (struct start){asked_us, world.now_us};
    for (size_t i = q->n_starts; i-- > 0 && world.now_us < workers_earliest_us(q->starts[i].replied_us, PERIOD_MS);)
        n += world.now_us < workers_earliest_us(q->starts[i].asked_us, PERIOD_MS);
    if (settings[queue].rate > 0 && n > settings[queue].rate)
        fail("flow: %u attempts of queue %zu have begun in one period (limit: %u)", n, queue, settings[queue].rate);
}

static void note_taken(const struct worker *w, size_t queue, struct response job)
{
    holds[w->client].all[holds[w->client].n++] =
        (struct hold){(unsigned)queue, response_field_number(job, "id"), response_field_number(job, "token"),
                      response_field_number(job, "attempt"), w->lease};
    check_rate(queue, w->call.began_us);
    tally("flow: attempts", 1);
}

/* The unique jobs of an ordered queue can hold their group without a sign in the listing. */
static bool is_surely_ready(size_t queue, const struct groups *g, size_t group)
{
    return g->n_waiting[group] > 0 && !(group == UNIQUE_GROUP && settings[queue].is_ordered) &&
           (group == 0 || g->n_busy[group] < (group == UNIQUE_GROUP ? 1 : settings[queue].per_group));
}

static bool is_next_of_group(const struct groups *g, size_t group, uint64_t id, uint64_t attempt)
{
    if (g->begun[group] == 0)
        return id == g->waiting[group][0];
    if (g->begun[group] == g->taken) /* By the first of two takes. */
        return id == g->waiting[group][0] || attempt > 1;
    return id == g->begun[group];
}

static void check_choice(size_t queue, const struct groups *g, struct response job, size_t previous_group)
{
    size_t group = response_is_nil(job) ? GROUPS : response_field_number(job, "group");
    bool is_repeated = group < GROUPS && group == previous_group && settings[queue].is_fair;
    bool is_withheld = group == GROUPS && settings[queue].rate == 0;
    for (size_t other = 0; other < GROUPS; other++)
        if ((is_repeated || is_withheld) && other != group && is_surely_ready(queue, g, other))
            fail("flow: a take from queue %zu has passed over group %zu", queue, other);
    if (group < GROUPS &&
        (g->n_waiting[group] == 0 ||
         !is_next_of_group(g, group, response_field_number(job, "id"), response_field_number(job, "attempt")) ||
         (group != 0 && g->n_busy[group] >= settings[queue].per_group)))
        fail("flow: job %llu of queue %zu was taken out of turn", (unsigned long long)response_field_number(job, "id"),
             queue);
}

static void judge_two_takes(const struct worker *w, struct response r)
{
    size_t queue = w->call.subject, group = GROUPS;
    struct groups g = check_groups(queue, r);
    for (size_t i = 0; i < HELD_MAX; i++) {
        struct response job = response_at(r, 3 + i);
        check_choice(queue, &g, job, group);
        if (response_is_nil(job))
            return;
        note_taken(w, queue, job);
        group = response_field_number(job, "group");
        g.n_busy[group]++;
        g.n_waiting[group]--;
        if (response_field_number(job, "id") == g.waiting[group][0])
            g.waiting[group][0] = g.waiting[group][1];
        g.taken = response_field_number(job, "id");
    }
}

static void judge_take_any(const struct worker *w, struct response r)
{
    if (response_is_text(r, "EMPTY"))
        run.is_drained = run.is_drained || workers_were_draining(w->call.began_us);
    else if (!response_is_nil(r))
        note_taken(w, response_field_number(r, "queue"), r);
}

static void check_failure(const struct hold *h, struct response job)
{
    struct response history = response_field(job, "history");
    size_t n = response_count(history);
    uint64_t backoff_ms = response_field_number(job, "due-in");
    if (n == 0 || n > HISTORY_ATTEMPTS_MAX || (n < h->attempt && n < HISTORY_ATTEMPTS_MAX) ||
        response_field_number(response_at(history, n - 1), "trace") != h->token ||
        response_field_number(response_at(history, n - 1), "attempt") != h->attempt)
        fail("flow: the history of job %llu in queue %u has %zu entries after attempt %llu, or lacks that attempt",
             (unsigned long long)h->id, h->queue, n, (unsigned long long)h->attempt);
    if (response_is_text(response_field(job, "state"), "delayed") &&
        (backoff_ms > BACKOFF_MS || backoff_ms < BACKOFF_MS * (100 - JITTER_PERCENT) / 100))
        fail("flow: job %llu of queue %u has a backoff of %llu ms", (unsigned long long)h->id, h->queue,
             (unsigned long long)backoff_ms);
    tally("flow: failures", 1);
}

static void judge_end(const struct worker *w, struct response r)
{
    const struct hold *h = &holds[w->client].all[--holds[w->client].n];
    if (w->call.kind == FAIL && r.head.tag != OUTCOME_REFUSAL)
        check_failure(h, response_at(r, 1));
}

static bool is_expected_error(const struct call *call, struct response r)
{
    if (call->kind == COMPLETE || call->kind == FAIL)
        return response_is_error(r, "STALETOKEN") || response_is_error(r, "COMPLETED");
    return call->kind == CANCEL && response_is_error(r, "NOTFOUND");
}

static void judge(struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED))
        return;
    if (!is_expected_error(call, r))
        call_expect_success(call, r);
    if (call->kind == CONFIG)
        queues[call->subject].is_configured = true;
    else if (call->kind == LIST)
        check_groups(call->subject, r);
    else if (call->kind == PUT_UNIQUE)
        judge_unique(call, r);
    else if (call->kind == CANCEL_MANY)
        judge_cancel_many(call, r);
    else if (call->kind == RETRY)
        judge_retry(call, r);
    else if (call->kind == LIST_BATCH)
        judge_batch(call, r);
    else if (call->kind == TAKE_ANY)
        judge_take_any(w, r);
    else if (call->kind == TAKE_TWO)
        judge_two_takes(w, r);
    else if (call->kind == COMPLETE || call->kind == FAIL)
        judge_end(w, r);
}

static void unanswered(struct worker *w)
{
    if (w->call.tries > 0 && (w->call.kind == TAKE_ANY || w->call.kind == TAKE_TWO))
        worker_drop_session(w); /* It may hold a job. */
}

/* ---- The end ---- */

static const char *unfinished(void)
{
    return run.is_drained ? NULL : "the queues still have unfinished jobs";
}

static void check_node(int node)
{
    for (unsigned queue = 0; queue < QUEUES; queue++)
        if (queues[queue].is_configured && queue_info_unfinished(response_of_state(node, "QUEUE INFO q%u", queue)) > 0)
            fail("flow: the queues were reported empty, but queue %u has jobs on n%d", queue, node + 1);
}

static const struct worker_workload hooks = {plan, judge, unanswered, unfinished};
const struct workload work_flow = {"flow", 1, begin, WORKER_CALLBACKS, check_node, .workers = &hooks};
