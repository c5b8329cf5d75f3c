/* test_node_workflow.c - workflows record their steps, fence their workers, keep their deadlines without a worker, wake
 * those that wait, follow their jobs, and leave no row behind. */
#include "tests/support/job_words.h"
#include "store/workflows/workflow.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

static long long start(struct coord *f, long long session)
{
    return number_after(run(f, "WORKFLOW START w %lld", session), "token: ");
}

static const char *get(struct coord *f)
{
    return run(f, "WORKFLOW GET w");
}

/* Takes job j of queue q, and starts the run inside it. */
static long long start_in_job(struct coord *f, long long session)
{
    long long job = number_after(run(f, "QUEUE TAKE q %lld", session), "token: ");
    return number_after(run(f, "WORKFLOW START w %lld QUEUE q ID j TOKEN %lld", session, job), "token: ");
}

/* ---- Steps ---- */

TEST(a_second_worker_gets_the_recorded_results)
{
    struct coord *f = *state;
    long long session = open_session(f), old = start(f, session);
    run(f, "WORKFLOW STEP w %lld 1 a", old);
    run(f, "WORKFLOW COMPLETE w %lld 1 RESULT 7 TYPE int", old);
    assert_begins(run(f, "WORKFLOW COMPLETE w %lld 1 RESULT 8", old), "!330 COMPLETED");
    run(f, "WORKFLOW STEP w %lld 2 a", old);
    run(f, "WORKFLOW COMPLETE w %lld 2", old);
    run(f, "WORKFLOW STEP w %lld 3 b", old);
    run(f, "WORKFLOW CHECKPOINT w %lld 3 true TYPE bool", old);
    assert_contains(run(f, "WORKFLOW STEP w %lld 3 b", old), "attempt: 1,");
    assert_string_equal(run(f, "WORKFLOW START w %lld", session), "nil");
    run(f, "SESSION CLOSE %lld", session);
    coord_reopen(f);
    assert_contains(get(f), "error: 'step 'b' was interrupted: the worker's session ended'");

    long long token = start(f, session = open_session(f));
    assert_true(token > old);
    assert_contains(run(f, "WORKFLOW STEP w %lld 1 a", token), "result: '7', result-type: 'int'");
    assert_contains(run(f, "WORKFLOW STEP w %lld 2 a", token), "state: 'done'");
    assert_contains(f->text, "result: nil");
    assert_contains(run(f, "WORKFLOW STEP w %lld 3 b", token), "state: 'running', attempt: 2, failures: 0");
    assert_contains(f->text, "checkpoint: 'true', checkpoint-type: 'bool'");
    run(f, "WORKFLOW COMPLETE w %lld 3", token);
    assert_string_equal(run(f, "WORKFLOW FINISH w %lld 3 RESULT all", token), "OK");
    assert_contains(run(f, "WORKFLOW START w %lld", session), "state: 'done', token: nil");
    assert_contains(f->text, "result: 'all'");
    assert_contains(run(f, "WORKFLOW GET w FROMSTEP 3"), "steps: [{position: 3,");
    assert_contains(f->text, "checkpoint: nil");
    assert_string_equal(run(f, "WORKFLOW RETRY w FROMSTEP 1"), "0");
}

TEST(a_stale_token_changes_nothing)
{
    static const char *const commands[][2] = {{"STEP", " 1 a"}, {"CHECKPOINT", " 1 x"}, {"COMPLETE", " 1"},
                                              {"FAIL", " 1 x"}, {"SLEEP", " 2 s 1"},    {"AWAIT", " 2 go"},
                                              {"FINISH", " 1"}, {"ABORT", " why"},      {"RELEASE", ""}};
    struct coord *f = *state;
    long long session = open_session(f), old = start(f, session);
    run(f, "WORKFLOW RELEASE w %lld", old);
    run(f, "WORKFLOW STEP w %lld 1 a", start(f, session));
    uint64_t before = rows_state_hash(f->store->rows);
    for (size_t i = 0; i < countof(commands); i++)
        assert_begins(run(f, "WORKFLOW %s w %lld%s", commands[i][0], old, commands[i][1]), "!330 STALETOKEN");
    assert_true(rows_state_hash(f->store->rows) == before);
    assert_begins(run(f, "EVAL redis.call('INCR','n')redis.call('WORKFLOW','COMPLETE','w',%lld,1) 0", old), "!51");
    assert_string_equal(run(f, "GET n"), "nil");
}

