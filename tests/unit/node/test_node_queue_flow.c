/* test_node_queue_flow.c - rates, fair and ordered groups, unique jobs and jitter behave like a model made of an array,
 * in every combination. Also tests QUEUE TAKEANY. HOLDFAST_SEED replays a run. */
#include "tests/support/job_words.h"
#include "store/queues/job_queue.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define MODEL_JOBS 500
#define MODEL_KEYS 3                  /* Unique keys, from 1. */
#define MODEL_GROUPS (MODEL_KEYS + 3) /* Group 0 stands for none. A unique key is also the name of its group. */
#define MODEL_STEPS 1500
#define MODEL_ATTEMPTS 3
#define MODEL_BACKOFF_MS 40
#define MODEL_TIMEOUT_MS 300
#define MODEL_RATE 4
#define MODEL_PERIOD_MS 150

enum feature { HAS_RATE = 1, IS_FAIR = 2, IS_ORDERED = 4, HAS_JITTER = 8, FEATURE_SETS = 16, IS_LEVEL_5 = 16 };

/* ---- The model ---- */

struct model_job {
    enum job_state state;
    int priority, group, key, payload, attempt;
    int arrival; /* A moment of the model. */
    bool holds_group;
    long long token;
    uint64_t at_ms;
};

struct model {
    struct coord *f;
    struct chance chance;
    unsigned features;
    int n, per_group, moment;
    long long session;
    struct model_job jobs[MODEL_JOBS]; /* Job i has the ID auto-(i + 1). */
    int served[MODEL_GROUPS];          /* When a group of a fair queue went to the end of the line. */
    uint64_t starts_ms[MODEL_STEPS];
    int n_starts;
};

static int draw(struct model *m, int n)
{
    return (int)chance_below(&m->chance, (uint64_t)n);
}

static bool is_pending(const struct model_job *job)
{
    return job->state == JOB_WAITING || job->state == JOB_DELAYED;
}

static struct model_job *holder_of_key(struct model *m, int key)
{
    for (struct model_job *job = m->jobs; key != 0 && job < m->jobs + m->n; job++)
        if (job->key == key && (is_pending(job) || job->state == JOB_DEAD))
            return job;
    return NULL;
}

/* A priority is 0 or 1. */
static int rank_of(const struct model_job *job)
{
    return job->priority + 2 * job->holds_group;
}

static struct model_job *first_of_group(struct model *m, int group)
{
    struct model_job *first = NULL;
    for (struct model_job *job = m->jobs; job < m->jobs + m->n; job++)
        if (job->group == group && job->state == JOB_WAITING && (first == NULL || rank_of(job) > rank_of(first)))
            first = job;
    return first;
}

/* A group without waiting jobs has left the line. */
static void move(struct model *m, struct model_job *job, enum job_state state, uint64_t delay_ms)
{
    bool has_begun = job->holds_group || job->state == JOB_ACTIVE;
    bool may_hold = state == JOB_DELAYED || (state == JOB_WAITING && (m->features & IS_LEVEL_5));
    job->holds_group = (m->features & IS_ORDERED) && job->group != 0 && may_hold && has_begun;
    job->state = state;
    job->at_ms = m->f->clock_ms + delay_ms;
    if (first_of_group(m, job->group) == NULL)
        m->served[job->group] = 0;
}

static void requeue(struct model *m, struct model_job *job, uint64_t delay_ms)
{
    bool is_superseded = job->state == JOB_ACTIVE && holder_of_key(m, job->key) != NULL;
    move(m, job, is_superseded ? JOB_CANCELED : delay_ms > 0 ? JOB_DELAYED : JOB_WAITING, delay_ms);
}

static int place_of(const struct model *m, const struct model_job *job)
{
    return job->arrival > m->served[job->group] ? job->arrival : m->served[job->group];
}

static struct model_job *model_next(struct model *m)
{
    struct model_job *best = NULL;
    int busy[MODEL_GROUPS] = {0};
    if ((m->features & HAS_RATE) && m->n_starts >= MODEL_RATE &&
        m->f->clock_ms - m->starts_ms[m->n_starts - MODEL_RATE] < MODEL_PERIOD_MS)
        return NULL;
    for (const struct model_job *job = m->jobs; job < m->jobs + m->n; job++)
        busy[job->group] += (job->state == JOB_ACTIVE || (job->holds_group && job->state == JOB_DELAYED)) *
                            (job->key != 0 ? m->per_group : 1);
    for (int group = 0; group < MODEL_GROUPS; group++) {
        struct model_job *job = group == 0 || busy[group] < m->per_group ? first_of_group(m, group) : NULL;
        if (job != NULL && (best == NULL || job->priority > best->priority ||
                            (job->priority == best->priority && place_of(m, job) < place_of(m, best))))
            best = job;
    }
    return best;
}

