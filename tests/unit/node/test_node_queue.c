/* test_node_queue.c - job queues behave like a model made of an array, fence their workers, wake those that wait, commit
 * effects only with a completion, and leave no row behind. HOLDFAST_SEED replays a run. */
#include "tests/support/job_words.h"
#include "store/records/job_holds.h"
#include "store/queues/job_queue.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define MODEL_JOBS 700
#define MODEL_GROUPS 6 /* Group 0 stands for none. */
#define MODEL_ATTEMPTS 2
#define MODEL_STEPS 6000
#define MODEL_TIMEOUT_MS 400
#define MODEL_BACKOFF_MS 30

/* ---- The model ---- */

struct model_job {
    enum job_state state;
    int priority, group, attempt, worker;
    long long token;
    uint64_t at_ms; /* The end of a delay or of an attempt. */
};

struct model {
    struct coord *f;
    struct chance chance;
    struct model_job jobs[MODEL_JOBS];
    int n, per_group;
    long long sessions[2];
};

static int draw(struct model *m, int n)
{
    return (int)chance_below(&m->chance, (uint64_t)n);
}

static int model_next(const struct model *m)
{
    int active[MODEL_GROUPS] = {0}, best = -1;
    for (int i = 0; i < m->n; i++)
        active[m->jobs[i].group] += m->jobs[i].state == JOB_ACTIVE;
    for (int i = 0; i < m->n; i++) {
        const struct model_job *job = &m->jobs[i];
        bool can_run = job->state == JOB_WAITING && (job->group == 0 || active[job->group] < m->per_group);
        if (can_run && (best < 0 || job->priority > m->jobs[best].priority))
            best = i;
    }
    return best;
}

static void model_put(struct model *m)
{
    char group[32] = "";
    int delay_ms = draw(m, 4) == 0 ? 1 + draw(m, 200) : 0, id = m->n == MODEL_JOBS ? draw(m, m->n) : draw(m, 8);
    id = id < m->n && (m->n == MODEL_JOBS || draw(m, 8) == 0) ? id : m->n;
    struct model_job job = {.state = delay_ms > 0 ? JOB_DELAYED : JOB_WAITING,
                            .priority = draw(m, 3) - 1,
                            .group = draw(m, MODEL_GROUPS),
                            .at_ms = m->f->clock_ms + (uint64_t)delay_ms};
    if (job.group != 0)
        snprintf(group, sizeof group, " GROUP g%d", job.group);
    run(m->f, "QUEUE PUT q %d ID j%d BATCH all PRIORITY %d DELAY %d%s", id, id, job.priority, delay_ms, group);
    assert_int_equal(number_after(m->f->text, "' "), id == m->n);
    if (id == m->n)
        m->jobs[m->n++] = job;
}

static void model_take(struct model *m)
{
    int next = model_next(m), worker = draw(m, 2);
    const char *reply = run(m->f, "QUEUE TAKE q %lld", m->sessions[worker]);
    if (next < 0) {
        assert_string_equal(reply, "nil");
        return;
    }
    struct model_job *job = &m->jobs[next];
    assert_int_equal(number_after(reply, "id: 'j"), next);
    assert_int_equal(number_after(reply, "payload: '"), next);
    assert_int_equal(number_after(reply, "attempt: "), ++job->attempt);
    assert_true(number_after(reply, "token: ") > job->token);
    job->token = number_after(reply, "token: ");
    job->state = JOB_ACTIVE;
    job->worker = worker;
    job->at_ms = m->f->clock_ms + MODEL_TIMEOUT_MS;
}

static void model_fail(struct model *m, struct model_job *job, uint64_t delay_ms)
{
    job->state = job->attempt >= MODEL_ATTEMPTS ? JOB_DEAD : delay_ms > 0 ? JOB_DELAYED : JOB_WAITING;
    job->at_ms = m->f->clock_ms + delay_ms;
}