TEST(the_backoff_doubles_and_outlasts_the_worker)
{
    static const uint64_t delays_ms[] = {100, 200, 250};
    static const char step[] = "1 a ATTEMPTS 4 BACKOFF 100 MAXBACKOFF 250";
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    run(f, "WORKFLOW STEP w %lld %s", token, step);
    for (size_t i = 0; i < countof(delays_ms); i++) {
        assert_string_equal(run(f, "WORKFLOW FAIL w %lld 1 why", token), "+backoff");
        run(f, "WORKFLOW RELEASE w %lld", token);
        coord_pass(f, delays_ms[i] - 1);
        assert_string_equal(run(f, "WORKFLOW STEP w %lld %s", token = start(f, session), step), "nil");
        coord_pass(f, 1);
        assert_contains(run(f, "WORKFLOW STEP w %lld %s", token, step), "state: 'running'");
    }
    assert_string_equal(run(f, "WORKFLOW FAIL w %lld 1 last", token), "+failed");
    assert_contains(run(f, "WORKFLOW STEP w %lld %s", token, step), "error: 'last'");
    assert_string_equal(run(f, "WORKFLOW SKIP w"), "0");
    run(f, "WORKFLOW ABORT w %lld why", token);
    assert_string_equal(run(f, "WORKFLOW RETRY w"), "1");
    assert_contains(run(f, "WORKFLOW STEP w %lld %s", token = start(f, session), step), "attempt: 5, failures: 0");
    assert_string_equal(run(f, "WORKFLOW FAIL w %lld 1 why FINAL", token), "+failed");
}

TEST(a_timeout_takes_the_run_and_its_job_from_a_live_worker)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUT q x ID j ATTEMPTS 1");
    long long token = start_in_job(f, session);
    run(f, "WORKFLOW STEP w %lld 1 a ATTEMPTS 2 TIMEOUT 100 BACKOFF 50", token);
    coord_pass(f, 99);
    assert_string_equal(run(f, "WORKFLOW CHECKPOINT w %lld 1 x", token), "OK");
    coord_pass(f, 1);
    assert_begins(run(f, "WORKFLOW COMPLETE w %lld 1", token), "!330 STALETOKEN");
    assert_contains(run(f, "QUEUE GET q j"), "state: 'delayed'");
    coord_pass(f, 50);
    run(f, "WORKFLOW STEP w %lld 1 a ATTEMPTS 2 TIMEOUT 100", start_in_job(f, session));
    coord_pass(f, 100);
    assert_contains(run(f, "WORKFLOW STEP w %lld 1 a", start_in_job(f, session)), "state: 'failed', attempt: 2");
}

TEST(an_interrupted_step_can_wait_for_a_person)
{
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    run(f, "WORKFLOW STEP w %lld 1 a IFINTERRUPTED STOP ATTEMPTS 5 TIMEOUT 100", token);
    assert_begins(run(f, "WORKFLOW SKIP w"), "!330 REFUSED a worker is executing step 1");
    coord_pass(f, 100);
    assert_contains(run(f, "WORKFLOW START w %lld", session), "state: 'stopped'");
    assert_string_equal(run(f, "WORKFLOW RETRY w"), "1");
    assert_contains(run(f, "WORKFLOW STEP w %lld 1 a IFINTERRUPTED STOP", start(f, session)), "attempt: 2");
    run(f, "SESSION CLOSE %lld", session);
    coord_pass(f, 2 * WORKFLOW_KEEP_MS_DEFAULT);
    assert_contains(get(f), "state: 'stopped'");
    assert_string_equal(run(f, "WORKFLOW SKIP w RESULT 3 TYPE int"), "1");
    assert_contains(run(f, "WORKFLOW STEP w %lld 1 a", token = start(f, session = open_session(f))),
                    "state: 'skipped'");
    assert_contains(f->text, "result: '3', result-type: 'int'");
    for (int i = 0; i < WORKFLOW_INTERRUPTIONS_MAX; i++, token = start(f, session)) {
        assert_contains(run(f, "WORKFLOW STEP w %lld 2 b", token), "state: 'running'");
        run(f, "WORKFLOW RELEASE w %lld", token);
    }
    assert_contains(f->text, "state: 'stopped'");
    assert_contains(f->text, "step 'b' was interrupted 10 times");
}

