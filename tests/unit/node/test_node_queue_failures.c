/* test_node_queue_failures.c - the history of a job, errors by cause, retries in bulk, and the results that a batch
 * keeps from retention. HOLDFAST_SEED replays a run. */
#include "tests/support/job_words.h"
#include "store/records/attempt_history.h"
#include "store/queues/error_cause.h"
#include "store/text/glob.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define CURSOR_BYTES 64

/* Takes the next job, and sends `verb` for it with the other words. */
static void end_next(struct coord *f, long long session, const char *verb, const char *words)
{
    char id[32];
    long long token = take_token(f, session);
    assert_int_equal(sscanf(f->text, "{id: '%31[^']", id), 1);
    assert_int_not_equal(run(f, "QUEUE %s q %s %lld %s", verb, id, token, words)[0], '!');
}

static int occurrences(const char *text, const char *part)
{
    int n = 0;
    for (; (text = strstr(text, part)) != NULL; text++)
        n++;
    return n;
}

/* ---- History ---- */

TEST(the_history_has_every_kind_of_failure_but_no_release)
{
    struct coord *f = *state;
    long long web1 = (long long)coord_open(f, "web1", HOUR_MS), web2 = (long long)coord_open(f, "web2", HOUR_MS);
    run(f, "QUEUE CONFIG q ATTEMPTS 9 BACKOFF 0 TIMEOUT 100");
    run(f, "QUEUE PUT q x ID j");
    assert_contains(run(f, "QUEUE GET q j HISTORY"), "history: []");
    long long token = take_token(f, web1);
    coord_pass(f, 7);
    run(f, "QUEUE FAIL q j %lld broken TRACE main.lua:3", token);
    end_next(f, web1, "RELEASE", "DELAY 0");
    take_token(f, web1);
    coord_pass(f, 100);
    take_token(f, web2);
    run(f, "SESSION CLOSE %lld", web2);
    end_next(f, web1, "COMPLETE", "RESULT r");
    assert_contains(run(f, "QUEUE GET q j HISTORY"),
                    "history: [{attempt: 1, outcome: 'failed', worker: 'web1', started-at: 1700000000000, ended-at: "
                    "1700000000007, error: 'broken', trace: 'main.lua:3'} {attempt: 2, outcome: 'timeout', worker: "
                    "'web1', started-at: 1700000000007, ended-at: 1700000000107, error: 'the attempt exceeded its "
                    "timeout', trace: nil} {attempt: 3, outcome: 'lost', worker: 'web2', started-at: 1700000000107, "
                    "ended-at: 1700000000107, error: 'the worker's session ended', trace: nil}]");
    run(f, "QUEUE REMOVE q j");
    run(f, "QUEUE PUT q x ID j");
    assert_contains(run(f, "QUEUE GET q j HISTORY"), "history: []");
}

TEST(the_history_is_bounded_and_survives_a_retry)
{
    static char reason[2 * JOBS_ERROR_BYTES_MAX], trace[sizeof reason];
    struct coord *f = *state;
    long long session = open_session(f);
    memset(reason, '%', sizeof reason);
    memset(trace, '#', sizeof trace);
    run(f, "QUEUE PUT q x ID j ATTEMPTS 25");
    for (int i = 0; i < 25; i++) {
        char token[24];
        struct buf b = {0};
        snprintf(token, sizeof token, "%lld", take_token(f, session));
        const struct bytes args[] = {text("q"),     text("j"), text(token),   bytes_at(reason, sizeof reason),
                                     text("DELAY"), text("0"), text("TRACE"), bytes_at(trace, sizeof trace)};
        assert_true(command_add(&b, OP_QUEUE_FAIL, 0, (int64_t[]){WALL_MS, 0}, JOB_NUMS, args, 8) >= 0);
        coord_apply(f, &b, 1);
        buf_release(&b);
    }
    assert_string_equal(run(f, "QUEUE RETRY q j"), "1");
    const char *history = strstr(run(f, "QUEUE GET q j HISTORY"), "history: ");
    assert_begins(history, "history: [{attempt: 16,");
    assert_int_equal(occurrences(history, "%"), HISTORY_ATTEMPTS_MAX * HISTORY_ERROR_BYTES_MAX);
    assert_int_equal(occurrences(history, "#"), HISTORY_TRACES_MAX * JOBS_ERROR_BYTES_MAX);
    assert_null(strstr(strstr(history, "attempt: 23"), "trace: nil"));
}

