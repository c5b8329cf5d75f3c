/* queue_model.c - see queue_model.h. Results and progress texts are the token of their attempt. A completion also
 * increments the key "done:QUEUE" and the job's field of the hash "effects:QUEUE". */
#include "tests/sim/workloads/queue_model.h"
#include "store/base/minmax.h"

#define PAYLOAD_BYTES_MAX 1300
#define RECENT_ATTEMPTS 300 /* Older ones are hardly ever certain. */

struct queue_model model;

void model_begin(void)
{
    model.n_jobs = model.n_attempts = 0;
    for (unsigned i = 0; i < MODEL_QUEUES; i++) {
        uint64_t sort = world.seed / 3 + i;
        model.queues[i] = (struct model_queue){
            .per_group = 1 + sort % 2, .concurrency = sort % 3 == 0 ? 2 : 100, .forgets = sort % 5 == 0};
    }
}

const char *model_job_id(size_t job)
{
    static char id[32];
    const struct model_job *j = &model.jobs[job];
    if (j->batch_size > 0)
        snprintf(id, sizeof id, "auto-%llu", (unsigned long long)j->auto_id);
    else
        snprintf(id, sizeof id, "j%zu", job);
    return j->batch_size > 0 && j->auto_id == 0 ? NULL : id;
}

const char *model_payload(size_t job)
{
    static char text[PAYLOAD_BYTES_MAX + 32];
    size_t len = (size_t)snprintf(text, sizeof text, "%zu.", job);
    size_t padding = job * 7919 % (job % 17 == 0 && model.jobs[job].batch_size == 0 ? PAYLOAD_BYTES_MAX : 100);
    memset(text + len, 'a' + (int)(job % 26), padding);
    text[len + padding] = '\0';
    return text;
}

/* ---- Attempts ---- */

static bool is_certain(const struct model_attempt *a, unsigned own_ends)
{
    return a->ends_asked == own_ends && !model.jobs[a->job].cancel_asked && world.now_us < a->deadline_us &&
           workers_lease_holds(a->lease);
}

void model_check_lost(const struct model_attempt *a, unsigned own_ends)
{
    if (is_certain(a, own_ends))
        fail("queue: token %llu has lost job %zu before its timeout and its session's TTL",
             (unsigned long long)a->token, a->job);
}

bool model_was_over(const struct model_attempt *a, uint64_t moment)
{
    const struct model_job *j = &model.jobs[a->job];
    return a->over < moment || (j->latest_token > a->token && j->superseded < moment) ||
           (j->finished < moment && !j->retry_asked);
}

static const struct model_attempt *recent_attempts(void)
{
    return model.attempts + (model.n_attempts > RECENT_ATTEMPTS ? model.n_attempts - RECENT_ATTEMPTS : 0);
}

static void note_token(size_t job, uint64_t token)
{
    struct model_job *j = &model.jobs[job];
    if (token > j->latest_token) {
        j->latest_token = token;
        j->superseded = clients_order();
    }
    if (j->done_token != 0 && j->latest_token > j->done_token)
        fail("queue: job %zu was completed with token %llu, but also taken with the later token %llu", job,
             (unsigned long long)j->done_token, (unsigned long long)j->latest_token);
}

static void note_finished(size_t job)
{
    if (model.jobs[job].finished == NEVER)
        model.jobs[job].finished = clients_order();
}

void model_completed(size_t job, uint64_t token)
{
    struct model_job *j = &model.jobs[job];
    if (j->done_token != 0 && j->done_token != token)
        fail("queue: job %zu was completed twice, with tokens %llu and %llu", job, (unsigned long long)j->done_token,
             (unsigned long long)token);
    j->done_token = token;
    note_token(job, token);
    note_finished(job);
}

/* The job that a reply describes. */
static size_t identify(unsigned queue, struct response r)
{
    size_t job = response_field_number(r, "payload");
    struct model_job *j = &model.jobs[job < model.n_jobs ? job : 0];
    if (job >= model.n_jobs || j->queue != queue || j->is_rejected ||
        !response_is_text(response_field(r, "payload"), model_payload(job)))
        fail("queue: nobody has put job %zu into queue %u", job, queue);
    if (j->batch_size > 0 && j->auto_id == 0)
        j->auto_id = response_field_number(r, "id");
    if (!response_is_text(response_field(r, "id"), model_job_id(job)) || response_field_number(r, "group") != j->group)
        fail("queue: job %zu has another ID or group than it was given", job);
    if (response_field_number(r, "attempt") > MODEL_ATTEMPTS_ALLOWED)
        fail("queue: job %zu has had too many attempts", job);
    j->is_added = true;
    return job;
}

