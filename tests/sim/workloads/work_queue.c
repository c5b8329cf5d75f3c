/* work_queue.c - job queues. Four coordinators put, cancel, retry, pause, wait and inspect, and eight workers take
 * jobs and end their attempts in every way. queue_model.h has most of the checks. These are here:
 *   - a call with a token succeeds while its attempt is certain, and is rejected once the attempt is over;
 *   - a transaction or script with a completion takes effect entirely or not at all;
 *   - a put with an ID adds one job, however often it is sent;
 *   - no wait times out early, or although its job, batch or queue was ready for it. This holds under all faults;
 *   - after the faults, the workers finish all jobs.
 *
 * The queues are replaced every few seconds, so that calls without a reply do not weaken the checks for long. */
#include "tests/sim/workloads/queue_model.h"
#include <stdcountof.h>

#define COORDINATORS 4
#define QUEUES_AT_ONCE 3
#define GENERATION_US 4000000
#define BACKLOG_MAX 6
#define BATCH_JOBS_MAX 4
#define DELAY_MS_MAX 400
#define RECENT 30
#define PAUSE_CLAIM 1000000

enum kind {
    CONFIG,
    PUT,
    PUT_MANY,
    SNAPSHOT,
    CANCEL,
    RETRY,
    PAUSE,
    RESUME,
    BATCH,
    WAIT_BATCH,
    WAIT_JOB,
    TAKE,
    /* These use the token of an attempt. */
    COMPLETE,
    COMPLETE_AND_TAKE,
    COMPLETE_IN_SCRIPT,
    COMPLETE_AND_FAIL,
    FAIL,
    RELEASE,
    PROGRESS,
};

static struct client_state {
    struct model_attempt *held;
    /* Of the current call. */
    unsigned queue;
    uint64_t claim, settled; /* Its own claim, and the queue's settled claims when it began. */
    uint64_t floor;          /* Of the queue, when the call could time out at the earliest. */
    uint64_t known;          /* The last moment before that. */
    uint64_t timeout_us;
} states[CLIENTS];

static void begin(void)
{
    workers_begin();
    model_begin();
    memset(states, 0, sizeof states);
}

/* ---- Coordinators ---- */

static unsigned current_queue(void)
{
    uint64_t generation = world.now_us / GENERATION_US % (MODEL_QUEUES / QUEUES_AT_ONCE);
    return (unsigned)(generation * QUEUES_AT_ONCE + below(CHANCE_CLIENTS, QUEUES_AT_ONCE));
}

static bool has_work(const struct model_queue *q)
{
    return workers_were_draining(world.now_us) ? q->is_configured && !q->is_drained : q->backlog > 0;
}

static unsigned some_queue(void)
{
    unsigned first = (unsigned)below(CHANCE_CLIENTS, MODEL_QUEUES);
    bool prefers_work = workers_are_calm() || percent(CHANCE_CLIENTS, 30);
    for (unsigned i = 0; prefers_work && i < MODEL_QUEUES; i++)
        if (has_work(&model.queues[(first + i) % MODEL_QUEUES]))
            return (first + i) % MODEL_QUEUES;
    return current_queue();
}

static void plan_config(struct worker *w, unsigned queue)
{
    const struct model_queue *q = &model.queues[queue];
    w->call.kind = CONFIG;
    worker_command(w, "QUEUE CONFIG q%u ATTEMPTS %d BACKOFF %d MAXBACKOFF %d PERGROUP %u CONCURRENCY %u%s", queue,
                   MODEL_ATTEMPTS_ALLOWED, MODEL_BACKOFF_MS, MODEL_MAX_BACKOFF_MS, q->per_group, q->concurrency,
                   q->forgets ? " KEEPCOUNT 3" : "");
}