TEST(changed_steps_are_named_and_lose_nothing)
{
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    run(f, "WORKFLOW SLEEP w %lld 1 a 0", token);
    run(f, "WORKFLOW STEP w %lld 2 b", token);
    run(f, "WORKFLOW COMPLETE w %lld 2 RESULT old", token);
    run(f, "WORKFLOW SIGNAL w go");
    uint64_t before = rows_state_hash(f->store->rows);
    assert_begins(
        run(f, "WORKFLOW STEP w %lld 2 c", token),
        "!330 STEPMISMATCH step 2 of workflow 'w' is recorded as step 'b', but the worker now runs step 'c';");
    assert_contains(run(f, "WORKFLOW AWAIT w %lld 1 a", token), "as sleep 'a', but the worker now waits for 'a';");
    assert_contains(run(f, "WORKFLOW FINISH w %lld 1", token), "as step 'b', but the worker now finishes before it;");
    assert_true(rows_state_hash(f->store->rows) == before);
    assert_string_equal(run(f, "WORKFLOW RETRY w FROMSTEP 2"), "1");
    assert_contains(run(f, "WORKFLOW STEP w %lld 2 c", start(f, session)), "result: nil");
    assert_contains(get(f), "signals: ['go']");
}

/* ---- Sleeps and signals ---- */

TEST(deadlines_pass_without_a_worker)
{
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    assert_string_equal(run(f, "WORKFLOW SLEEP w %lld 1 s 1000", token), "nil");
    run(f, "WORKFLOW RELEASE w %lld", token);
    coord_pass(f, 999);
    coord_reopen(f);
    assert_string_equal(run(f, "WORKFLOW SLEEP w %lld 1 s 1000", token = start(f, session)), "nil");
    coord_pass(f, 1);
    assert_contains(get(f), "kind: 'sleep', state: 'done'");
    run(f, "WORKFLOW AWAIT w %lld 2 go TIMEOUT 1000", token);
    run(f, "WORKFLOW RELEASE w %lld", token);
    coord_pass(f, 1000);
    assert_string_equal(run(f, "WORKFLOW SIGNAL w go PAYLOAD late"), "0");
    assert_contains(run(f, "WORKFLOW AWAIT w %lld 2 go", token = start(f, session)), "state: 'expired'");
    run(f, "WORKFLOW ABORT w %lld why", token);
    run(f, "WORKFLOW RETRY w");
    assert_contains(run(f, "WORKFLOW AWAIT w %lld 2 go", start(f, session)), "result: 'late'");
}

TEST(each_wait_consumes_the_oldest_signal_of_its_name)
{
    struct coord *f = *state;
    run(f, "WORKFLOW SIGNAL w go PAYLOAD 1 TYPE int KEEP 10");
    run(f, "WORKFLOW SIGNAL w gone KEEP 10");
    run(f, "WORKFLOW SIGNAL w go PAYLOAD %0400d KEEP 10", 2);
    long long token = start(f, open_session(f));
    coord_pass(f, 1000);
    for (int i = 0; i < 2; i++)
        assert_contains(run(f, "WORKFLOW AWAIT w %lld 1 go", token), "result: '1', result-type: 'int'");
    assert_contains(run(f, "WORKFLOW AWAIT w %lld 2 go", token), "0002', result-type: 'raw'");
    assert_string_equal(run(f, "WORKFLOW AWAIT w %lld 3 go", token), "nil");
    assert_string_equal(run(f, "WORKFLOW SIGNAL w other"), "0");
    assert_string_equal(run(f, "WORKFLOW SIGNAL w go"), "1");
    assert_contains(run(f, "WORKFLOW AWAIT w %lld 3 go", token), "result: nil");
    for (int i = 2; i < WORKFLOW_SIGNALS_MAX; i++)
        assert_string_equal(run(f, "WORKFLOW SIGNAL w more"), "0");
    assert_contains(run(f, "WORKFLOW SIGNAL w more"), "too many signals that no step has consumed (limit: 1000)");
    run(f, "WORKFLOW AWAIT w %lld 4 last", token);
    assert_string_equal(run(f, "WORKFLOW SIGNAL w last"), "1");
    run(f, "WORKFLOW CANCEL w");
    assert_begins(run(f, "WORKFLOW SIGNAL w go"), "!330 REFUSED cannot signal workflow 'w': it is canceled");
}