/* Mostly an active job. Any other job shows that its last token is stale. */
static void model_end_attempt(struct model *m)
{
    int id = draw(m, m->n), how = draw(m, 4);
    for (int tries = draw(m, 8) == 0 ? 0 : m->n; tries > 0 && m->jobs[id].state != JOB_ACTIVE; tries--)
        id = (id + 1) % m->n;
    struct model_job *job = &m->jobs[id];
    static const char *const verbs[] = {"FAIL", "RELEASE", "COMPLETE", "COMPLETE"};
    long long token = job->token > 0 ? job->token : 1;
    const char *reply = run(m->f, "QUEUE %s q j%d %lld%s", verbs[how], id, token, how == 0 ? " why" : "");
    if (job->state != JOB_ACTIVE) {
        assert_begins(reply, job->state == JOB_DONE ? "!330 COMPLETED" : "!330 STALETOKEN");
    } else if (how == 0) {
        model_fail(m, job, MODEL_BACKOFF_MS);
        assert_string_equal(reply + 1, job_state_name(job->state));
    } else {
        assert_string_equal(reply, "OK");
        job->attempt -= how == 1;
        job->state = how == 1 ? JOB_WAITING : JOB_DONE;
    }
}

static void model_cancel_or_retry(struct model *m)
{
    int id = draw(m, m->n);
    struct model_job *job = &m->jobs[id];
    if (draw(m, 2) == 0) {
        assert_string_equal(run(m->f, "QUEUE CANCEL q j%d", id), job_state_is_finished(job->state) ? "0" : "1");
        job->state = job_state_is_finished(job->state) ? job->state : JOB_CANCELED;
        return;
    }
    bool starts_over = job->state == JOB_DEAD || job->state == JOB_CANCELED;
    bool changes = starts_over || job->state == JOB_DELAYED;
    assert_string_equal(run(m->f, "QUEUE RETRY q j%d", id), changes ? "1" : "0");
    job->attempt = starts_over ? 0 : job->attempt;
    job->state = changes ? JOB_WAITING : job->state;
}

static void model_pass_time(struct model *m)
{
    coord_pass(m->f, (uint64_t)draw(m, 60));
    for (struct model_job *job = m->jobs; job < m->jobs + m->n; job++) {
        if (job->state == JOB_DELAYED && job->at_ms <= m->f->clock_ms)
            job->state = JOB_WAITING;
        if (job->state == JOB_ACTIVE && job->at_ms <= m->f->clock_ms)
            model_fail(m, job, MODEL_BACKOFF_MS);
    }
}

static void model_rare_event(struct model *m)
{
    int what = draw(m, 20);
    if (what < 2) {
        assert_string_equal(run(m->f, "SESSION CLOSE %lld", m->sessions[what]), "OK");
        m->sessions[what] = open_session(m->f);
        for (struct model_job *job = m->jobs; job < m->jobs + m->n; job++)
            if (job->state == JOB_ACTIVE && job->worker == what)
                model_fail(m, job, 0);
    } else if (what < 8) {
        m->per_group = 1 + draw(m, 3);
        assert_string_equal(run(m->f, "QUEUE CONFIG q PERGROUP %d", m->per_group), "OK");
    } else if (what == 8) {
        assert_string_equal(run(m->f, "FLUSHALL"), "OK");
        run(m->f, "SET key value");
    }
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
    const char *batch = run(m->f, "QUEUE BATCH q all");
    assert_int_equal(number_after(batch, "pending: "), n[JOB_WAITING] + n[JOB_DELAYED] + n[JOB_ACTIVE]);
    assert_int_equal(number_after(batch, "dead: "), n[JOB_DEAD]);
    assert_int_equal(number_after(batch, "done: "), n[JOB_DONE]);
}

/* Reads all pages of a listing. state: JOB_STATES for the batch. */
static void model_check_listing(struct model *m, enum job_state state)
{
    char cursor[64] = "0";
    bool seen[MODEL_JOBS] = {false};
    do {
        const char *at =
            run(m->f, "QUEUE JOBS q %s %s CURSOR %s COUNT 7 BRIEF", state == JOB_STATES ? "BATCH" : "STATE",
                state == JOB_STATES ? "all" : job_state_name(state), cursor);
        assert_int_equal(sscanf(at, "['%63[^']", cursor), 1);
        for (; (at = strstr(at, "id: 'j")) != NULL; at++) {
            assert_false(seen[number_after(at, "id: 'j")]);
            seen[number_after(at, "id: 'j")] = true;
        }
    } while (strcmp(cursor, "0") != 0);
    for (int i = 0; i < m->n; i++)
        assert_int_equal(seen[i], state == JOB_STATES || m->jobs[i].state == state);
}