TEST_WITH(level_3_stores_no_history, job_words_setup, coord_teardown)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ID j");
    end_next(f, open_session(f), "FAIL", "broken");
    coord_raise_level(f, LEVEL_FOURTH);
    assert_contains(run(f, "QUEUE GET q j HISTORY"), "error: 'broken', history: []");
}

/* ---- Causes ---- */

TEST_WITH(a_cause_drops_details_and_keeps_codes, NULL, NULL)
{
    static const char *const cases[][2] = {
        {"HTTP 503 from 10.0.0.7:8080 after 1200 ms.", "HTTP 503 from *:* after * ms."},
        {"no user 'ada' for ada@example.com", "no user '*' for *"},
        {"mail.lua:12: can't open order-7\nstack traceback:", "mail.lua:12: can't open *"},
        {"the command exited with status 3", "the command exited with status 3"},
        {"a*b [c?] \\d", "a\\*b \\[c\\?] \\\\d"},
        {"a\tb\x1b\r\nc", "a?b??*"},
        {"\n\ndisk full\nagain", "??disk full*"},
        {"Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 'id'",
         "Traceback (most recent call last):*KeyError: '*'"},
        {"", ""},
    };
    struct job_key cause;
    for (size_t i = 0; i < countof(cases); i++) {
        error_cause(text(cases[i][0]), &cause);
        cause.base[cause.len] = '\0';
        assert_string_equal((const char *)cause.base, cases[i][1]);
    }
}

TEST_WITH(every_cause_is_a_pattern_that_matches_its_error, NULL, NULL)
{
    static const char alphabet[] = "ab45 '\"*?[]\\.@:^-\0\t\xc3\xff\n";
    struct chance chance = {fixture_seed()};
    struct job_key cause;
    uint8_t error[300];
    for (int i = 0; i < 50000; i++) {
        size_t len = chance_below(&chance, i % 10 == 0 ? sizeof error : 12);
        size_t first = chance_below(&chance, sizeof alphabet - 1);
        size_t n_letters = 1 + chance_below(&chance, sizeof alphabet - 1);
        for (size_t k = 0; k < len; k++)
            error[k] = (uint8_t)alphabet[(first + chance_below(&chance, n_letters)) % (sizeof alphabet - 1)];
        error_cause(bytes_at(error, len), &cause);
        if (!glob_match(cause.base, cause.len, error, len) || memchr(cause.base, 0, cause.len) != NULL)
            fail_msg("the cause '%.*s' does not match '%.*s'", (int)cause.len, cause.base, (int)len, error);
        assert_in_range(cause.len, 0, JOB_NAME_BYTES_MAX);
    }
}

/* Every third job has an error of its own kind. */
static void kill_jobs(struct coord *f, int n)
{
    char words[64];
    long long session = open_session(f);
    for (int i = 0; i < n; i++) {
        snprintf(words, sizeof words, i % 3 == 0 ? "full:/disk%d DEAD" : "http:503:/order%d DEAD", i);
        run(f, "QUEUE PUT q x");
        end_next(f, session, "FAIL", words);
    }
    coord_pass(f, 1);
}

static void read_cursor(const struct coord *f, char ret[CURSOR_BYTES])
{
    assert_int_equal(sscanf(f->text, "{cursor: '%63[^']", ret), 1);
}