/* ---- Waiting ---- */

TEST(a_blocked_step_wakes_for_each_cause)
{
    static const char *const cases[][4] = {
        {"SLEEP", "s 100", NULL, "state: 'done'"},
        {"SLEEP", "s 999999", "RETRY w", "state: 'done'"},
        {"SLEEP", "s 999999", "SKIP w", "state: 'skipped'"},
        {"SLEEP", "s 999999", "CANCEL w", "STALETOKEN"},
        {"AWAIT", "go TIMEOUT 100", NULL, "state: 'expired'"},
        {"AWAIT", "go", "SIGNAL w go PAYLOAD x", "result: 'x'"},
        {"AWAIT", "go", "RETRY w", "STALETOKEN"},
        {"AWAIT", "go", "DELETE w FORCE", "STALETOKEN"},
        {"STEP", "a BACKOFF 100", NULL, "state: 'running', attempt: 2"},
        {"STEP", "a BACKOFF 999999", "RETRY w", "state: 'running', attempt: 2"},
    };
    struct coord *f = *state;
    long long session = open_session(f);
    for (size_t i = 0; i < countof(cases); i++) {
        long long token = start(f, session);
        if (strcmp(cases[i][0], "STEP") == 0) {
            run(f, "WORKFLOW STEP w %lld 1 %s ATTEMPTS 2", token, cases[i][1]);
            run(f, "WORKFLOW FAIL w %lld 1 why", token);
        }
        long long waiter = block(run(f, "WORKFLOW %s w %lld 1 %s WAIT %d", cases[i][0], token, cases[i][1], HOUR_MS));
        run(f, "WORKFLOW SIGNAL w unrelated");
        assert_string_equal(f->events, "");
        if (cases[i][2] == NULL)
            coord_pass(f, 100);
        else
            run(f, "WORKFLOW %s", cases[i][2]);
        assert_contains(wake(f, waiter), cases[i][3]);
        run(f, "WORKFLOW DELETE w FORCE");
    }
}

TEST(waiting_workers_take_over_one_at_a_time)
{
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    long long second = block(run(f, "WORKFLOW START w %lld WAIT %d", session, HOUR_MS));
    long long third = block(run(f, "WORKFLOW START w %lld WAIT %d", session, HOUR_MS));
    run(f, "WORKFLOW RELEASE w %lld", token);
    token = number_after(wake(f, second), "token: ");
    assert_string_equal(f->events, "");
    run(f, "WORKFLOW FINISH w %lld 0 RESULT r", token);
    assert_contains(wake(f, third), "result: 'r'");

    run(f, "WORKFLOW DELETE w");
    token = start(f, session);
    long long hold = block(run(f, "WORKFLOW WAIT w %d TOKEN %lld", HOUR_MS, token));
    long long outcome = block(run(f, "WORKFLOW WAIT w %d", HOUR_MS));
    run(f, "SESSION CLOSE %lld", session);
    assert_contains(wake(f, hold), "state: 'idle'");
    run(f, "WORKFLOW CANCEL w");
    assert_contains(wake(f, outcome), "state: 'canceled'");
}

/* ---- Jobs ---- */

TEST(the_run_ends_its_hold_with_the_attempt_of_its_job)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q TIMEOUT 100 BACKOFF 0");
    run(f, "QUEUE PUT q x ID j");
    long long old = start_in_job(f, session);
    coord_pass(f, 100);
    assert_begins(run(f, "WORKFLOW STEP w %lld 1 a", old), "!330 STALETOKEN");
    assert_contains(run(f, "WORKFLOW STEP w %lld 1 a", start_in_job(f, open_session(f))), "state: 'running'");

    long long job = number_after(run(f, "QUEUE GET q j"), "token: ");
    assert_begins(run(f, "WORKFLOW START v %lld QUEUE q ID j TOKEN 1", session), "!330 STALETOKEN");
    for (int i = 1; i <= WORKFLOWS_PER_JOB_MAX; i++)
        run(f, "WORKFLOW START v%d %lld QUEUE q ID j TOKEN %lld", i, session, job);
    assert_contains(f->text, "runs too many workflows at once (limit: 16)");
    run(f, "QUEUE DELETE q FORCE");
    assert_contains(run(f, "WORKFLOW COUNTS"), "running: 0, idle: 16,");
}

