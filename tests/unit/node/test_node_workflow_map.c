/* test_node_workflow_map.c - a map runs each item once within its window, and owns its jobs and child runs. */
#include "tests/support/workflow_words.h"
#include "tests/support/unit.h"

#define FOUR " ITEMS raw  a raw  b raw  c raw  d"
#define TWO_CHILDREN "child 2 CHILDREN SUSPEND ITEMS int  1 int  2"
#define CHECK_MS 60000

static long long session;

/* Takes the next job of a defined workflow, and resumes its run. */
static struct held resume(struct coord *f, const char *workflow)
{
    struct held job = take(f, workflow, session);
    assert_true(job.token != 0);
    return resume_job(f, job);
}

/* The run d:1 reaches the map m. */
static struct held begin(struct coord *f, bool has_undo, const char *map)
{
    session = open_session(f);
    run(f, "WORKFLOW CREATE d ID 1");
    struct held w = resume(f, "d");
    if (has_undo)
        with_run(f, w, "ONUNDO", " undo");
    run(f, "WORKFLOW MAP %s %lld m %s", w.name, w.token, map);
    return w;
}

static const char *get(struct coord *f)
{
    coord_pass(f, 0);
    assert_invariants(f);
    return run(f, "WORKFLOW GET d:1 BRIEF");
}

static struct held take_item(struct coord *f, const char *payload)
{
    coord_pass(f, 0);
    struct held job = take(f, "q", session);
    assert_true(job.token != 0 && field_is(f->text, "payload", payload));
    return job;
}

static void assert_no_job(struct coord *f, const char *queue)
{
    coord_pass(f, 0);
    assert_int_equal(take(f, queue, session).token, 0);
}

TEST(results_are_in_the_order_of_the_list)
{
    struct coord *f = *state;
    begin(f, false, "q 4 PARALLEL 2 SUSPEND" FOUR);
    assert_string_equal(f->text, "+SUSPENDED");
    run(f, "QUEUE CONFIG q KEEP 1");
    struct held a = take_item(f, "a"), b = take_item(f, "b");
    assert_no_job(f, "q");
    with_job(f, b, "COMPLETE", " RESULT 2 TYPE int");
    with_job(f, take_item(f, "c"), "COMPLETE", "");
    with_job(f, take_item(f, "d"), "COMPLETE", " RESULT 4");
    coord_pass(f, CHECK_MS);
    coord_reopen(f);
    assert_string_equal(run(f, "QUEUE GET q %s", b.id), "nil");
    assert_no_job(f, "d");
    with_job(f, a, "COMPLETE", " RESULT 1");
    assert_contains(get(f), "size: 4, pending: 0, open: 0, done: 4");
    assert_contains(with_run(f, resume(f, "d"), "MAP", " m q 4" FOUR), "state: 'done'");
    assert_no_job(f, "q");
    assert_contains(run(f, "WORKFLOW RESULTS d:1 1 COUNT 1"), "payload: 'a', type: 'raw', result: '1'");
    assert_contains(run(f, "WORKFLOW RESULTS d:1 1 INDEX 2 COUNT 1"), "result: '2', result-type: 'int'");
    assert_contains(run(f, "WORKFLOW RESULTS d:1 1 INDEX 3 COUNT 1"), "result: nil");
    assert_string_equal(run(f, "WORKFLOW RESULTS d:1 1 INDEX 5"), "[]");
}

TEST(an_empty_map_is_done_at_once)
{
    struct coord *f = *state;
    struct held w = begin(f, false, "q 0 SUSPEND");
    assert_contains(f->text, "state: 'done'");
    assert_string_equal(with_run(f, w, "FINISH", " 1"), "OK");
    assert_string_equal(run(f, "QUEUE INFO q"), "nil");
}