/* Adds n jobs to the model, and returns their options. */
static const char *new_jobs(struct worker *w, unsigned queue, size_t n, bool is_batch)
{
    static char options[100];
    uint64_t delay_ms = percent(CHANCE_CLIENTS, 30) ? between(CHANCE_CLIENTS, 1, DELAY_MS_MAX) : 0;
    struct model_job job = {.queue = queue, .batch = model.n_jobs, .batch_size = is_batch ? n : 0, .finished = NEVER};
    job.group = (unsigned)below(CHANCE_CLIENTS, MODEL_GROUPS);
    job.timeout_ms = percent(CHANCE_CLIENTS, 50) ? between(CHANCE_CLIENTS, 20, 500) : 0;
    job.due_us = workers_earliest_us(world.now_us, delay_ms);
    w->call.subject = model.n_jobs;
    w->call.number = n;
    for (size_t i = 0; i < n; i++)
        model.jobs[model.n_jobs++] = job;
    model.queues[queue].backlog += n;
    model.queues[queue].next_put_us = world.now_us + below(CHANCE_CLIENTS, 150000 * n);
    int len = snprintf(options, sizeof options, "DELAY %llu TIMEOUT %llu PRIORITY %d", (unsigned long long)delay_ms,
                       (unsigned long long)job.timeout_ms, (int)below(CHANCE_CLIENTS, 3) - 1);
    if (job.group != 0)
        snprintf(options + len, sizeof options - (size_t)len, " GROUP g%u", job.group);
    return options;
}

static void plan_put_many(struct worker *w, unsigned queue)
{
    char jobs[CALL_LINE_BYTES_MAX];
    size_t len = 0, n = between(CHANCE_CLIENTS, 1, BATCH_JOBS_MAX);
    const char *options = new_jobs(w, queue, n, true);
    for (size_t i = 0; i < n; i++)
        len += (size_t)snprintf(jobs + len, sizeof jobs - len, " raw %s", model_payload(w->call.subject + i));
    w->call.kind = PUT_MANY;
    worker_command(w, "QUEUE PUTMANY q%u BATCH b%zu %s JOBS%s", queue, w->call.subject, options, jobs);
}

/* An ID can be used again once its job is removed, so a queue that forgets gets no repeated puts. */
static void plan_put(struct worker *w, unsigned queue)
{
    const char *options = new_jobs(w, queue, 1, false);
    w->call.kind = PUT;
    w->call.is_repeatable = !model.queues[queue].forgets;
    worker_command(w, "QUEUE PUT q%u %s ID j%zu %s", queue, model_payload(w->call.subject), w->call.subject, options);
}

static void plan_put_again(struct worker *w, size_t job)
{
    w->call.kind = PUT;
    worker_command(w, "QUEUE PUT q%u duplicate ID j%zu", model.jobs[job].queue, job);
}

static void plan_snapshot(struct worker *w, unsigned queue)
{
    w->call.kind = SNAPSHOT;
    w->call.is_read = true;
    worker_command(w, "QUEUE INFO q%u", queue);
    worker_command(w, "GET done:%u", queue);
    worker_command(w, "QUEUE JOBS q%u STATE active", queue);
    worker_command(w, "QUEUE JOBS q%u STATE waiting COUNT 1000", queue);
}

static void plan_about_batch(struct worker *w, const struct model_job *j)
{
    w->call.subject = j->batch;
    w->call.is_read = w->client >= 2;
    w->call.kind = w->call.is_read ? BATCH : WAIT_BATCH;
    w->call.wait_ms = w->call.is_read ? 0 : workers_some_wait_ms();
    if (w->call.is_read)
        worker_command(w, "QUEUE BATCH q%u b%zu", j->queue, j->batch);
    else
        worker_command(w, "QUEUE WAITBATCH q%u b%zu %llu", j->queue, j->batch, (unsigned long long)w->call.wait_ms);
}

/* Only the first two coordinators block. Jobs of batches are not retried, so a batch stays finished. */
static void plan_about_job(struct worker *w, size_t job)
{
    struct model_job *j = &model.jobs[job];
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    states[w->client].queue = j->queue;
    w->call.subject = job;
    if (at < 12) {
        w->call.kind = CANCEL;
        j->cancel_asked = true;
        states[w->client].claim = 1;
        worker_command(w, "QUEUE CANCEL q%u %s", j->queue, model_job_id(job));
    } else if (j->batch_size > 0) {
        plan_about_batch(w, j);
    } else if (at < 25) {
        w->call.kind = RETRY;
        j->retry_asked = true;
        worker_command(w, "QUEUE RETRY q%u j%zu", j->queue, job);
    } else if (at < 50 && !model.queues[j->queue].forgets) {
        plan_put_again(w, job);
    } else if (w->client < 2) {
        w->call.kind = WAIT_JOB;
        w->call.wait_ms = workers_some_wait_ms();
        worker_command(w, "QUEUE WAIT q%u j%zu %llu", j->queue, job, (unsigned long long)w->call.wait_ms);
    }
}