TEST(deleting_a_run_does_not_let_its_job_start_over)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUT q x ID j");
    for (int is_suspended = 0; is_suspended < 2; is_suspended++) {
        long long token = start_in_job(f, session);
        run(f, "WORKFLOW AWAIT w %lld 1 go", token);
        if (is_suspended)
            run(f, "WORKFLOW RELEASE w %lld SUSPEND", token);
        assert_string_equal(run(f, "WORKFLOW DELETE w FORCE"), "1");
        assert_contains(run(f, "QUEUE GET q j"), "state: 'canceled'");
        assert_string_equal(run(f, "WORKFLOW GET w"), "nil");
        run(f, "QUEUE RETRY q j");
    }
}

TEST(the_job_returns_when_the_run_can_continue)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUT q x ID j ATTEMPTS 1");
    long long token = start_in_job(f, session);
    run(f, "WORKFLOW SLEEP w %lld 1 s 100", token);
    run(f, "WORKFLOW RELEASE w %lld SUSPEND", token);
    coord_pass(f, 99);
    assert_string_equal(run(f, "QUEUE TAKE q %lld", session), "nil");
    coord_pass(f, 1);
    run(f, "WORKFLOW AWAIT w %lld 2 go", token = start_in_job(f, session));
    run(f, "WORKFLOW RELEASE w %lld SUSPEND", token);
    run(f, "WORKFLOW SIGNAL w other");
    assert_contains(run(f, "QUEUE GET q j"), "state: 'delayed'");
    run(f, "WORKFLOW SIGNAL w go");
    run(f, "WORKFLOW STEP w %lld 3 a IFINTERRUPTED STOP", start_in_job(f, session));
    run(f, "SESSION CLOSE %lld", session);
    assert_contains(run(f, "QUEUE GET q j"), "state: 'dead'");
    run(f, "QUEUE CONFIG q MAXJOBS 1");
    run(f, "QUEUE PUT q x ID other");
    assert_begins(run(f, "WORKFLOW SKIP w"), "!330 QUEUEFULL");
    run(f, "QUEUE CANCEL q other");
    assert_string_equal(run(f, "WORKFLOW SKIP w"), "1");
    assert_true(start_in_job(f, open_session(f)) > token);
}

TEST(a_suspended_job_returns_if_another_worker_takes_its_run)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE PUT q x ID j");
    long long token = start_in_job(f, session);
    run(f, "WORKFLOW AWAIT w %lld 1 go", token);
    run(f, "WORKFLOW RELEASE w %lld SUSPEND", token);
    run(f, "WORKFLOW RELEASE w %lld", start(f, session));
    run(f, "WORKFLOW SIGNAL w go");
    coord_pass(f, 59999);
    assert_contains(run(f, "QUEUE GET q j"), "state: 'delayed'");
    coord_pass(f, 1);
    assert_contains(run(f, "QUEUE GET q j"), "state: 'waiting'");
}

/* ---- All runs ---- */

/* The names in a listing. */
static const char *names_in(const char *reply)
{
    static char names[64];
    size_t n = 0;
    for (; (reply = strstr(reply, "{name: '")) != NULL; reply++)
        names[n++] = reply[strlen("{name: '")];
    names[n] = '\0';
    return names;
}