TEST(a_queue_behaves_like_the_model)
{
    static void (*const steps[])(struct model *m) = {
        model_put,         model_put,         model_take,      model_take,       model_take,
        model_end_attempt, model_end_attempt, model_pass_time, model_rare_event, model_cancel_or_retry};
    struct model m = {.f = *state, .chance = {fixture_seed()}, .per_group = 1};
    m.sessions[0] = open_session(m.f);
    m.sessions[1] = open_session(m.f);
    run(m.f, "QUEUE CONFIG q ATTEMPTS %d BACKOFF %d TIMEOUT %d", MODEL_ATTEMPTS, MODEL_BACKOFF_MS, MODEL_TIMEOUT_MS);
    while (m.n < MODEL_JOBS / 3)
        model_put(&m);
    for (int i = 0; i < MODEL_STEPS; i++) {
        steps[draw(&m, countof(steps))](&m);
        model_check_counts(&m);
        if (i % 2000 != 500)
            continue;
        coord_reopen(m.f);
        for (enum job_state listed = JOB_WAITING; listed <= JOB_STATES; listed++)
            model_check_listing(&m, listed);
    }
}

TEST(long_names_that_differ_only_at_their_end_are_distinct)
{
    struct coord *f = *state;
    long long session = open_session(f);
    for (int i = 0; i < 4; i++)
        run(f, "QUEUE PUT q x GROUP %0200d BATCH %0200d", i / 2, i / 3);
    assert_begins(run(f, "QUEUE TAKE q %lld", session), "{id: 'auto-1'");
    assert_begins(run(f, "QUEUE TAKE q %lld", session), "{id: 'auto-3'");
    assert_string_equal(run(f, "QUEUE TAKE q %lld", session), "nil");
    run(f, "QUEUE CONFIG q PERGROUP 2");
    assert_begins(run(f, "QUEUE TAKE q %lld", session), "{id: 'auto-2'");
    assert_begins(run(f, "QUEUE BATCH q %0200d", 0), "{total: 3,");
    assert_begins(run(f, "QUEUE JOBS q BATCH %0200d", 1), "['0' [{id: 'auto-4'");
}

TEST(a_completion_can_take_the_next_job)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUTMANY q GROUP g JOBS raw a raw b");
    assert_begins(run(f, "QUEUE COMPLETE q auto-1 %lld NEXT", take_token(f, session)), "{id: 'auto-2'");
    run(f, "SESSION CLOSE %lld", session);
    assert_string_equal(run(f, "QUEUE COMPLETE q auto-2 %lld NEXT", take_token(f, open_session(f))), "nil");
    assert_int_equal(queue_info(f, " done: "), 2);
}

/* ---- Time ---- */

TEST(the_backoff_doubles_up_to_its_limit)
{
    static const long long delays_ms[] = {100, 200, 400, 500, 500};
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q ATTEMPTS 6 BACKOFF 100 MAXBACKOFF 500");
    run(f, "QUEUE PUT q x ID j");
    for (size_t i = 0; i < countof(delays_ms); i++) {
        assert_string_equal(run(f, "QUEUE FAIL q j %lld why", take_token(f, session)), "+delayed");
        coord_pass(f, (uint64_t)delays_ms[i] - 1);
        assert_string_equal(run(f, "QUEUE TAKE q %lld", session), "nil");
        coord_pass(f, 1);
    }
    assert_string_equal(run(f, "QUEUE FAIL q j %lld last", take_token(f, session)), "+dead");
    assert_non_null(strstr(run(f, "QUEUE JOBS q STATE dead"), "error: 'last'"));
    run(f, "QUEUE CONFIG q BACKOFF 900");
    run(f, "QUEUE RETRY q j");
    run(f, "QUEUE FAIL q j %lld why", take_token(f, session));
    assert_int_equal(number_after(run(f, "QUEUE GET q j"), "due-in: "), 900);
}

TEST(retention_bounds_finished_jobs_and_frees_their_rows)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q KEEP 60000 KEEPCOUNT 10");
    for (int i = 0; i < 1200; i++) {
        run(f, "QUEUE PUT q %0400d ID j%d BATCH b", i, i);
        run(f, "QUEUE COMPLETE q j%d %lld RESULT r", i, take_token(f, session));
    }
    coord_pass(f, JOB_KEPT_MS_MIN - 1);
    assert_int_equal(queue_info(f, " done: "), 1200);
    coord_pass(f, 1001);
    assert_int_equal(queue_info(f, " done: "), 10);
    assert_string_equal(run(f, "QUEUE GET q j1189"), "nil");
    assert_int_equal(number_after(run(f, "QUEUE BATCH q b"), "done: "), 1200);
    coord_pass(f, 60000);
    assert_begins(run(f, "QUEUE BATCH q b"), "!330 NOTFOUND queue 'q' has no batch 'b'");
    assert_true(job_rows(f) <= 6 + QUEUE_TREES);
    assert_int_equal(rows_total(f->store->rows, SPACE_JOBS).expiring, 0);
}