static int id_of(const struct model *m, const struct model_job *job)
{
    return (int)(job - m->jobs) + 1;
}

static void model_put(struct model *m)
{
    char options[32] = "";
    int delay_ms = draw(m, 4) == 0 ? 1 + draw(m, 100) : 0, group = draw(m, MODEL_GROUPS), payload = ++m->moment;
    int key = group <= MODEL_KEYS && draw(m, 3) > 0 ? group : 0, priority = draw(m, 8) == 0;
    bool replaces = key != 0 && draw(m, 2) == 0;
    struct model_job *job = holder_of_key(m, key);
    if (job != NULL && job->state == JOB_DEAD) {
        move(m, job, JOB_CANCELED, 0);
        job = NULL;
    }
    if (group != 0)
        snprintf(options, sizeof options, " %s g%d%s", key != 0 ? "UNIQUE" : "GROUP", group,
                 replaces ? " REPLACE" : "");
    const char *reply = run(m->f, "QUEUE PUT q %d PRIORITY %d DELAY %d%s", payload, priority, delay_ms, options);
    assert_int_equal(number_after(reply, "' "), job == NULL);
    if (job == NULL) {
        assert_true(m->n < MODEL_JOBS);
        job = &m->jobs[m->n++];
        *job = (struct model_job){.priority = priority, .group = group, .key = key, .arrival = m->moment};
        replaces = true;
    }
    assert_int_equal(number_after(reply, "auto-"), id_of(m, job));
    if (!replaces)
        return;
    job->payload = payload;
    job->attempt = 0;
    requeue(m, job, (uint64_t)delay_ms);
}

static void expect_taken(struct model *m, const char *reply)
{
    struct model_job *job = model_next(m);
    if (job == NULL) {
        assert_string_equal(reply, "nil");
        return;
    }
    assert_int_equal(number_after(reply, "id: 'auto-"), id_of(m, job));
    assert_int_equal(number_after(reply, "payload: '"), job->payload);
    assert_int_equal(number_after(reply, "attempt: "), ++job->attempt);
    job->token = number_after(reply, "token: ");
    m->starts_ms[m->n_starts++] = m->f->clock_ms;
    m->served[job->group] = (m->features & IS_FAIR) ? ++m->moment : 0;
    move(m, job, JOB_ACTIVE, MODEL_TIMEOUT_MS);
}

static void model_take(struct model *m)
{
    expect_taken(m, run(m->f, draw(m, 2) == 0 ? "QUEUE TAKE q %lld" : "QUEUE TAKEANY %lld QUEUES none q", m->session));
}

/* The model learns the jitter from the queue. */
static void fail_with_backoff(struct model *m, struct model_job *job)
{
    if (job->attempt >= MODEL_ATTEMPTS) {
        move(m, job, holder_of_key(m, job->key) != NULL ? JOB_CANCELED : JOB_DEAD, 0);
        return;
    }
    requeue(m, job, MODEL_BACKOFF_MS);
    if (job->state != JOB_DELAYED)
        return;
    long long ms = number_after(run(m->f, "QUEUE GET q auto-%d", id_of(m, job)), "due-in: ");
    assert_in_range(ms, MODEL_BACKOFF_MS / ((m->features & HAS_JITTER) ? 2 : 1), MODEL_BACKOFF_MS);
    job->at_ms = m->f->clock_ms + (uint64_t)ms;
}

/* A job in that state, or any job if there is none. */
static struct model_job *some_job(struct model *m, enum job_state state)
{
    int i = draw(m, m->n);
    for (int tries = m->n; tries > 0 && m->jobs[i].state != state; tries--)
        i = (i + 1) % m->n;
    return &m->jobs[i];
}

