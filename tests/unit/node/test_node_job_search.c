/* test_node_job_search.c - finding jobs, runs and workers, and canceling jobs in bulk. */
#include "tests/support/job_words.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

/* The values of all fields `label` in a reply, each followed by a blank. */
static void append_values(char *to, size_t cap, const char *reply, const char *label)
{
    for (const char *at = reply; (at = strstr(at, label)) != NULL;) {
        at += strlen(label);
        snprintf(to + strlen(to), cap - strlen(to), "%.*s ", (int)strcspn(at, "'"), at);
    }
}

/* The IDs on all pages of QUEUE JOBS. */
static const char *all_ids(struct coord *f, const char *options, int *ret_pages)
{
    static char ids[1024];
    char cursor[64] = "0";
    ids[0] = '\0';
    *ret_pages = 0;
    do {
        run(f, "QUEUE JOBS q BRIEF CURSOR %s %s", cursor, options);
        assert_int_equal(sscanf(f->text, "['%63[^']", cursor), 1);
        append_values(ids, sizeof ids, f->text, "{id: '");
        ++*ret_pages;
    } while (strcmp(cursor, "0") != 0);
    return ids;
}

static const char *ids(struct coord *f, const char *options)
{
    return all_ids(f, options, &(int){0});
}

static void finish(struct coord *f, long long session, const char *id, const char *verb, const char *words)
{
    long long token = number_after(run(f, "QUEUE TAKE q %lld", session), "token: ");
    assert_int_not_equal(run(f, "QUEUE %s q %s %lld %s", verb, id, token, words)[0], '!');
}

TEST(reverse_pages_begin_with_the_newest_job)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ID later DELAY 100000");
    assert_string_equal(ids(f, "STATE waiting REVERSE"), "");
    assert_string_equal(ids(f, "STATE dead REVERSE"), "");
    for (int i = 1; i <= 5; i++) {
        run(f, "QUEUE PUT q x ID j%d", i);
        coord_pass(f, i % 2);
    }
    assert_string_equal(ids(f, "STATE waiting REVERSE COUNT 2"), "j5 j4 j3 j2 j1 ");
    assert_begins(run(f, "QUEUE JOBS q BATCH b REVERSE"), "!");
}

TEST(jobs_that_a_batch_keeps_are_the_oldest)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "QUEUE CONFIG q KEEP 6000");
    run(f, "QUEUE PUT q x ID open BATCH b DELAY 1000000");
    for (int i = 0; i < 4; i++) {
        char id[] = {(char)('a' + i), '\0'};
        run(f, "QUEUE PUT q x ID %s BATCH b", id);
        finish(f, session, id, "COMPLETE", "RESULT r");
        for (int s = 0; i == 1 && s < 10; s++)
            coord_pass(f, 1000);
    }
    assert_string_equal(ids(f, "STATE done"), "c d a b ");
    assert_string_equal(ids(f, "STATE done REVERSE COUNT 1"), "d c b a ");
}

TEST(a_search_examines_each_text_of_a_job)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q BACKOFF 0");
    run(f, "QUEUE PUT q x ID failed");
    finish(f, open_session(f), "failed", "FAIL", "no-aaaB-here");
    run(f, "QUEUE PUT q x ID aab");
    run(f, "QUEUE PUT q xAAB ID payload");
    run(f, "QUEUE PUT q x ID group GROUP aabx");
    run(f, "QUEUE PUT q x ID batch BATCH aab");
    run(f, "QUEUE PUT q aa ID other");
    assert_string_equal(ids(f, "STATE waiting SEARCH aAb COUNT 2"), "failed aab payload group batch ");
    assert_string_equal(ids(f, "STATE waiting SEARCH aab MATCH no-*"), "failed ");
    assert_string_equal(ids(f, "STATE waiting SEARCH *"), "");
}

TEST(a_long_search_returns_a_cursor)
{
    struct coord *f = *state;
    int n_pages;
    run(f, "QUEUE PUT q needle ID first");
    for (int i = 0; i < 2000; i++)
        run(f, "QUEUE PUTMANY q JOBS raw x raw x raw x raw x raw x raw x raw x raw x raw x raw x");
    run(f, "QUEUE PUT q needle ID last");
    assert_string_equal(all_ids(f, "STATE waiting REVERSE SEARCH needle", &n_pages), "last first ");
    assert_in_range(n_pages, 2, 100);
}

TEST(a_bulk_cancellation_spares_jobs_that_are_put_meanwhile)
{
    struct coord *f = *state;
    char cursor[64];
    run(f, "QUEUE PUTMANY q JOBS raw red raw blue raw red raw red");
    assert_contains(run(f, "QUEUE CANCELMANY q waiting SEARCH red COUNT 2"), "canceled: 2");
    assert_int_equal(sscanf(f->text, "{cursor: '%63[^']", cursor), 1);
    run(f, "QUEUE PUT q red ID new");
    assert_string_equal(run(f, "QUEUE CANCELMANY q waiting SEARCH red CURSOR %s", cursor),
                        "{cursor: '0', canceled: 1}");
    assert_string_equal(ids(f, "STATE waiting"), "auto-2 new ");
    assert_begins(run(f, "QUEUE CANCELMANY q dead"), "ERR the state must be");
    assert_string_equal(run(f, "QUEUE CANCELMANY missing waiting"), "{cursor: '0', canceled: 0}");
    assert_string_equal(run(f, "QUEUE INFO missing"), "nil");
}