TEST(drained_queues_are_reclaimed_from_level_4_when_their_retention_ends)
{
    struct coord *f = *state;
    for (int i = 0; i < QUEUES_MAX_AT_LEVEL_3; i++) {
        run(f, "QUEUE PUT q%d x ID a", i);
        run(f, "QUEUE CANCEL q%d a", i);
    }
    assert_contains(run(f, "QUEUE PUT q x"), "too many queues (limit: 10000)");
    coord_raise_level(f, LEVEL_FOURTH);
    run(f, "QUEUE PUT q x");
    for (int i = 0; i < 100; i++)
        coord_pass(f, 1000);
    assert_contains(run(f, "QUEUE GET q7 a"), "canceled");
    coord_pass(f, 24ull * HOUR_MS);
    assert_int_equal(store_flush_now(f->store), 0); /* Loads the timers that were far ahead. */
    coord_pass(f, 0);
    for (int i = 0; i < 200; i++)
        coord_pass(f, 1000);
    assert_int_equal(queue_info(f, "waiting: "), 1);
    assert_in_range(job_rows(f), 1, 250 * (1 + QUEUE_TREES)); /* The first step ran before the retention ended. */
    assert_int_equal(rows_total(f->store->rows, SPACE_JOBS).expiring, 0);
}

TEST(deleting_a_queue_frees_its_rows_and_its_workers)
{
    struct coord *f = *state;
    long long session = open_session(f), token = 0;
    for (int i = 0; i <= SESSION_JOBS_MAX; i++)
        run(f, "QUEUE PUT q %0400d", i);
    for (int i = 0; i < SESSION_JOBS_MAX; i++)
        token = take_token(f, session);
    assert_begins(run(f, "QUEUE TAKE q %lld", session), "!330 REFUSED the session holds too many jobs");
    assert_begins(run(f, "QUEUE DELETE q"), "!330 REFUSED queue 'q' has 1025 unfinished jobs");
    assert_string_equal(run(f, "QUEUE DELETE q FORCE"), "1");
    run(f, "SET key value");
    run(f, "FLUSHALL");
    coord_pass(f, 10);
    coord_pass(f, 10);
    assert_true(job_rows(f) <= 5);
    assert_begins(run(f, "QUEUE COMPLETE q auto-1024 %lld", token), "!330 STALETOKEN");
    assert_string_equal(run(f, "QUEUE TAKE q %lld", session), "nil");
    assert_string_equal(run(f, "QUEUE LIST"), "[nil []]");
}

TEST(a_queue_with_too_many_active_jobs_is_not_deleted_at_once)
{
    struct coord *f = *state;
    const long long sessions[] = {open_session(f), open_session(f)};
    for (int i = 0; i < 2001; i++) {
        run(f, "QUEUE PUT q x");
        take_token(f, sessions[i % 2]);
    }
    assert_begins(run(f, "QUEUE DELETE q FORCE"), "!330 REFUSED queue 'q' has too many active jobs");
    run(f, "QUEUE CANCEL q auto-1");
    assert_string_equal(run(f, "QUEUE DELETE q FORCE"), "1");
}

/* ---- Waiting ---- */

TEST(every_way_to_a_job_wakes_one_worker)
{
    struct coord *f = *state;
    long long session = open_session(f), other = open_session(f), waiters[5];
    for (int i = 0; i < 5; i++)
        waiters[i] = block(say(f, (unsigned)i, "QUEUE TAKE q %lld WAIT %d", i == 2 ? other : session, HOUR_MS));
    run(f, "QUEUE PUT q a ID a GROUP g");
    long long token = number_after(wake(f, waiters[0]), "token: ");
    say(f, 3, "QUEUE PUT q b ID b GROUP g");
    assert_string_equal(f->events, "");
    run(f, "QUEUE COMPLETE q a %lld", token);
    assert_begins(wake(f, waiters[1]), "{id: 'b'");
    run(f, "QUEUE PUT q c ID c DELAY 50");
    coord_pass(f, 50);
    assert_begins(wake(f, waiters[2]), "{id: 'c'");
    run(f, "SESSION CLOSE %lld", other);
    assert_begins(wake(f, waiters[3]), "{id: 'c'");
    run(f, "QUEUE PAUSE q");
    run(f, "QUEUE PUT q d ID d");
    run(f, "QUEUE CONFIG q CONCURRENCY 2");
    run(f, "QUEUE RESUME q");
    assert_string_equal(f->events, "");
    run(f, "QUEUE CANCEL q b");
    assert_begins(wake(f, waiters[4]), "{id: 'd'");
}