TEST(no_job_is_put_before_the_list_is_complete)
{
    struct coord *f = *state;
    struct held w = begin(f, false, "q 3 ITEMS raw  lost raw  lost");
    assert_contains(f->text, "state: 'loading'");
    assert_begins(with_run(f, w, "MAP", " m q 4 INDEX 4 ITEMS raw  gap"), "!330 REFUSED map 'm' has 2 of 4 items");
    assert_begins(with_run(f, w, "FINISH", " 1"), "!330 STEPMISMATCH");
    assert_no_job(f, "q");
    run(f, "SESSION CLOSE %lld", session);
    session = open_session(f);
    with_run(f, w = resume(f, "d"), "MAP", " m q 2 ITEMS raw  a");
    for (int repeat = 0; repeat < 2; repeat++)
        assert_string_equal(with_run(f, w, "MAP", " m q 2 INDEX 2 ITEMS raw  b"), "nil");
    take_item(f, "a");
    take_item(f, "b");
    assert_no_job(f, "q");
}

TEST(a_failure_stops_the_map_and_a_retry_repeats_only_the_rest)
{
    struct coord *f = *state;
    begin(f, false, "q 4 PARALLEL 3 SUSPEND" FOUR);
    struct held a = take_item(f, "a"), b = take_item(f, "b");
    with_job(f, a, "FAIL", " broken DEAD");
    assert_contains(get(f), "pending: 1, open: 1, done: 0, failed: 1, canceled: 1");
    assert_no_job(f, "d");
    assert_contains(run(f, "QUEUE RETRY q %s", a.id), "its parent");
    assert_string_equal(with_job(f, b, "COMPLETE", ""), "OK");
    assert_contains(get(f), "error: '1 of 4 items are done; item 1: broken'");
    with_run(f, resume(f, "d"), "ABORT", " why");
    assert_contains(run(f, "QUEUE RETRYMANY q"), "retried: 0, skipped: 1");

    assert_string_equal(run(f, "WORKFLOW RETRY d:1"), "1");
    struct held again = take_item(f, "a");
    assert_string_equal(again.id, a.id);
    with_job(f, again, "COMPLETE", "");
    with_job(f, take_item(f, "c"), "COMPLETE", "");
    with_job(f, take_item(f, "d"), "COMPLETE", "");
    assert_contains(get(f), "state: 'done'");
    assert_contains(f->text, "error: nil, key: '', map: {queue: 'q', size: 4, pending: 0, open: 0, done: 4");
}

TEST(tolerated_failures_can_be_retried_while_the_map_runs)
{
    struct coord *f = *state;
    with_run(f, begin(f, false, "q 4 PARALLEL 1 MAXFAILURES 3" FOUR), "RELEASE", " SUSPEND");
    assert_string_equal(run(f, "WORKFLOW RETRY d:1"), "0");
    struct held a = take_item(f, "a");
    with_job(f, a, "FAIL", " broken DEAD");
    struct held b = take_item(f, "b");
    assert_string_equal(run(f, "QUEUE CANCEL q %s", b.id), "1");
    struct held c = take_item(f, "c");
    assert_string_equal(run(f, "QUEUE RETRY q %s", a.id), "1");
    assert_contains(run(f, "QUEUE RETRY q %s", b.id), "its map has too many unfinished items");
    with_job(f, c, "COMPLETE", "");
    with_job(f, take_item(f, "a"), "COMPLETE", "");
    with_job(f, take_item(f, "d"), "COMPLETE", "");
    get(f);
    assert_contains(with_run(f, resume(f, "d"), "MAP", " m q 4"), "state: 'done'");
    assert_contains(run(f, "WORKFLOW RESULTS d:1 1 INDEX 2 COUNT 1"), "error: 'the job was canceled'");
}

TEST(a_retried_item_retries_its_failed_workflow)
{
    struct coord *f = *state;
    begin(f, false, "q 2 MAXFAILURES 0 SUSPEND ITEMS raw  a raw  b");
    struct held a = take_item(f, "a"), b = take_item(f, "b");
    with_run(f, start_in(f, "inner", a, session), "ABORT", " why");
    with_job(f, a, "FAIL", " why DEAD");
    with_run(f, resume_job(f, b), "ABORT", " why");
    get(f);
    with_run(f, resume(f, "d"), "ABORT", " why");
    run(f, "WORKFLOW RETRY d:1");
    assert_true(start_in(f, "inner", take_item(f, "a"), session).token != 0);
    assert_true(resume_job(f, take_item(f, "b")).token != 0);
}