static void check_limits(unsigned queue, const unsigned active[MODEL_GROUPS])
{
    const struct model_queue *q = &model.queues[queue];
    unsigned all = active[0];
    for (unsigned g = 1; g < MODEL_GROUPS; all += active[g++])
        if (active[g] > q->per_group)
            fail("queue: group %u of queue %u has %u active jobs (limit: %u)", g, queue, active[g], q->per_group);
    if (all > q->concurrency)
        fail("queue: queue %u has %u active jobs (limit: %u)", queue, all, q->concurrency);
}

static void check_holders(unsigned queue)
{
    unsigned active[MODEL_GROUPS] = {0};
    for (const struct model_attempt *a = recent_attempts(); a < model.attempts + model.n_attempts; a++) {
        const struct model_job *j = &model.jobs[a->job];
        if (j->queue != queue || !is_certain(a, 0))
            continue;
        if (j->latest_token > a->token || (j->finished != NEVER && !j->retry_asked))
            model_check_lost(a, 0);
        active[j->group]++;
    }
    check_limits(queue, active);
}

static void check_due(size_t job, uint64_t token)
{
    const struct model_job *j = &model.jobs[job];
    if (token > j->delay_token && world.now_us < j->due_us && !j->retry_asked)
        fail("queue: job %zu was taken %llu us before the end of its delay", job,
             (unsigned long long)(j->due_us - world.now_us));
}

struct model_attempt *model_taken(const struct worker *w, unsigned queue, struct response taken)
{
    size_t job = identify(queue, taken);
    const struct model_job *j = &model.jobs[job];
    uint64_t token = response_field_number(taken, "token");
    if (j->finished < w->call.asked && !j->retry_asked)
        fail("queue: job %zu was taken after it had finished", job);
    for (const struct model_attempt *a = recent_attempts(); a < model.attempts + model.n_attempts; a++)
        if (a->token == token)
            fail("queue: token %llu was given out twice", (unsigned long long)token);
    check_due(job, token);
    note_token(job, token);
    assert(model.n_attempts < MODEL_ATTEMPTS_MAX);
    struct model_attempt *a = &model.attempts[model.n_attempts++];
    *a = (struct model_attempt){.job = job,
                                .lease = w->lease,
                                .token = token,
                                .number = response_field_number(taken, "attempt"),
                                .deadline_us =
                                    j->timeout_ms == 0 ? NEVER : workers_earliest_us(w->call.began_us, j->timeout_ms),
                                .over = NEVER};
    check_holders(queue);
    return a;
}

/* ---- Reads ---- */

size_t model_check_job(unsigned queue, uint64_t asked, struct response r)
{
    size_t job = identify(queue, r);
    const struct model_job *j = &model.jobs[job];
    struct response state = response_field(r, "state");
    uint64_t token = response_field_number(r, "token"), progress = response_field_number(r, "progress");
    bool is_done = response_is_text(state, "done"), is_dead = response_is_text(state, "dead");
    bool is_canceled = response_is_text(state, "canceled");
    if ((progress != 0 && progress != token) || response_field_number(r, "result") != (is_done ? token : 0))
        fail("queue: job %zu has the progress or result of another attempt than its latest", job);
    if (is_canceled && !j->cancel_asked)
        fail("queue: job %zu is canceled, but nobody has canceled it", job);
    if (is_dead && !j->death_asked && response_field_number(r, "attempt") != MODEL_ATTEMPTS_ALLOWED)
        fail("queue: job %zu is dead, but has attempts left", job);
    if (is_done)
        model_completed(job, token);
    else if (is_dead || is_canceled)
        note_finished(job);
    else if (j->finished < asked && !j->retry_asked)
        fail("queue: job %zu had finished, and is unfinished again", job);
    note_token(job, token);
    return job;
}

void model_check_batch(size_t batch, uint64_t asked, struct response counts)
{
    const struct model_job *first = &model.jobs[batch];
    uint64_t pending = response_field_number(counts, "pending"), done = response_field_number(counts, "done");
    uint64_t ended = done + response_field_number(counts, "dead") + response_field_number(counts, "canceled");
    uint64_t known_done = 0, known_ended = 0;
    for (const struct model_job *j = first; j < first + first->batch_size; j++) {
        known_done += j->finished < asked && j->done_token != 0;
        known_ended += j->finished < asked;
    }
    if (response_field_number(counts, "total") != first->batch_size || pending + ended != first->batch_size ||
        ended > first->batch_size || done < known_done || ended < known_ended)
        fail("queue: batch %zu of %zu jobs has %llu pending, %llu finished and %llu done; clients saw %llu finish",
             batch, first->batch_size, (unsigned long long)pending, (unsigned long long)ended, (unsigned long long)done,
             (unsigned long long)known_ended);
    for (size_t i = 0; pending == 0 && i < first->batch_size; i++)
        note_finished(batch + i);
    check_holders(first->queue);
}