static void model_end_attempt(struct model *m)
{
    struct model_job *job = some_job(m, JOB_ACTIVE);
    int how = draw(m, 5), delay_ms = draw(m, 2) * 25;
    if (job->state != JOB_ACTIVE)
        return;
    if (how < 2) {
        assert_begins(run(m->f, "QUEUE FAIL q auto-%d %lld why", id_of(m, job), job->token), "+");
        fail_with_backoff(m, job);
    } else if (how == 2) {
        assert_string_equal(run(m->f, "QUEUE RELEASE q auto-%d %lld DELAY %d", id_of(m, job), job->token, delay_ms),
                            "OK");
        job->attempt--;
        requeue(m, job, (uint64_t)delay_ms);
    } else {
        move(m, job, JOB_DONE, 0);
        expect_taken(m, run(m->f, "QUEUE COMPLETE q auto-%d %lld NEXT", id_of(m, job), job->token));
    }
}

static void model_cancel(struct model *m)
{
    struct model_job *job = draw(m, 2) == 0 ? first_of_group(m, draw(m, MODEL_GROUPS)) : some_job(m, JOB_DELAYED);
    if (job == NULL || job_state_is_finished(job->state))
        return;
    assert_string_equal(run(m->f, "QUEUE CANCEL q auto-%d", id_of(m, job)), "1");
    move(m, job, JOB_CANCELED, 0);
}

static void model_retry(struct model *m)
{
    static const enum job_state states[] = {JOB_DELAYED, JOB_DEAD, JOB_CANCELED};
    enum job_state state = states[draw(m, 3)];
    struct model_job *job = some_job(m, state);
    if (job->state != state)
        return;
    const char *reply = run(m->f, "QUEUE RETRY q auto-%d", id_of(m, job));
    if (state == JOB_CANCELED && holder_of_key(m, job->key) != NULL) {
        assert_begins(reply, "!330 REFUSED cannot retry job");
        return;
    }
    assert_string_equal(reply, "1");
    job->attempt = state == JOB_DELAYED ? job->attempt : 0;
    requeue(m, job, 0);
}

/* Stops at the first timeout, so that the order of two timeouts never matters. */
static void model_pass_time(struct model *m)
{
    uint64_t ms = (uint64_t)draw(m, 70);
    for (const struct model_job *job = m->jobs; job < m->jobs + m->n; job++)
        if (job->state == JOB_ACTIVE && job->at_ms - m->f->clock_ms < ms)
            ms = job->at_ms - m->f->clock_ms;
    coord_pass(m->f, ms);
    for (struct model_job *job = m->jobs; job < m->jobs + m->n; job++) {
        if (job->state == JOB_DELAYED && job->at_ms <= m->f->clock_ms)
            move(m, job, JOB_WAITING, 0);
        if (job->state == JOB_ACTIVE && job->at_ms <= m->f->clock_ms)
            fail_with_backoff(m, job);
    }
}

static void model_rare_event(struct model *m)
{
    int what = draw(m, 8);
    if (what < 3)
        model_cancel(m);
    else if (what < 6)
        model_retry(m);
    else if (what == 6)
        assert_string_equal(run(m->f, "QUEUE CONFIG q PERGROUP %d", m->per_group = 1 + draw(m, 2)), "OK");
    else
        assert_invariants(m->f);
}

static void model_check_counts(struct model *m)
{
    char label[32];
    int n[JOB_STATES] = {0};
    for (int i = 0; i < m->n; i++)
        n[m->jobs[i].state]++;
    run(m->f, "QUEUE INFO q");
    for (enum job_state state = JOB_WAITING; state < JOB_STATES; state++) {
        snprintf(label, sizeof label, " %s: ", job_state_name(state));
        assert_int_equal(number_after(m->f->text, label), n[state]);
    }
}

static void run_model(struct coord *f, unsigned features, uint64_t seed)
{
    static void (*const steps[])(struct model *m) = {model_put,       model_put,         model_take,
                                                     model_take,      model_end_attempt, model_end_attempt,
                                                     model_pass_time, model_rare_event};
    static struct model m;
    m = (struct model){.f = f, .chance = {seed}, .features = features, .per_group = 1, .session = open_session(f)};
    run(f, "QUEUE CONFIG q ATTEMPTS %d BACKOFF %d MAXBACKOFF 0 TIMEOUT %d RATE %d PER %d FAIR %d ORDERED %d JITTER %d",
        MODEL_ATTEMPTS, MODEL_BACKOFF_MS, MODEL_TIMEOUT_MS, (features & HAS_RATE) ? MODEL_RATE : 0, MODEL_PERIOD_MS,
        (features & IS_FAIR) != 0, (features & IS_ORDERED) != 0, (features & HAS_JITTER) ? 50 : 0);
    assert_string_equal(f->text, "OK");
    while (m.n < 20)
        model_put(&m);
    for (int i = 0; i < MODEL_STEPS; i++) {
        steps[draw(&m, countof(steps))](&m);
        model_check_counts(&m);
        if (i == MODEL_STEPS / 2)
            coord_reopen(f);
    }
    assert_true(m.n_starts > 50);
    run(f, "SESSION CLOSE %lld", m.session);
    assert_string_equal(run(f, "QUEUE DELETE q FORCE"), "1");
}