static bool wants_jobs(const struct model_queue *q)
{
    return !workers_are_calm() && q->backlog < BACKLOG_MAX && world.now_us >= q->next_put_us &&
           model.n_jobs + BATCH_JOBS_MAX <= MODEL_JOBS_MAX;
}

static void plan_for_queue(struct worker *w, unsigned queue)
{
    struct model_queue *q = &model.queues[queue];
    states[w->client].queue = queue;
    if (!q->is_configured) {
        plan_config(w, queue);
    } else if (q->is_paused && percent(CHANCE_CLIENTS, 50)) {
        w->call.kind = RESUME;
        q->is_paused = false;
        worker_command(w, "QUEUE RESUME q%u", queue);
    } else if (!wants_jobs(q)) {
        plan_snapshot(w, queue);
    } else if (percent(CHANCE_CLIENTS, 3)) {
        w->call.kind = PAUSE;
        states[w->client].claim = PAUSE_CLAIM;
        worker_command(w, "QUEUE PAUSE q%u", queue);
    } else if (!q->forgets && percent(CHANCE_CLIENTS, 25)) {
        plan_put_many(w, queue);
    } else {
        plan_put(w, queue);
    }
}

static void plan_coordinator(struct worker *w)
{
    size_t back = below(CHANCE_CLIENTS, RECENT / 2), job = model.n_jobs - 1 - back;
    if (!workers_are_calm() && percent(CHANCE_CLIENTS, 15) && back < model.n_jobs && model.jobs[job].is_added &&
        model_job_id(job) != NULL)
        plan_about_job(w, job);
    else
        plan_for_queue(w, some_queue());
}

/* ---- Workers ---- */

/* Two of three queues have one taker at a time. Otherwise, a rival would nearly always hide a missed wake-up. */
static unsigned queue_to_take_from(const struct client_state *own)
{
    unsigned queue = some_queue();
    for (const struct client_state *s = states; s < states + CLIENTS && !workers_are_calm(); s++)
        if (s != own && s->claim > 0 && s->queue == queue)
            return queue - queue % QUEUES_AT_ONCE;
    return queue;
}

static void plan_take(struct worker *w)
{
    struct client_state *s = &states[w->client];
    bool until_empty = workers_are_calm() || percent(CHANCE_CLIENTS, 15);
    s->queue = queue_to_take_from(s);
    s->claim = 1;
    w->call.kind = TAKE;
    w->call.number = until_empty;
    w->call.wait_ms = percent(CHANCE_CLIENTS, 85) ? workers_some_wait_ms() : 0;
    worker_command(w, "QUEUE TAKE q%u %llu WAIT %llu%s", s->queue, (unsigned long long)w->session,
                   (unsigned long long)w->call.wait_ms, until_empty ? " UNTILEMPTY" : "");
}

/* The effects come first, so a stale token has to undo them. COMPLETE_AND_FAIL has to undo the completion too. */
static void plan_completion(struct worker *w, const struct model_attempt *a, bool in_script)
{
    unsigned queue = model.jobs[a->job].queue;
    unsigned long long token = a->token;
    bool fails = w->call.kind == COMPLETE_AND_FAIL;
    if (in_script) {
        worker_command(w,
                       "EVAL local\tn=redis.call('HINCRBY',KEYS[1],%zu,1);redis.call('INCR',KEYS[2]);"
                       "redis.call('QUEUE','COMPLETE',unpack(ARGV));%sreturn{n} 2 effects:%u done:%u "
                       "q%u %s %llu RESULT %llu",
                       a->job, fails ? "redis.call('INCR',KEYS[1]);" : "", queue, queue, queue, model_job_id(a->job),
                       token, token);
        return;
    }
    worker_command(w, "HINCRBY effects:%u %zu 1", queue, a->job);
    worker_command(w, "INCR done:%u", queue);
    char next[32] = "";
    if (w->call.kind == COMPLETE_AND_TAKE)
        sprintf(next, token % 2 == 0 ? " NEXT" : " QUEUES empty q%u", queue);
    worker_command(w, "QUEUE COMPLETE q%u %s %llu RESULT %llu%s", queue, model_job_id(a->job), token, token, next);
    if (fails)
        worker_command(w, "INCR effects:%u", queue);
}