TEST(errors_are_counted_page_by_page)
{
    struct coord *f = *state;
    char cursor[CURSOR_BYTES];
    assert_string_equal(run(f, "QUEUE ERRORS q"), "{cursor: '0', causes: []}");
    kill_jobs(f, JOB_PAGE_MAX + 2);
    assert_contains(run(f, "QUEUE ERRORS q"),
                    "[{cause: 'full:/*', count: 334, id: 'auto-1000', error: 'full:/disk999'} "
                    "{cause: 'http:503:/*', count: 666, id: 'auto-999', error: 'http:503:/order998'}]");
    read_cursor(f, cursor);
    assert_begins(run(f, "QUEUE ERRORS q CURSOR %s", cursor),
                  "{cursor: '0', causes: [{cause: 'http:503:/*', count: 2,");
    run(f, "QUEUE RETRY q auto-1");
    run(f, "QUEUE PUT q x");
    assert_contains(run(f, "QUEUE ERRORS q STATE waiting"), "[{cause: 'full:/*', count: 1,");
}

/* ---- Retries in bulk ---- */

TEST(a_bulk_retry_ends_although_its_jobs_die_again)
{
    struct coord *f = *state;
    char cursor[CURSOR_BYTES] = "0";
    long long session = open_session(f), n_retried = 0;
    kill_jobs(f, 60);
    do {
        long long n = number_after(run(f, "QUEUE RETRYMANY q MATCH *503* COUNT 7 CURSOR %s", cursor), "retried: ");
        read_cursor(f, cursor);
        assert_in_range(n, 0, 7);
        n_retried += n;
        assert_in_range(n_retried, 0, 40);
        assert_int_equal(queue_info(f, "waiting: "), n);
        coord_pass(f, 1);
        while (n-- > 0)
            end_next(f, session, "FAIL", "again:503 DEAD");
    } while (strcmp(cursor, "0") != 0);
    assert_int_equal(n_retried, 40);
    assert_contains(run(f, "QUEUE ERRORS q"), "{cause: 'again:503', count: 40,");
}

TEST(a_bulk_retry_stops_at_a_full_queue)
{
    struct coord *f = *state;
    char cursor[CURSOR_BYTES];
    assert_string_equal(run(f, "QUEUE RETRYMANY q"), "{cursor: '0', retried: 0, skipped: 0, skip-reason: nil}");
    assert_string_equal(run(f, "QUEUE INFO q"), "nil");
    kill_jobs(f, 5);
    run(f, "QUEUE CONFIG q MAXJOBS 3");
    assert_contains(run(f, "QUEUE RETRYMANY q"), "retried: 3,");
    read_cursor(f, cursor);
    assert_begins(run(f, "QUEUE RETRYMANY q CURSOR %s", cursor), "!330 QUEUEFULL");
    run(f, "QUEUE CONFIG q MAXJOBS 5");
    assert_begins(run(f, "QUEUE RETRYMANY q CURSOR %s", cursor), "{cursor: '0', retried: 2,");
}

TEST(a_bulk_retry_revives_only_the_newest_job_with_a_unique_key)
{
    struct coord *f = *state;
    for (int i = 0; i < 2; i++) {
        run(f, "QUEUE PUT q x UNIQUE k");
        end_next(f, open_session(f), "FAIL", "why DEAD");
    }
    assert_contains(run(f, "QUEUE RETRY q auto-1"), "another job with the same unique key");
    assert_contains(run(f, "QUEUE RETRYMANY q"), "retried: 1, skipped: 0");
    assert_contains(run(f, "QUEUE GET q auto-2"), "state: 'waiting'");
}

TEST(the_empty_cause_selects_the_jobs_without_a_reason)
{
    struct coord *f = *state;
    kill_jobs(f, 2);
    run(f, "QUEUE PUT q x");
    end_next(f, open_session(f), "FAIL", " DEAD");
    assert_contains(run(f, "QUEUE ERRORS q"), "{cause: '', count: 1,");
    assert_contains(run(f, "QUEUE RETRYMANY q MATCH  COUNT 9"), "retried: 1,");
}

/* ---- Retention of batches ---- */

/* The batch b gets four jobs that are done, one that is dead, and the job `last`, which is delayed. */
static void begin_batch(struct coord *f)
{
    long long session = open_session(f);
    run(f, "QUEUE PUTMANY q BATCH b JOBS raw 1 raw 2 raw 3 raw 4 raw 5");
    run(f, "QUEUE PUT q 6 BATCH b ID last DELAY %d", HOUR_MS);
    for (int i = 0; i < 4; i++)
        end_next(f, session, "COMPLETE", "RESULT r");
    end_next(f, session, "FAIL", "why DEAD");
}