TEST(listings_follow_states_and_changes)
{
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    run(f, "WORKFLOW START b %lld", session);
    run(f, "WORKFLOW SIGNAL c go");
    run(f, "WORKFLOW START a %lld", session);
    run(f, "WORKFLOW CANCEL b");
    run(f, "WORKFLOW STEP w %lld 1 a", token);
    assert_string_equal(names_in(run(f, "WORKFLOW LIST")), "abcw");
    assert_string_equal(names_in(run(f, "WORKFLOW LIST STATE running")), "aw");
    assert_begins(run(f, "WORKFLOW LIST STATE running COUNT 1"), "['w' [{name: 'a'");
    assert_string_equal(names_in(run(f, "WORKFLOW LIST RECENT")), "wbac");
    assert_string_equal(names_in(run(f, "WORKFLOW LIST RECENT STATE running")), "wa");
    assert_string_equal(names_in(run(f, "WORKFLOW LIST RECENT STATE done")), "");
    assert_string_equal(run(f, "WORKFLOW COUNTS"),
                        "{pending: 1, running: 2, idle: 0, stopped: 0, done: 0, failed: 0, canceled: 1}");
}

TEST(retention_frees_every_row)
{
    struct coord *f = *state;
    long long token = number_after(run(f, "WORKFLOW START w %lld KEEP 60000", open_session(f)), "token: ");
    for (int i = 1; i <= 1500; i++) {
        run(f, "WORKFLOW STEP w %lld %d a", token, i);
        run(f, "WORKFLOW COMPLETE w %lld %d RESULT %0400d", token, i, i);
    }
    run(f, "WORKFLOW FINISH w %lld 1500", token);
    for (int i = 0; i <= WORKFLOWS_PENDING_MAX; i++)
        run(f, "WORKFLOW SIGNAL p%d go KEEP 60000", i);
    assert_contains(f->text, "too many others are pending (limit: 10000)");
    coord_pass(f, 59999);
    assert_contains(run(f, "WORKFLOW COUNTS"), "pending: 10000, running: 0, idle: 0, stopped: 0, done: 1,");
    for (int i = 0; i < 10; i++)
        coord_pass(f, 1);
    assert_string_equal(run(f, "WORKFLOW LIST"), "[nil []]");
    assert_string_equal(run(f, "WORKFLOW LIST RECENT"), "[nil []]");
    assert_true(job_rows(f) <= 7); /* The time, and three shared trees. */
}

TEST(bad_input_is_named_and_changes_nothing)
{
    static const char *const cases[][3] = {
        {"STEP", " 3 c", "!330 REFUSED workflow 'w' has 1 steps, so step 2 is missing"},
        {"STEP", " 2 b", "!330 REFUSED step 1 ('a') of workflow 'w' has not finished"},
        {"STEP", " 10001 b", "ERR the position of the step must be an integer from 1 to 10000"},
        {"STEP", " 1 a IFINTERRUPTED ask", "ERR IFINTERRUPTED must be one of retry, stop, not 'ask'"},
        {"COMPLETE", " 2", "!330 REFUSED step 2 of workflow 'w' has not begun"},
        {"CHECKPOINT", " 1 { TYPE json", "ERR "},
        {"FINISH", " 1", "!330 REFUSED step 1 ('a') of workflow 'w' has not finished"},
        {"RELEASE", " SUSPEND", "!330 REFUSED cannot suspend workflow 'w'"},
    };
    struct coord *f = *state;
    long long session = open_session(f), token = start(f, session);
    run(f, "WORKFLOW STEP w %lld 1 a", token);
    uint64_t before = rows_state_hash(f->store->rows);
    for (size_t i = 0; i < countof(cases); i++)
        assert_begins(run(f, "WORKFLOW %s w %lld%s", cases[i][0], token, cases[i][1]), cases[i][2]);
    assert_begins(run(f, "WORKFLOW SIGNAL w go PAYLOAD x TYPE int"), "ERR ");
    assert_begins(run(f, "WORKFLOW RETRY w FROMSTEP 2"), "!330 NOTFOUND workflow 'w' has no step 2");
    assert_begins(run(f, "WORKFLOW CANCEL v"), "!330 NOTFOUND there is no workflow 'v'");
    assert_begins(run(f, "WORKFLOW DELETE w"), "!330 REFUSED workflow 'w' is running");
    assert_begins(run(f, "WORKFLOW LIST RECENT PREFIX w"), "!330 ERR syntax error");
    assert_true(rows_state_hash(f->store->rows) == before);
    assert_begins(run(f, "WORKFLOW START v %lld QUEUE q", session), "!330 ERR syntax error: give QUEUE, ID and TOKEN");
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