/* call.number becomes the delay of the next attempt. */
static void plan_return(struct worker *w, const struct model_attempt *a)
{
    struct model_job *j = &model.jobs[a->job];
    char options[32] = " DEAD";
    unsigned at = (unsigned)below(CHANCE_CLIENTS, 100);
    if (w->call.kind == RELEASE || at < 45) {
        w->call.number = percent(CHANCE_CLIENTS, 50) ? below(CHANCE_CLIENTS, DELAY_MS_MAX) : 0;
        snprintf(options, sizeof options, " DELAY %llu", (unsigned long long)w->call.number);
    } else if (at < 90) {
        w->call.number = a->number == 1 ? MODEL_BACKOFF_MS : MODEL_MAX_BACKOFF_MS;
        options[0] = '\0';
    } else {
        j->death_asked = true;
    }
    worker_command(w, "QUEUE %s q%u %s %llu%s%s", w->call.kind == FAIL ? "FAIL" : "RELEASE", j->queue,
                   model_job_id(a->job), (unsigned long long)a->token, w->call.kind == FAIL ? " broken" : "", options);
}

static bool ends_attempt(const struct call *call)
{
    return call->kind != PROGRESS && call->kind != COMPLETE_AND_FAIL;
}

static void plan_with_token(struct worker *w, struct model_attempt *a)
{
    static const enum kind kinds[] = {COMPLETE,          COMPLETE, COMPLETE, COMPLETE_AND_TAKE, COMPLETE_IN_SCRIPT,
                                      COMPLETE_AND_FAIL, FAIL,     FAIL,     RELEASE,           PROGRESS,
                                      PROGRESS,          PROGRESS};
    enum kind kind = workers_are_calm() ? COMPLETE : kinds[below(CHANCE_CLIENTS, countof(kinds))];
    w->call.kind = (int)kind;
    w->call.subject = (size_t)(a - model.attempts);
    w->call.is_repeatable = kind != COMPLETE_AND_TAKE;
    states[w->client].claim = kind == COMPLETE_AND_TAKE;
    states[w->client].queue = model.jobs[a->job].queue;
    if (kind == FAIL || kind == RELEASE)
        plan_return(w, a);
    else if (kind == PROGRESS)
        worker_command(w, "QUEUE PROGRESS q%u %s %llu %llu", model.jobs[a->job].queue, model_job_id(a->job),
                       (unsigned long long)a->token, (unsigned long long)a->token);
    else
        plan_completion(w, a, kind == COMPLETE_IN_SCRIPT || (kind == COMPLETE_AND_FAIL && percent(CHANCE_CLIENTS, 30)));
    a->ends_asked += ends_attempt(&w->call);
}

static void plan_worker(struct worker *w)
{
    struct client_state *s = &states[w->client];
    size_t back = below(CHANCE_CLIENTS, RECENT);
    struct model_attempt *old = back < model.n_attempts ? &model.attempts[model.n_attempts - 1 - back] : NULL;
    if (s->held != NULL && (s->held->lease != w->lease || s->held->over != NEVER))
        s->held = NULL;
    if (s->held != NULL) {
        if (!worker_has_accident(w))
            plan_with_token(w, s->held);
    } else if (old != NULL && !workers_are_calm() && model_was_over(old, w->call.asked) &&
               percent(CHANCE_CLIENTS, 20)) {
        plan_with_token(w, old);
    } else {
        plan_take(w);
    }
}