/* Checks a complete listing of QUEUE JOBS, and counts its jobs by group. */
static void count_listed(unsigned queue, uint64_t asked, struct response listing, uint64_t expected,
                         unsigned ret[MODEL_GROUPS])
{
    struct response jobs = response_at(listing, 1);
    if (response_count(jobs) != expected)
        fail("queue: queue %u lists %zu jobs in a state, but counts %llu", queue, response_count(jobs),
             (unsigned long long)expected);
    for (size_t i = 0; i < expected; i++)
        ret[model.jobs[model_check_job(queue, asked, response_at(jobs, i))].group]++;
}

static void check_counter(unsigned queue, uint64_t counter, uint64_t completions)
{
    if (counter != completions)
        fail("queue: queue %u has had %llu completions, but their transactions have counted %llu", queue,
             (unsigned long long)completions, (unsigned long long)counter);
}

uint64_t model_check_snapshot(unsigned queue, uint64_t asked, struct response snapshot)
{
    struct model_queue *q = &model.queues[queue];
    struct response info = response_at(snapshot, 0);
    unsigned active[MODEL_GROUPS] = {0}, waiting[MODEL_GROUPS] = {0};
    uint64_t n_active = response_field_number(info, "active"), n_waiting = response_field_number(info, "waiting");
    check_counter(queue, response_number(response_at(snapshot, 1)), response_field_number(info, "total-done"));
    count_listed(queue, asked, response_at(snapshot, 2), n_active, active);
    count_listed(queue, asked, response_at(snapshot, 3), n_waiting, waiting);
    check_limits(queue, active);
    check_holders(queue);
    q->backlog = queue_info_unfinished(info);
    q->is_paused = response_field_number(info, "paused") != 0;
    uint64_t available = waiting[0];
    for (unsigned g = 1; g < MODEL_GROUPS; g++)
        available += MIN(waiting[g], q->per_group - active[g]);
    return q->is_paused ? 0 : MIN(available, q->concurrency - n_active);
}

/* ---- The end ---- */

/* Returns the number of jobs in this finished state. */
static size_t find_finished(int node, unsigned queue, const char *state, unsigned check)
{
    uint64_t now = clients_order();
    struct response jobs = response_at(response_of_state(node, "QUEUE JOBS q%u STATE %s COUNT 1000", queue, state), 1);
    for (size_t i = 0; i < response_count(jobs); i++) {
        size_t job = model_check_job(queue, now, response_at(jobs, i));
        if (model.jobs[job].found == check || (model.jobs[job].done_token != 0) != (strcmp(state, "done") == 0))
            fail("queue: n%d has job %zu twice, or as %s after its completion", node + 1, job, state);
        model.jobs[job].found = check;
    }
    return response_count(jobs);
}

static void check_queue_at_end(int node, unsigned queue, unsigned check)
{
    size_t done = find_finished(node, queue, "done", check);
    size_t kept = done + find_finished(node, queue, "dead", check) + find_finished(node, queue, "canceled", check);
    uint64_t counter = response_number(response_of_state(node, "GET done:%u", queue));
    struct response info = response_of_state(node, "QUEUE INFO q%u", queue);
    check_counter(queue, counter, response_field_number(info, "total-done"));
    if (!model.queues[queue].forgets && (counter != done || response_field_number(info, "total-put") != kept))
        fail("queue: on n%d, queue %u has had %llu jobs and %llu completions, but keeps %zu and %zu", node + 1, queue,
             (unsigned long long)response_field_number(info, "total-put"), (unsigned long long)counter, kept, done);
}

static void check_job_at_end(int node, size_t job, unsigned check)
{
    const struct model_job *j = &model.jobs[job];
    uint64_t effects = response_number(response_of_state(node, "HGET effects:%u %zu", j->queue, job));
    bool is_removed = j->found != check && model.queues[j->queue].forgets && (effects == 1 || j->cancel_asked);
    if (j->is_added && j->found != check && !is_removed)
        fail("queue: n%d has lost job %zu of queue %u", node + 1, job, j->queue);
    if (effects != (j->done_token != 0) && !(is_removed && effects == 1))
        fail("queue: on n%d, the effect of job %zu has happened %llu times", node + 1, job,
             (unsigned long long)effects);
    if (j->is_added && j->batch_size > 0 && j->batch == job)
        model_check_batch(job, clients_order(), response_of_state(node, "QUEUE BATCH q%u b%zu", j->queue, job));
}

void model_check_end(int node)
{
    unsigned check = (unsigned)node + 1;
    for (unsigned queue = 0; queue < MODEL_QUEUES; queue++)
        if (model.queues[queue].is_configured)
            check_queue_at_end(node, queue, check);
    for (size_t job = 0; job < model.n_jobs; job++)
        check_job_at_end(node, job, check);
}