TEST(a_cancellation_ends_all_jobs)
{
    struct coord *f = *state;
    begin(f, false, "q 4 PARALLEL 2 SUSPEND" FOUR);
    struct held a = take_item(f, "a");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1"), "1");
    assert_begins(run(f, "WORKFLOW GET d:1"), "{name: 'd:1', state: 'canceled'");
    assert_contains(f->text, "job-state: 'canceled'");
    assert_begins(with_job(f, a, "COMPLETE", ""), "!330 STALETOKEN");
    assert_no_job(f, "q");
    run(f, "WORKFLOW RETRY d:1");
    take_item(f, "a");
    take_item(f, "b");
}

TEST(an_undo_step_waits_for_the_active_jobs)
{
    struct coord *f = *state;
    begin(f, true, "q 4 PARALLEL 3 SUSPEND" FOUR);
    struct held a = take_item(f, "a"), b = take_item(f, "b");
    run(f, "WORKFLOW CANCEL d:1");
    assert_no_job(f, "q");
    assert_string_equal(with_job(f, a, "COMPLETE", ""), "OK");
    assert_no_job(f, "d");
    assert_string_equal(with_job(f, b, "FAIL", " why DELAY 0"), "+waiting");
    assert_no_job(f, "q");
    struct held w = resume(f, "d");
    assert_contains(with_run(f, w, "STEP", " 1 undo"), "state: 'running'");
    with_run(f, w, "COMPLETE", " 1");
    assert_begins(get(f), "{name: 'd:1', state: 'canceled'");
}

TEST(a_rewound_map_runs_every_item_again)
{
    struct coord *f = *state;
    begin(f, false, "q 2 SUSPEND ITEMS raw  v1 raw  v1");
    with_job(f, take_item(f, "v1"), "COMPLETE", "");
    struct held late = take_item(f, "v1");
    assert_contains(run(f, "WORKFLOW RETRY d:1 FROMSTEP 1"), "REFUSED workers are running items of workflow 'd:1'");
    with_job(f, late, "RELEASE", "");
    assert_string_equal(run(f, "WORKFLOW RETRY d:1 FROMSTEP 1"), "1");
    with_run(f, resume(f, "d"), "MAP", " m q 2 SUSPEND ITEMS raw  v2 raw  v2");
    assert_begins(with_job(f, late, "COMPLETE", ""), "!330 STALETOKEN");
    assert_begins(run(f, "QUEUE RETRY q %s", late.id), "!330 REFUSED");
    take_item(f, "v2");
    take_item(f, "v2");
    assert_contains(get(f), "open: 2, done: 0");
}

TEST(a_full_queue_delays_the_items)
{
    struct coord *f = *state;
    run(f, "QUEUE CONFIG q MAXJOBS 1");
    run(f, "QUEUE PUT q other");
    begin(f, false, "q 1 SUSPEND ITEMS raw  a");
    assert_contains(get(f), "pending: 1, open: 0");
    with_job(f, take_item(f, "other"), "COMPLETE", "");
    coord_pass(f, 1000);
    take_item(f, "a");
}

TEST(a_deleted_queue_fails_the_open_items)
{
    struct coord *f = *state;
    begin(f, false, "q 2 PARALLEL 1 SUSPEND ITEMS raw  a raw  b");
    run(f, "QUEUE DELETE q FORCE");
    coord_pass(f, CHECK_MS);
    assert_contains(get(f), "0 of 2 items are done; item 1: the job was deleted with its queue");
    with_run(f, resume(f, "d"), "ABORT", " why");
    assert_string_equal(run(f, "QUEUE RETRY d 1"), "1");
    take_item(f, "a");
}