TEST(every_combination_behaves_like_the_model)
{
    uint64_t seed = fixture_seed();
    for (unsigned features = 0; features < FEATURE_SETS; features++)
        run_model(*state, features, seed + features);
    coord_raise_level(*state, LEVEL_FIFTH);
    for (unsigned features = 0; features < FEATURE_SETS; features++)
        if (features & IS_ORDERED)
            run_model(*state, features | IS_LEVEL_5, seed + features);
}

/* ---- Rates ---- */

TEST(a_rate_holds_in_every_window_and_wakes_a_worker)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q RATE 2 PER 1000");
    run(f, "QUEUE PUTMANY q JOBS raw a raw b raw c raw d");
    take_token(f, session);
    coord_pass(f, 900);
    take_token(f, session);
    long long waiter = block(run(f, "QUEUE TAKE q %lld WAIT 5000", session));
    coord_pass(f, 99);
    assert_string_equal(f->events, "");
    coord_pass(f, 1);
    assert_begins(wake(f, waiter), "{id: 'auto-3'");
    coord_pass(f, 899); /* A fixed window would admit one more job. */
    waiter = block(run(f, "QUEUE TAKE q %lld WAIT 5000", session));
    run(f, "QUEUE CONFIG q RATE 0");
    assert_begins(wake(f, waiter), "{id: 'auto-4'");
}

TEST(a_lower_rate_counts_the_earlier_attempts_and_keeps_the_period)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q RATE 3");
    assert_contains(run(f, "QUEUE INFO q"), "rate: 3, rate-period: 1000,");
    run(f, "QUEUE CONFIG q RATE 3 PER 60000");
    run(f, "QUEUE PUTMANY q JOBS raw a raw b raw c raw d");
    for (int i = 0; i < 3; i++, coord_pass(f, 10))
        take_token(f, session);
    run(f, "QUEUE CONFIG q RATE 1");
    coord_pass(f, 60000 - 11);
    assert_string_equal(run(f, "QUEUE TAKE q %lld", session), "nil");
    coord_pass(f, 1);
    assert_begins(run(f, "QUEUE TAKE q %lld", session), "{id: 'auto-4'");
}

TEST(an_imported_rate_has_the_default_period)
{
    struct coord *f = *state;
    assert_string_equal(run(f, "IMPORTJOBS KEEP queue 0 2 name q rate 5"), "1");
    assert_contains(run(f, "QUEUE INFO q"), "rate: 5, rate-period: 1000,");
}

/* ---- Groups ---- */

/* Takes and completes all jobs. Returns their payloads, which have one letter each. */
static const char *drain(struct coord *f)
{
    static char order[32];
    size_t n = 0;
    long long session = open_session(f);
    while (strcmp(run(f, "QUEUE TAKE q %lld", session), "nil") != 0) {
        order[n++] = strstr(f->text, "payload: '")[10];
        run(f, "QUEUE COMPLETE q auto-%lld %lld", number_after(f->text, "auto-"), number_after(f->text, "token: "));
    }
    order[n] = '\0';
    return order;
}

static void put_uneven_groups(struct coord *f)
{
    run(f, "QUEUE PUTMANY q GROUP a JOBS raw a raw a raw a raw a");
    run(f, "QUEUE PUTMANY q JOBS raw n raw n");
    run(f, "QUEUE PUTMANY q GROUP b JOBS raw b raw b raw b");
    run(f, "QUEUE PUTMANY q GROUP u PRIORITY 1 JOBS raw u raw u");
}

TEST(a_fair_queue_rotates_within_a_priority)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q FAIR 1");
    put_uneven_groups(f);
    assert_string_equal(drain(f), "uuanbanbaba");
    run(f, "QUEUE CONFIG q FAIR 0");
    put_uneven_groups(f);
    assert_string_equal(drain(f), "uuaaaannbbb");
}

TEST(a_fair_queue_does_not_hand_out_a_canceled_job)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q FAIR 1");
    run(f, "QUEUE PUTMANY q JOBS raw a raw b raw c");
    take_token(f, open_session(f));
    run(f, "QUEUE CANCEL q auto-2");
    assert_string_equal(drain(f), "c");
}