static void plan(struct worker *w)
{
    struct client_state *s = &states[w->client];
    if (w->client < COORDINATORS)
        plan_coordinator(w);
    else
        plan_worker(w);
    struct model_queue *q = &model.queues[s->queue];
    q->claimed += s->claim;
    s->settled = q->settled;
    s->floor = q->floor;
    s->known = w->call.asked;
    s->timeout_us = workers_earliest_us(world.now_us, w->call.wait_ms);
}

/* ---- Replies ---- */

static void judge_put(const struct call *call, struct response r)
{
    struct model_job *j = &model.jobs[call->subject];
    bool is_new = response_number(response_at(r, 1)) == 1, is_first = call->number == 1;
    if (is_new ? !is_first : is_first && call->tries == 1)
        fail("queue: a put of job %zu reports that the job %s", call->subject, is_new ? "is new" : "existed");
    j->is_added = true;
}

static void judge_put_many(const struct call *call, struct response r)
{
    for (size_t i = 0; i < call->number; i++) {
        model.jobs[call->subject + i].is_added = true;
        model.jobs[call->subject + i].auto_id = response_number(response_at(r, i));
    }
}

static void judge_snapshot(const struct worker *w, struct response r)
{
    const struct client_state *s = &states[w->client];
    struct model_queue *q = &model.queues[s->queue];
    uint64_t floor = s->settled + model_check_snapshot(s->queue, w->call.asked, r);
    q->floor = floor > q->floor ? floor : q->floor;
}

/* Had these jobs finished before that moment, for good? */
static bool had_finished(size_t first, size_t n, uint64_t moment)
{
    for (const struct model_job *j = &model.jobs[first]; j < &model.jobs[first + n]; j++)
        if (j->finished >= moment || j->retry_asked)
            return false;
    return true;
}

static void judge_timeout(const struct worker *w)
{
    const struct client_state *s = &states[w->client];
    const struct model_queue *q = &model.queues[s->queue];
    size_t job = w->call.subject;
    tally("queue: timeouts", 1);
    if (world.now_us < s->timeout_us)
        fail("queue: a wait of client %d has timed out %llu us early", w->client,
             (unsigned long long)(s->timeout_us - world.now_us));
    if (w->call.kind == TAKE && s->floor >= q->claimed)
        fail("queue: client %d got no job in %llu ms, while queue %u had one for it", w->client,
             (unsigned long long)w->call.wait_ms, s->queue);
    if (w->call.kind != TAKE && had_finished(job, w->call.kind == WAIT_JOB ? 1 : model.jobs[job].batch_size, s->known))
        fail("queue: client %d has waited in vain for job or batch %zu, which had finished", w->client, job);
}

static void judge_take(struct worker *w, struct response r)
{
    struct client_state *s = &states[w->client];
    if (w->call.number == 0 || !response_is_text(r, "EMPTY"))
        s->held = model_taken(w, s->queue, r);
    else if (workers_were_draining(w->call.began_us))
        model.queues[s->queue].is_drained = true;
}

static void judge_wait(const struct worker *w, struct response r)
{
    if (w->call.kind == WAIT_JOB)
        model_check_job(states[w->client].queue, w->call.asked, r);
    else
        model_check_batch(w->call.subject, w->call.asked, r);
    if (w->call.kind == WAIT_JOB ? model.jobs[w->call.subject].finished == NEVER
                                 : response_field_number(r, "pending") != 0)
        fail("queue: the wait for job or batch %zu has ended too soon", w->call.subject);
}

static void judge_accepted(const struct call *call, struct model_attempt *a, struct response r)
{
    struct model_job *j = &model.jobs[a->job];
    if (model_was_over(a, call->asked))
        fail("queue: the stale token %llu was accepted for job %zu", (unsigned long long)a->token, a->job);
    if (call->kind == COMPLETE_AND_FAIL) {
        if (r.head.tag != OUTCOME_REFUSAL)
            fail("queue: a transaction with a failed command has completed job %zu", a->job);
        tally("queue: rollbacks", 1);
    } else if (call->kind < COMPLETE_AND_FAIL) {
        if (response_number(response_at(r, 0)) != 1)
            fail("queue: the effect of job %zu has happened before its completion", a->job);
        model_completed(a->job, a->token);
        tally("queue: completions", 1);
    } else if (r.head.tag == OUTCOME_REFUSAL) {
        fail("queue: a call for job %zu has failed: %.*s", a->job, (int)r.head.len, r.head.bytes);
    } else if (call->kind != PROGRESS && a->token > j->delay_token) {
        j->delay_token = a->token;
        j->due_us = workers_earliest_us(call->began_us, call->number);
    }
}