TEST(deleting_a_run_cancels_its_jobs)
{
    struct coord *f = *state;
    begin(f, true, "q 4 SUSPEND" FOUR);
    struct held a = take_item(f, "a");
    assert_string_equal(run(f, "WORKFLOW DELETE d:1 FORCE"), "1");
    assert_begins(with_job(f, a, "COMPLETE", ""), "!330 STALETOKEN");
    assert_no_job(f, "q");
    assert_string_equal(run(f, "QUEUE GET d 1"), "nil");
}

/* ---- Child runs ---- */

TEST(children_get_their_items_and_return_their_results)
{
    struct coord *f = *state;
    begin(f, false, TWO_CHILDREN);
    struct held first = resume(f, "child");
    assert_contains(f->text, "parent: 'd:1', input: '1', input-type: 'int'");
    struct held second = resume(f, "child");
    assert_begins(run(f, "WORKFLOW RETRY d:1 FROMSTEP 1"), "!330 REFUSED workflow 'd:1' has child runs");
    with_run(f, first, "FINISH", " 0 RESULT 7 TYPE int");
    with_run(f, second, "STEP", " * kept");
    with_run(f, second, "COMPLETE", " 1");
    with_run(f, second, "ABORT", " broken");
    assert_contains(get(f), "1 of 2 items are done; item 2: broken");
    with_run(f, resume(f, "d"), "ABORT", " why");
    assert_contains(run(f, "WORKFLOW RETRY %s", second.name), "its parent");

    run(f, "WORKFLOW RETRY d:1");
    struct held again = resume(f, "child");
    assert_string_equal(again.name, second.name);
    assert_contains(with_run(f, again, "STEP", " * kept"), "state: 'done'");
    with_run(f, again, "FINISH", " 1");
    assert_contains(get(f), "done: 2");
    assert_contains(run(f, "WORKFLOW RESULTS d:1 1 COUNT 1"), "result: '7', result-type: 'int'");
}

TEST(an_undo_step_waits_for_the_work_of_all_descendants)
{
    struct coord *f = *state;
    begin(f, true, TWO_CHILDREN);
    struct held in_step = resume(f, "child");
    with_run(f, in_step, "STEP", " * install");
    with_run(f, resume(f, "child"), "MAP", " m q 2 SUSPEND ITEMS raw  a raw  b");
    struct held a = take_item(f, "a");
    run(f, "WORKFLOW CANCEL d:1");
    assert_no_job(f, "q");
    assert_string_equal(with_job(f, a, "COMPLETE", ""), "OK");
    assert_no_job(f, "d");
    assert_string_equal(with_run(f, in_step, "COMPLETE", " 1"), "OK");
    assert_contains(get(f), "open: 0, done: 0, failed: 0, canceled: 2");
    assert_contains(with_run(f, resume(f, "d"), "STEP", " 1 undo"), "state: 'running'");
}

TEST(a_canceled_child_ends_when_it_loses_its_worker)
{
    struct coord *f = *state;
    begin(f, false, TWO_CHILDREN);
    with_run(f, resume(f, "child"), "STEP", " * install");
    run(f, "WORKFLOW CANCEL d:1");
    run(f, "SESSION CLOSE %lld", session);
    assert_begins(get(f), "{name: 'd:1', state: 'canceled'");
}

TEST(children_are_undone_before_their_parent_unless_forced)
{
    struct coord *f = *state;
    begin(f, true, TWO_CHILDREN);
    for (int i = 0; i < 2; i++) {
        struct held child = resume(f, "child");
        with_run(f, child, "ONUNDO", " inner");
        with_run(f, child, "AWAIT", " * go SUSPEND");
    }
    run(f, "WORKFLOW CANCEL d:1");
    struct held first = resume(f, "child"), second = resume(f, "child");
    with_run(f, first, "STEP", " 1 inner");
    with_run(f, first, "COMPLETE", " 1");
    with_run(f, second, "STEP", " 1 inner");
    assert_no_job(f, "d");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1 FORCE"), "1");
    assert_begins(with_run(f, second, "COMPLETE", " 1"), "!330 STALETOKEN");
    assert_begins(get(f), "{name: 'd:1', state: 'canceled'");
}