TEST(waits_end_with_the_attempt_the_job_the_batch_and_the_queue)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUTMANY q BATCH b JOBS raw x int 2");
    long long first = take_token(f, session), second = take_token(f, session);
    long long attempt = block(run(f, "QUEUE WAIT q auto-1 1000 TOKEN %lld", first));
    long long job = block(run(f, "QUEUE WAIT q auto-1 1000")), batch = block(run(f, "QUEUE WAITBATCH q b 1000"));
    run(f, "QUEUE RELEASE q auto-1 %lld", first);
    assert_non_null(strstr(wake(f, attempt), "state: 'waiting'"));
    run(f, "QUEUE COMPLETE q auto-1 %lld RESULT 7 TYPE int", take_token(f, session));
    assert_non_null(strstr(wake(f, job), "result: '7', result-type: 'int'"));
    run(f, "QUEUE FAIL q auto-2 %lld why DEAD", second);
    assert_string_equal(wake(f, batch), "{total: 2, pending: 0, done: 1, dead: 1, canceled: 0}");

    run(f, "QUEUE PUT q x ID late DELAY 1000");
    long long worker = block(run(f, "QUEUE TAKE q %lld WAIT 1000 UNTILEMPTY", session));
    run(f, "QUEUE CANCEL q late");
    assert_string_equal(wake(f, worker), "+EMPTY");
    run(f, "QUEUE RETRY q late");
    job = block(run(f, "QUEUE WAIT q late 1000"));
    run(f, "QUEUE DELETE q FORCE");
    assert_begins(wake(f, job), "!330 NOTFOUND");
}

/* ---- Effects ---- */

/* Runs the lines as one transaction. */
static const char *transact(struct coord *f, const char *const *lines, uint32_t n)
{
    struct buf nested[4] = {0};
    struct coord_command exec = {OP_EXEC, .n_nums = 1, .nums = {n}, .n_args = n};
    for (uint32_t i = 0; i < n; i++) {
        struct bytes words[WORDS_MAX];
        size_t n_words = 0;
        for (const char *at = lines[i]; *at != '\0'; at += strspn(at, " ")) {
            words[n_words] = bytes_at(at, strcspn(at, " "));
            at += words[n_words++].len;
        }
        words_encode(&nested[i], words, n_words, WALL_MS, 1);
        exec.args[i] = bytes_at(nested[i].base, nested[i].len);
    }
    coord_run(f, &exec);
    for (uint32_t i = 0; i < n; i++)
        buf_release(&nested[i]);
    return f->text;
}

TEST(effects_commit_only_with_the_completion)
{
    struct coord *f = *state;
    char complete[64];
    run(f, "SET text abc");
    run(f, "QUEUE PUT q x ID j");
    snprintf(complete, sizeof complete, "QUEUE COMPLETE q j %lld", take_token(f, open_session(f)));
    uint64_t before = rows_state_hash(f->store->rows);
    assert_begins(transact(f, (const char *[]){"INCR n", "QUEUE PUT next x", "QUEUE COMPLETE q j 1"}, 3),
                  "!330 STALETOKEN");
    assert_string_equal(transact(f, (const char *[]){complete, "INCR n", "INCR text"}, 3), "!2");
    assert_begins(transact(f, (const char *[]){complete, "FLUSHALL"}, 2), "!330 EXECABORT");
    assert_true(rows_state_hash(f->store->rows) == before);
    assert_string_equal(transact(f, (const char *[]){"INCR n", complete}, 2), "[1 OK]");
    assert_begins(transact(f, (const char *[]){"INCR n", complete}, 2), "!330 COMPLETED");
    assert_string_equal(transact(f, (const char *[]){"INCR n", "INCR text"}, 2), "[2 !2]");
}