TEST(a_bulk_cancellation_cancels_the_runs_of_its_jobs)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ID before");
    run(f, "WORKFLOW CREATE q ID run");
    run(f, "QUEUE PUT q x ID after");
    assert_contains(run(f, "QUEUE CANCELMANY q waiting"), "canceled: 3");
    assert_contains(run(f, "WORKFLOW GET q:run BRIEF"), "state: 'canceled'");
    assert_string_equal(ids(f, "STATE canceled"), "before run after ");
}

TEST(workers_are_the_sessions_that_hold_or_await_a_job)
{
    struct coord *f = *state;
    char expected[200];
    long long busy = (long long)coord_open(f, "busy", HOUR_MS), idle = (long long)coord_open(f, "idle", HOUR_MS);
    assert_string_equal(run(f, "QUEUE WORKERS q"), "[]");
    run(f, "QUEUE PUTMANY q JOBS raw x raw x");
    for (int i = 0; i < 3; i++)
        run(f, "QUEUE TAKE q %lld WAIT 1000", busy);
    block(run(f, "QUEUE TAKEANY %lld WAIT 1000 UNTILEMPTY QUEUES other q", idle));
    block(run(f, "QUEUE WAIT q auto-1 1000"));
    snprintf(expected, sizeof expected,
             "[{session: %lld, name: 'busy', active: 2, idle: 1} {session: %lld, name: 'idle', active: 0, idle: 1}]",
             busy, idle);
    assert_string_equal(run(f, "QUEUE WORKERS q"), expected);
}

static const char *run_names(struct coord *f, const char *options)
{
    static char names[1024];
    long long cursor = 0;
    names[0] = '\0';
    do {
        cursor = number_after(run(f, "WORKFLOW LIST RECENT COUNT 2 CURSOR %lld %s", cursor, options), "[");
        append_values(names, sizeof names, f->text, "{name: '");
    } while (cursor != 0);
    return names;
}

TEST(recent_runs_are_paged_searched_and_counted)
{
    struct coord *f = *state;
    long long session = open_session(f);
    run(f, "WORKFLOW CREATE a ID 1");
    run(f, "WORKFLOW ABORT a:2 %lld Disk", number_after(run(f, "WORKFLOW START a:2 %lld", session), "token: "));
    run(f, "WORKFLOW AWAIT b:3 %lld 1 approved", number_after(run(f, "WORKFLOW START b:3 %lld", session), "token: "));
    run(f, "WORKFLOW CREATE disk ID 4");
    assert_string_equal(run_names(f, "STATE idle"), "disk:4 a:1 ");
    assert_string_equal(run_names(f, "SEARCH :"), "disk:4 b:3 a:2 a:1 ");
    assert_string_equal(run_names(f, "SEARCH disk"), "disk:4 a:2 ");
    assert_string_equal(run_names(f, "AWAITING"), "b:3 ");
    assert_string_equal(run(f, "WORKFLOW COUNTS PREFIX a:"),
                        "{pending: 0, running: 0, idle: 1, stopped: 0, done: 0, failed: 1, canceled: 0}");
    assert_begins(run(f, "WORKFLOW LIST SEARCH disk"), "!");
}

TEST(a_map_lists_its_failed_items)
{
    struct coord *f = *state;
    long long session = open_session(f), token = number_after(run(f, "WORKFLOW START w %lld", session), "token: ");
    char id[300];
    run(f, "WORKFLOW MAP w %lld m q 3 MAXFAILURES 3 ITEMS raw a a raw b b raw c c", token);
    assert_int_equal(sscanf(strstr(run(f, "WORKFLOW RESULTS w 1 INDEX 2 COUNT 1"), "job: '"), "job: '%299[^']", id), 1);
    run(f, "QUEUE CANCEL q %s", id);
    assert_begins(run(f, "WORKFLOW RESULTS w 1 FAILED"), "[{index: 2, state: 'canceled'");
    assert_null(strstr(f->text, "index: 3"));
    assert_string_equal(run(f, "WORKFLOW RESULTS w 1 COUNT 1 FAILED"), "[]");
}

TEST_WITH(level_3_has_none_of_the_options, job_words_setup, coord_teardown)
{
    struct coord *f = *state;
    const char *const commands[] = {"QUEUE JOBS q STATE dead REVERSE", "QUEUE JOBS q STATE dead SEARCH x",
                                    "WORKFLOW LIST RECENT CURSOR 0", "WORKFLOW COUNTS PREFIX a"};
    for (size_t i = 0; i < countof(commands); i++)
        assert_begins(run(f, "%s", commands[i]), "!");
}

int main(void)
{
    return unit_run(job_words_setup_level_4, coord_teardown);
}