static int stored_in_batch(struct coord *f)
{
    return occurrences(run(f, "QUEUE JOBS q BATCH b"), "{id: ");
}

TEST(a_pending_batch_keeps_its_results_past_keep)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q KEEP 10000 KEEPDEAD 10000");
    begin_batch(f);
    run(f, "QUEUE PUT q x");
    end_next(f, open_session(f), "COMPLETE", "RESULT r");
    pass_seconds(f, 100);
    assert_int_equal(queue_info(f, " done: "), 4);
    assert_contains(run(f, "QUEUE ERRORS q"), "count: 1,");
    run(f, "QUEUE CANCEL q last");
    pass_seconds(f, 9);
    assert_int_equal(stored_in_batch(f), 6);
    pass_seconds(f, 60);
    assert_begins(run(f, "QUEUE BATCH q b"), "!330 NOTFOUND");
}

TEST(a_pending_batch_keeps_its_results_past_keep_count)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q KEEPCOUNT 2 KEEPDEADCOUNT 0");
    begin_batch(f);
    run(f, "QUEUE PUTMANY q JOBS raw a raw b raw c");
    for (int i = 0; i < 3; i++)
        end_next(f, open_session(f), "COMPLETE", "RESULT r");
    pass_seconds(f, 100);
    assert_int_equal(queue_info(f, " done: "), 4 + 2); /* The kept jobs do not displace newer ones. */
    assert_contains(run(f, "QUEUE RETRYMANY q"), "retried: 1,");
    end_next(f, open_session(f), "FAIL", "why DEAD");
    run(f, "QUEUE CANCEL q last");
    pass_seconds(f, 59);
    assert_int_equal(stored_in_batch(f), 6);
    pass_seconds(f, 60);
    assert_int_equal(queue_info(f, " done: "), 2);
    assert_int_equal(queue_info(f, " dead: "), 0);
}

TEST(a_batch_that_is_used_again_releases_its_earlier_jobs)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q KEEP 100000 KEEPDEAD 100000");
    begin_batch(f);
    run(f, "QUEUE CANCEL q last");
    pass_seconds(f, 61);
    run(f, "QUEUE PUTMANY q BATCH b JOBS raw 7 raw 8");
    end_next(f, open_session(f), "COMPLETE", "RESULT r");
    pass_seconds(f, 200);
    assert_int_equal(stored_in_batch(f), 2);
    assert_begins(run(f, "QUEUE BATCH q b"), "{total: 8, pending: 1, done: 5,");
}

TEST(a_batch_stays_open_while_its_producer_pauses)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q KEEPCOUNT 0");
    for (int i = 0; i < 4; i++) {
        run(f, "QUEUE PUT q x BATCH b");
        end_next(f, open_session(f), "COMPLETE", "RESULT r");
        pass_seconds(f, 50);
    }
    assert_int_equal(stored_in_batch(f), 4);
}

TEST(a_batch_that_never_finishes_keeps_a_bounded_number_of_jobs)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q KEEP 0 MAXJOBS 5");
    run(f, "QUEUE PUT q x BATCH b DELAY %d", HOUR_MS);
    for (int i = 0; i < 30; i++) {
        run(f, "QUEUE PUT q x BATCH b");
        end_next(f, session, "COMPLETE", "RESULT r");
    }
    pass_seconds(f, 20);
    assert_in_range(queue_info(f, " done: "), 5, 6);
}

TEST_WITH(level_3_removes_the_results_of_a_pending_batch, job_words_setup, coord_teardown)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q KEEP 0 KEEPDEAD 0");
    begin_batch(f);
    pass_seconds(f, 6);
    assert_int_equal(stored_in_batch(f), 1);
}

int main(void)
{
    return unit_run(job_words_setup_level_4, coord_teardown);
}