TEST(a_script_that_touched_a_queue_is_rolled_back_on_an_error)
{
    struct coord *f = *state;
    assert_begins(run(f, "EVAL redis.call('INCR','n')redis.call('QUEUE','PUT','q','x')error('no') 0"), "!51");
    assert_string_equal(run(f, "GET n"), "nil");
    assert_string_equal(run(f, "QUEUE INFO q"), "nil");
    assert_begins(run(f, "EVAL redis.call('INCR','n')error('no') 0"), "!51");
    assert_string_equal(run(f, "GET n"), "'1'");
}

TEST(a_script_is_rolled_back_if_its_completion_is_malformed)
{
    static const char *const tails[] = {"1,'RESULT','{','TYPE','json'", "nil", "0", "1,'RESULT',{}"};
    struct coord *f = *state;
    for (size_t i = 0; i < countof(tails); i++) {
        assert_begins(run(f, "EVAL redis.call('INCR','n')redis.call('QUEUE','COMPLETE','q','j',%s) 0", tails[i]),
                      "!51");
        assert_string_equal(run(f, "GET n"), "nil");
    }
    assert_begins(run(f, "EVAL redis.call('INCR','n')redis.call('QUEUE','COMPLETE','q') 0"), "!51");
    assert_begins(run(f, "EVAL redis.call('INCR','n')redis.call('QUEUE','GET','q') 0"), "!51");
    assert_string_equal(run(f, "GET n"), "'1'");
}

/* ---- Timers ---- */

TEST(a_backlog_of_deadlines_does_not_starve_other_timers)
{
    struct coord *f = *state;
    for (int i = 0; i < 8 * 1100; i++)
        run(f, "QUEUE PUT q%d x DELAY 10", i % 8);
    run(f, "QUEUE PUT other x DELAY 20");
    f->clock_ms += 30;
    while (number_after(run(f, "QUEUE INFO other"), "waiting: ") == 0) {
        struct buf due = {0};
        coord_apply(f, &due, store_due(f->store, f->clock_ms, 1000, &due));
        buf_release(&due);
    }
    assert_true(number_after(run(f, "QUEUE INFO q0"), "delayed: ") > 0);
    coord_expire(f);
    assert_int_equal(number_after(run(f, "QUEUE INFO q0"), "delayed: "), 0);
}

/* ---- Bad input ---- */

TEST(bad_input_is_named_and_changes_nothing)
{
    static const char *const cases[][2] = {
        {"PUT q x DELAY soon", "ERR the delay in ms must be an integer from 0 to 3153600000000, not 'soon'"},
        {"PUT q x PRIORITY", "ERR syntax error: PRIORITY needs a value"},
        {"PUT q x ID a ID b", "ERR syntax error: ID is given twice"},
        {"PUT q x COLOR red", "ERR syntax error: unknown option 'COLOR'"},
        {"PUT  x", "ERR the name must not be empty"},
        {"PUT q x TYPE list", "ERR the type must be one of raw, int,"},
        {"PUT q { TYPE json", "ERR "},
        {"PUT q x ID auto-7", "!330 ERR the job ID 'auto-7' begins with 'auto-'"},
        {"PUTMANY q JOBS raw a raw", "ERR JOBS must be followed by pairs"},
        {"PUTMANY q JOBS raw a raw b",
         "!330 QUEUEFULL queue 'q' has 1 unfinished jobs and no room for 2 more (limit: 2)"},
        {"JOBS q STATE asleep", "ERR the state must be one of waiting, delayed,"},
        {"JOBS q STATE dead CURSOR 1-", "!8"},
        {"TAKE q 999", "!10"},
        {"REMOVE q auto-1", "!330 REFUSED job 'auto-1' of queue 'q' is waiting"},
        {"CANCEL q nothing", "!330 NOTFOUND queue 'q' has no job 'nothing'"},
    };
    static uint8_t large[JOB_PAYLOAD_BYTES_MAX + 1];
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q MAXJOBS 2");
    run(f, "QUEUE PUT q x");
    uint64_t before = rows_state_hash(f->store->rows);
    for (size_t i = 0; i < countof(cases); i++)
        assert_begins(run(f, "QUEUE %s", cases[i][0]), cases[i][1]);
    const struct coord_command put = {OP_QUEUE_PUT, .n_nums = JOB_NUMS, .nums = {WALL_MS},
                                      .args = {bytes_of_text("q"), bytes_at(large, sizeof large)}, .n_args = 2};
    assert_string_equal(coord_run(f, &put), "!330 TOOLARGE the payload has 524289 bytes (limit: 524288)");
    assert_true(rows_state_hash(f->store->rows) == before);
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