TEST(an_ordered_group_waits_for_a_retry_but_not_for_a_dead_job)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q ORDERED 1 ATTEMPTS 3 BACKOFF 100 MAXBACKOFF 100");
    run(f, "QUEUE PUTMANY q GROUP g JOBS raw a raw b");
    assert_string_equal(run(f, "QUEUE FAIL q auto-1 %lld why", take_token(f, session)), "+delayed");
    long long waiter = block(run(f, "QUEUE TAKE q %lld WAIT 5000", session));
    coord_pass(f, 100);
    assert_begins(wake(f, waiter), "{id: 'auto-1'");
    run(f, "SESSION CLOSE %lld", session);
    assert_string_equal(run(f, "QUEUE FAIL q auto-1 %lld why", take_token(f, open_session(f))), "+dead");
    assert_string_equal(drain(f), "b");
}

/* ---- Unique jobs and jitter ---- */

TEST(one_job_is_debounced_behind_an_active_one)
{
    struct coord *f = *state;
    long long session = open_session(f);
    assert_string_equal(run(f, "QUEUE PUT q a UNIQUE k"), "['auto-1' 1]");
    long long token = take_token(f, session);
    assert_string_equal(run(f, "QUEUE PUT q b UNIQUE k REPLACE DELAY 100"), "['auto-2' 1]");
    coord_pass(f, 99);
    assert_string_equal(run(f, "QUEUE PUT q c UNIQUE k REPLACE DELAY 100"), "['auto-2' 0]");
    assert_string_equal(run(f, "QUEUE PUT q d UNIQUE k"), "['auto-2' 0]");
    assert_contains(run(f, "QUEUE GET q auto-2"), "due-in: 100,");
    coord_pass(f, 100);
    assert_string_equal(drain(f), "");
    assert_string_equal(run(f, "QUEUE FAIL q auto-1 %lld why", token), "+canceled");
    assert_string_equal(drain(f), "c");
}

TEST(jitter_spreads_the_backoff_but_not_an_explicit_delay)
{
    struct coord *f = *state;
    long long session = open_session(f);
    int tenths[10] = {0};
    run(f, "QUEUE CONFIG q BACKOFF 10000 JITTER 50");
    for (int i = 1; i <= 200; i++) {
        run(f, "QUEUE PUT q x");
        run(f, "QUEUE FAIL q auto-%d %lld why", i, take_token(f, session));
        long long ms = number_after(run(f, "QUEUE GET q auto-%d", i), "due-in: ");
        assert_in_range(ms, 5000, 10000);
        tenths[(ms - 5000) * 10 / 5001]++;
    }
    for (int i = 0; i < 10; i++)
        assert_in_range(tenths[i], 5, 40);
    run(f, "QUEUE PUT q x ID own");
    run(f, "QUEUE FAIL q own %lld why DELAY 7000", take_token(f, session));
    assert_contains(run(f, "QUEUE GET q own"), "due-in: 7000,");
}

/* ---- Several queues ---- */

TEST(takeany_prefers_the_first_queue_that_has_a_job)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUT c x");
    run(f, "QUEUE PUT b x");
    run(f, "QUEUE PUT a x");
    run(f, "QUEUE PAUSE a");
    assert_contains(run(f, "QUEUE TAKEANY %lld QUEUES none a b c", session), "queue: 'b'");
    assert_contains(run(f, "QUEUE TAKEANY %lld QUEUES none a b c", session), "queue: 'c'");
    long long waiter = block(run(f, "QUEUE TAKEANY %lld WAIT 100 QUEUES b a a", session));
    run(f, "QUEUE RESUME a");
    assert_contains(wake(f, waiter), "queue: 'a'");
    waiter = block(run(f, "QUEUE TAKEANY %lld WAIT 100 QUEUES a b", session));
    coord_pass(f, 100);
    assert_events(f, "wait-over %lld;", waiter);
}

TEST(a_waiter_that_takes_from_another_queue_passes_its_wakeup_on)
{
    struct coord *f = *state;
    long long session = open_session(f);
    long long both = block(run(f, "QUEUE TAKEANY %lld WAIT 5000 QUEUES a b", session));
    long long only_b = block(run(f, "QUEUE TAKE b %lld WAIT 5000", session));
    run(f, "QUEUE PUT b x");
    run(f, "QUEUE PUT a x");
    assert_contains(wake(f, both), "queue: 'a'");
    assert_begins(wake(f, only_b), "{id: 'auto-1'");
}