TEST(a_stopped_child_waits_for_a_person)
{
    struct coord *f = *state;
    begin(f, false, "child 1 CHILDREN SUSPEND ITEMS raw  a");
    struct held child = resume(f, "child");
    with_run(f, child, "STEP", " * migrate IFINTERRUPTED STOP");
    with_run(f, child, "RELEASE", " SUSPEND");
    coord_pass(f, 2 * CHECK_MS);
    assert_contains(get(f), "open: 1");
    assert_string_equal(run(f, "WORKFLOW SKIP %s", child.name), "1");
    with_run(f, resume(f, "child"), "FINISH", " 1");
    assert_contains(get(f), "done: 1");
}

TEST(a_child_without_a_job_is_still_undone)
{
    struct coord *f = *state;
    begin(f, false, "child 1 CHILDREN SUSPEND ITEMS raw  a");
    with_run(f, resume(f, "child"), "ONUNDO", " inner");
    run(f, "QUEUE DELETE child FORCE");
    run(f, "WORKFLOW CANCEL d:1");
    assert_contains(get(f), "open: 1");
    struct held child = resume(f, "child");
    with_run(f, child, "STEP", " 1 inner");
    with_run(f, child, "COMPLETE", " 1");
    assert_begins(get(f), "{name: 'd:1', state: 'canceled'");
}

TEST(a_child_that_was_retried_by_hand_does_not_run_twice)
{
    struct coord *f = *state;
    begin(f, false, "child 1 CHILDREN SUSPEND ITEMS raw  a");
    struct held child = resume(f, "child");
    run(f, "QUEUE DELETE child FORCE");
    coord_pass(f, CHECK_MS);
    with_run(f, resume(f, "d"), "ABORT", " why");
    run(f, "WORKFLOW RETRY %s", child.name);
    run(f, "WORKFLOW RETRY d:1");
    with_run(f, resume(f, "child"), "FINISH", " 0");
    assert_no_job(f, "child");
    assert_contains(get(f), "done: 1");
}

TEST(children_are_kept_as_long_as_their_parent)
{
    struct coord *f = *state;
    session = open_session(f);
    run(f, "WORKFLOW CREATE d ID 1 KEEP 10000");
    run(f, "QUEUE CONFIG child KEEPDEAD 1");
    with_run(f, resume(f, "d"), "MAP", " m child 1 MAXFAILURES 1 CHILDREN SUSPEND ITEMS raw  a");
    struct held child = resume(f, "child");
    with_run(f, child, "ABORT", " why");
    coord_pass(f, HOUR_MS / 2);
    assert_contains(run(f, "WORKFLOW GET %s", child.name), "job-state: 'dead'");
    with_run(f, resume(f, "d"), "FINISH", " 1");
    coord_pass(f, 10000);
    coord_pass(f, HOUR_MS);
    assert_string_equal(run(f, "WORKFLOW LIST"), "[nil []]");
    assert_string_equal(run(f, "QUEUE GET child %s", child.id), "nil");
}

TEST(an_item_cannot_wait_behind_its_own_run)
{
    struct coord *f = *state;
    session = open_session(f);
    run(f, "QUEUE CONFIG d ORDERED 1");
    run(f, "WORKFLOW CREATE d ID 1 GROUP g");
    struct held w = resume(f, "d");
    assert_contains(with_run(f, w, "MAP", " m d 2 CHILDREN SUSPEND ITEMS raw h a raw g b"),
                    "REFUSED item 2 of map 'm' would wait forever behind its own run");
    assert_string_equal(with_run(f, w, "MAP", " m d 2 CHILDREN SUSPEND ITEMS raw h a raw  b"), "+SUSPENDED");
}

int main(void)
{
    return unit_run(workflow_words_setup, coord_teardown);
}