static void judge_token(const struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    struct model_attempt *a = &model.attempts[call->subject];
    bool was_completed = response_is_error(r, "COMPLETED"),
         is_stale = was_completed || response_is_error(r, "STALETOKEN");
    if (was_completed)
        model_completed(a->job, a->token);
    if (is_stale)
        model_check_lost(a, call->tries == 1 && ends_attempt(call));
    else
        judge_accepted(call, a, r);
    tally("queue: stale tokens", is_stale);
    if (a->over == NEVER && (is_stale || ends_attempt(call)))
        a->over = clients_order();
    if (call->kind == COMPLETE_AND_TAKE && !is_stale && !response_is_nil(response_at(r, 2)))
        states[w->client].held = model_taken(w, model.jobs[a->job].queue, response_at(r, 2));
}

static void judge_by_kind(struct worker *w, struct response r)
{
    const struct call *call = &w->call;
    struct model_queue *q = &model.queues[states[w->client].queue];
    if (call->kind >= COMPLETE)
        judge_token(w, r);
    else if (response_is_error(r, "NOTFOUND") && q->forgets)
        return;
    else if (r.head.tag == OUTCOME_REFUSAL)
        call_expect_success(call, r);
    else if (response_is_nil(r))
        judge_timeout(w);
    else if (call->kind == CONFIG)
        q->is_configured = true;
    else if (call->kind == PUT)
        judge_put(call, r);
    else if (call->kind == PUT_MANY)
        judge_put_many(call, r);
    else if (call->kind == SNAPSHOT)
        judge_snapshot(w, r);
    else if (call->kind == BATCH)
        model_check_batch(call->subject, call->asked, r);
    else if (call->kind == WAIT_JOB || call->kind == WAIT_BATCH)
        judge_wait(w, r);
    else if (call->kind == TAKE)
        judge_take(w, r);
    else if (call->kind == RETRY)
        q->backlog += response_number(r);
}

static void judge(struct worker *w, struct response r)
{
    struct client_state *own = &states[w->client];
    if (!response_is_refusal(r, REFUSAL_SESSION_EXPIRED))
        judge_by_kind(w, r);
    if (response_is_nil(r)) /* It has taken nothing, and would have if it had been woken in another's place. */
        model.queues[own->queue].claimed -= own->claim;
    else
        model.queues[own->queue].settled += own->claim;
    own->claim = 0;
    for (struct client_state *s = states; s < states + CLIENTS; s++) {
        if (world.now_us >= s->timeout_us)
            continue;
        s->floor = model.queues[s->queue].floor;
        s->known = clients_order();
    }
}

/* The claim stays open, because the call may still take effect. */
static void unanswered(struct worker *w)
{
    const struct call *call = &w->call;
    tally("queue: calls without a reply", 1);
    if (call->tries == 0) {
        model.queues[states[w->client].queue].settled += states[w->client].claim;
        for (size_t i = 0; (call->kind == PUT || call->kind == PUT_MANY) && i < call->number; i++)
            model.jobs[call->subject + i].is_rejected = true;
    } else if (call->kind == TAKE || call->kind == COMPLETE_AND_TAKE) {
        worker_drop_session(w); /* It may hold a job. */
    }
    states[w->client].claim = 0;
}

/* ---- The end ---- */

static const char *unfinished(void)
{
    static char text[64];
    for (unsigned queue = 0; queue < MODEL_QUEUES; queue++) {
        if (has_work(&model.queues[queue])) {
            snprintf(text, sizeof text, "queue %u still has unfinished jobs", queue);
            return text;
        }
    }
    return NULL;
}

static const struct worker_workload hooks = {plan, judge, unanswered, unfinished};
const struct workload work_queue = {"queue", 1, begin, WORKER_CALLBACKS, model_check_end, .workers = &hooks};