TEST(takeany_reports_empty_only_when_all_queues_are)
{
    struct coord *f = *state;
    long long session = open_session(f);
    assert_string_equal(run(f, "QUEUE TAKEANY %lld WAIT 100 UNTILEMPTY QUEUES a b", session), "+EMPTY");
    run(f, "QUEUE PUT a x DELAY 9000");
    run(f, "QUEUE PUT b x DELAY 9000");
    long long waiter = block(run(f, "QUEUE TAKEANY %lld WAIT 100 UNTILEMPTY QUEUES a b", session));
    run(f, "QUEUE CANCEL a auto-1");
    assert_string_equal(wake(f, waiter), "nil");
    waiter = block(run(f, "QUEUE TAKEANY %lld WAIT 100 UNTILEMPTY QUEUES a b", session));
    assert_string_equal(f->events, "");
    run(f, "QUEUE CANCEL b auto-1");
    assert_string_equal(wake(f, waiter), "+EMPTY");
}

/* ---- Bad input ---- */

static void expect_rejections(struct coord *f, const char *const (*cases)[2], size_t n)
{
    run(f, "QUEUE PUT q x");
    uint64_t before = rows_state_hash(f->store->rows);
    for (size_t i = 0; i < n; i++)
        assert_contains(run(f, "%s", cases[i][0]), cases[i][1]);
    assert_true(rows_state_hash(f->store->rows) == before);
}

TEST(bad_input_is_named_and_changes_nothing)
{
    static const char *const cases[][2] = {
        {"QUEUE PUT q x REPLACE", "REPLACE needs UNIQUE"},
        {"QUEUE PUT q x UNIQUE k ID a", "UNIQUE cannot be combined with ID or BATCH"},
        {"QUEUE PUT q x UNIQUE k BATCH b", "UNIQUE cannot be combined with ID or BATCH"},
        {"QUEUE PUTMANY q UNIQUE k JOBS raw x", "unknown option 'UNIQUE'"},
        {"QUEUE CONFIG q ATTEMPTS 9 PER 5", "PER needs RATE"},
        {"QUEUE CONFIG q RATE 1000001", "from 0 to 1000000"},
        {"QUEUE CONFIG q RATE 1 PER 0", "the period in ms must be an integer from 1"},
        {"QUEUE CONFIG q JITTER 101", "from 0 to 100"},
        {"QUEUE CONFIG q FAIR 2", "from 0 to 1"},
        {"QUEUE TAKEANY 1 WAIT 5", "QUEUES is missing"},
        {"QUEUE TAKEANY 1 UNTILEMPTY QUEUES", "1 to 64 names"},
        {"QUEUE TAKEANY 999 QUEUES q", "!10"},
        {"QUEUE RETRYMANY q CURSOR 1-2", "!8"},
        {"QUEUE RETRYMANY q CURSOR 1-2-3-4", "!8"},
        {"QUEUE ERRORS q CURSOR 1--", "!8"},
    };
    expect_rejections(*state, cases, countof(cases));
}

TEST_WITH(level_3_rejects_the_new_options, job_words_setup, coord_teardown)
{
    static const char *const cases[][2] = {
        {"QUEUE PUT q x UNIQUE k", "unknown option 'UNIQUE'"},
        {"QUEUE PUT q x REPLACE", "unknown option 'REPLACE'"},
        {"QUEUE CONFIG q RATE 1", "unknown option 'RATE'"},
        {"QUEUE CONFIG q PER 1", "unknown option 'PER'"},
        {"QUEUE CONFIG q FAIR 1", "unknown option 'FAIR'"},
        {"QUEUE CONFIG q ORDERED 1", "unknown option 'ORDERED'"},
        {"QUEUE CONFIG q JITTER 1", "unknown option 'JITTER'"},
        {"QUEUE FAIL q auto-1 1 why TRACE t", "unknown option 'TRACE'"},
        {"QUEUE GET q auto-1 HISTORY", "unknown option 'HISTORY'"},
        {"IMPORTJOBS KEEP queue 0 2 name r rate 5", "no field 'rate'"},
        {"IMPORTJOBS KEEP job_attempt 0 2 queue r id a", "unknown record 'job_attempt'"},
    };
    expect_rejections(*state, cases, countof(cases));
    assert_null(strstr(run(*state, "QUEUE INFO q"), "rate"));
}

int main(void)
{
    return unit_run(job_words_setup_level_4, coord_teardown);
}
