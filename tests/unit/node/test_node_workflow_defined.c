/* test_node_workflow_defined.c - defined runs, named steps, undo steps and signal IDs, and what feature level 4
 * corrects where runs and jobs meet. */
#include "store/workflows/workflow.h"
#include "tests/support/workflow_words.h"
#include "tests/support/unit.h"

static long long session;

static int setup(void **state)
{
    workflow_words_setup(state);
    session = open_session(*state);
    return 0;
}

static void lose_worker(struct coord *f)
{
    run(f, "SESSION CLOSE %lld", session);
    session = open_session(f);
}

static struct held take_job(struct coord *f, const char *queue)
{
    struct held job = take(f, queue, session);
    assert_true(job.token != 0);
    return job;
}

static struct held resume(struct coord *f)
{
    return resume_job(f, take_job(f, "d"));
}

static struct held create(struct coord *f)
{
    run(f, "WORKFLOW CREATE d ID 1");
    return resume(f);
}

/* Starts the run w in the next job of the queue q. */
static struct held start(struct coord *f)
{
    return start_in(f, "w", take_job(f, "q"), session);
}

static void do_step(struct coord *f, struct held w, const char *step)
{
    assert_contains(with_run(f, w, "STEP", step), "state: 'running'");
    assert_string_equal(run(f, "WORKFLOW COMPLETE %s %lld %lld", w.name, w.token, number_after(f->text, "position: ")),
                        "OK");
}

#define assert_state(f, name, state, job_state)                                                                        \
    do {                                                                                                               \
        assert_invariants(f);                                                                                          \
        assert_begins(run(f, "WORKFLOW GET " name " BRIEF"), "{name: '" name "', state: '" state "'");                 \
        assert_contains(f->text, "job-state: '" job_state "'");                                                        \
    } while (0)

/* ---- Defined runs ---- */

TEST(a_run_is_created_once_and_its_job_follows_it)
{
    struct coord *f = *state;
    run(f, "WORKFLOW SIGNAL d:1 early");
    assert_string_equal(run(f, "WORKFLOW CREATE d ID 1 INPUT 5 TYPE int"), "{name: 'd:1', id: '1', new: 1}");
    assert_string_equal(run(f, "WORKFLOW CREATE d ID 1 INPUT other"), "{name: 'd:1', id: '1', new: 0}");
    assert_begins(run(f, "WORKFLOW START d:1 %lld", session), "!330 REFUSED");
    struct held job = take_job(f, "d"), w = resume_job(f, job);
    assert_contains(f->text, "input: '5', input-type: 'int'");
    assert_int_equal(resume_job(f, job).token, w.token);
    assert_begins(with_job(f, job, "COMPLETE", ""), "!330 REFUSED");
    assert_contains(with_run(f, w, "AWAIT", " * early SUSPEND"), "state: 'done'");
    assert_string_equal(with_run(f, w, "SLEEP", " * nap 100 SUSPEND"), "+SUSPENDED");
    coord_pass(f, 99);
    assert_state(f, "d:1", "idle", "delayed");
    coord_pass(f, 1);
    with_run(f, resume(f), "FINISH", " 2 RESULT all");
    assert_state(f, "d:1", "done", "done");
    assert_contains(run(f, "QUEUE GET d 1"), "result: 'all'");
}

TEST(a_plain_job_becomes_a_run)
{
    struct coord *f = *state;
    char first[FIELD_BYTES];
    run(f, "QUEUE PUT d old");
    struct held w = resume(f);
    assert_contains(f->text, "input: 'old'");
    strcpy(first, w.name);
    with_run(f, w, "FINISH", " 0");
    run(f, "QUEUE DELETE d");
    coord_pass(f, 1);
    run(f, "QUEUE PUT d new");
    assert_string_not_equal(resume(f).name, first);
    assert_contains(f->text, "input: 'new'");
}

TEST(a_run_knows_its_job_after_the_clock_was_set_back)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT d old");
    struct held old = resume(f);
    run(f, "QUEUE DELETE d FORCE");
    coord_run(f, &(struct coord_command){OP_JOBS_TIME, .n_nums = 2, .nums = {WALL_MS - HOUR_MS}});
    run(f, "QUEUE PUT d new");
    struct held w = resume(f);
    run(f, "WORKFLOW CANCEL %s", old.name);
    assert_string_equal(with_run(f, w, "FINISH", " 0"), "OK");
}

TEST(a_suspended_run_does_not_hold_a_unique_key)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT d first UNIQUE k");
    struct held w = resume(f);
    run(f, "QUEUE PUT d second UNIQUE k");
    with_run(f, w, "AWAIT", " * go SUSPEND");
    assert_contains(run(f, "WORKFLOW GET %s", w.name), "job-state: 'delayed'");
    with_run(f, resume(f), "AWAIT", " * go SUSPEND");
    assert_string_equal(run(f, "QUEUE PUT d third UNIQUE k REPLACE"), "['auto-3' 1]");
}

TEST(a_retry_replaces_a_deleted_job)
{
    struct coord *f = *state;
    do_step(f, create(f), " * a");
    run(f, "QUEUE DELETE d FORCE");
    run(f, "QUEUE PUT d other ID 1");
    assert_string_equal(run(f, "WORKFLOW RETRY d:1"), "1");
    resume(f);
    assert_begins(f->text, "!330 REFUSED workflow 'd:1' belongs to job 'run-");
    assert_contains(with_run(f, resume(f), "STEP", " * a"), "state: 'done'");
}

TEST(a_new_job_does_not_end_a_sleep)
{
    struct coord *f = *state;
    with_run(f, create(f), "SLEEP", " * nap 1000 SUSPEND");
    run(f, "QUEUE DELETE d FORCE");
    assert_string_equal(run(f, "WORKFLOW RETRY d:1"), "1");
    assert_string_equal(with_run(f, resume(f), "SLEEP", " * nap 1000 SUSPEND"), "+SUSPENDED");
}

TEST(the_job_dies_when_its_run_stops)
{
    struct coord *f = *state;
    with_run(f, create(f), "STEP", " * migrate IFINTERRUPTED STOP");
    lose_worker(f);
    assert_state(f, "d:1", "stopped", "dead");
}

TEST(a_run_without_progress_stops)
{
    struct coord *f = *state;
    run(f, "WORKFLOW CREATE d ID 1");
    for (int i = 0; i < 30; i++) {
        coord_pass(f, 1);
        struct held w = resume(f);
        run(f, "WORKFLOW STEP d:1 %lld * a KEY %d", w.token, i);
        run(f, "WORKFLOW COMPLETE d:1 %lld %d", w.token, i + 1);
        lose_worker(f);
    }
    for (coord_pass(f, 1); take(f, "d", session).token != 0; coord_pass(f, 1))
        lose_worker(f);
    assert_state(f, "d:1", "stopped", "dead");
    assert_contains(run(f, "QUEUE RETRY d 1"), "retry that workflow instead");
    assert_contains(run(f, "QUEUE REMOVE d 1"), "use WORKFLOW DELETE");
    run(f, "WORKFLOW RETRY d:1");
    assert_state(f, "d:1", "idle", "waiting");
}

/* ---- Named steps ---- */

TEST(named_steps_are_found_in_any_order)
{
    struct coord *f = *state;
    struct held w = create(f);
    do_step(f, w, " * install KEY a");
    with_run(f, w, "STEP", " * install KEY b");
    assert_begins(with_run(f, w, "STEP", " * install KEY c"), "!330 REFUSED step 2");
    lose_worker(f);
    do_step(f, w = resume(f), " * install KEY c");
    assert_contains(with_run(f, w, "STEP", " * install KEY a"), "state: 'done', attempt: 1");
    assert_contains(with_run(f, w, "FINISH", " 3"), "finishes without it");
    assert_contains(with_run(f, w, "STEP", " * install KEY b"), "{position: 2,");
    assert_contains(f->text, "attempt: 2");
    with_run(f, w, "COMPLETE", " 2");
    assert_contains(with_run(f, w, "PATCH", " install"), "{position: 4,");
    assert_string_equal(with_run(f, w, "FINISH", " 4"), "OK");
}

TEST(another_step_waits_for_the_one_that_blocks)
{
    struct coord *f = *state;
    with_run(f, create(f), "AWAIT", " * go SUSPEND");
    run(f, "QUEUE RETRY d 1");
    assert_string_equal(with_run(f, resume(f), "STEP", " * other SUSPEND"), "+SUSPENDED");
    run(f, "WORKFLOW SIGNAL d:1 go");
    do_step(f, resume(f), " * other");
}

TEST(steps_by_position_stay_in_order)
{
    struct coord *f = *state;
    with_run(f, create(f), "STEP", " * named");
    lose_worker(f);
    with_run(f, resume(f), "STEP", " 2 second");
    lose_worker(f);
    struct held w = resume(f);
    do_step(f, w, " * named");
    assert_begins(with_run(f, w, "STEP", " 3 third"), "!330 REFUSED step 2");
}

/* ---- Undo steps ---- */

/* Steps 1 and 3 are undo steps. */
static struct held register_two(struct coord *f, struct held w)
{
    with_run(f, w, "ONUNDO", " first");
    do_step(f, w, " * work");
    with_run(f, w, "ONUNDO", " second");
    return w;
}

TEST(undo_steps_run_in_reverse_order)
{
    struct coord *f = *state;
    struct held w = register_two(f, create(f));
    assert_begins(with_run(f, w, "STEP", " 3 second"), "!330 STEPMISMATCH");
    with_run(f, w, "ABORT", " broken");
    w = resume(f);
    assert_contains(f->text, "ending: 'failed'");
    assert_begins(with_run(f, w, "STEP", " 1 first"), "!330 STEPMISMATCH");
    assert_begins(with_run(f, w, "STEP", " * new"), "!330 STEPMISMATCH");
    assert_begins(with_run(f, w, "FINISH", " 3"), "!330 STEPMISMATCH");
    assert_begins(run(f, "WORKFLOW RETRY d:1 FROMSTEP 1"), "!330 REFUSED");
    do_step(f, w, " 3 second");
    lose_worker(f);
    assert_contains(with_run(f, w = resume(f), "STEP", " 3 second"), "state: 'done'");
    do_step(f, w, " 1 first");
    assert_state(f, "d:1", "failed", "dead");
    assert_contains(f->text, "error: 'broken'");

    assert_begins(run(f, "WORKFLOW SKIP d:1"), "!330 REFUSED");
    assert_begins(run(f, "WORKFLOW RETRY d:1 FROMSTEP 2"), "!330 REFUSED");
    assert_string_equal(run(f, "QUEUE RETRY d 1"), "1");
    do_step(f, resume(f), " * work");
}

TEST(a_run_that_is_done_undoes_nothing)
{
    struct coord *f = *state;
    assert_string_equal(with_run(f, register_two(f, create(f)), "FINISH", " 3"), "OK");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1"), "0");
    assert_state(f, "d:1", "done", "done");
}

TEST(a_cancellation_waits_for_the_running_step)
{
    struct coord *f = *state;
    struct held w = register_two(f, create(f));
    with_run(f, w, "STEP", " * slow");
    assert_string_equal(run(f, "QUEUE CANCEL d 1"), "1");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1"), "0");
    assert_begins(run(f, "WORKFLOW SIGNAL d:1 go"), "!330 REFUSED");
    assert_state(f, "d:1", "running", "active");
    assert_string_equal(with_run(f, w, "COMPLETE", " 4"), "OK");
    do_step(f, w = resume(f), " 3 second");
    do_step(f, w, " 1 first");
    assert_state(f, "d:1", "canceled", "canceled");
}

TEST(a_failed_undo_step_waits_for_a_person)
{
    struct coord *f = *state;
    with_run(f, register_two(f, create(f)), "ABORT", " broken");
    for (int i = 0; i < 2; i++) {
        struct held w = resume(f);
        assert_contains(with_run(f, w, "STEP", " 3 second"), "state: 'running'");
        with_run(f, w, "FAIL", " 3 stuck");
        assert_state(f, "d:1", "stopped", "dead");
        assert_contains(f->text, "undo step 'second' failed: stuck");
        assert_string_equal(run(f, "WORKFLOW %s d:1", i == 0 ? "RETRY" : "SKIP"), "1");
    }
    do_step(f, resume(f), " 1 first");
    assert_state(f, "d:1", "failed", "dead");
}

TEST(a_worker_that_gives_up_the_undo_steps_stops_the_run)
{
    struct coord *f = *state;
    with_run(f, register_two(f, create(f)), "ABORT", " broken");
    with_run(f, resume(f), "ABORT", " unknown");
    assert_state(f, "d:1", "stopped", "dead");
    run(f, "WORKFLOW RETRY d:1");
    struct held w = resume(f);
    do_step(f, w, " 3 second");
    with_run(f, w, "ABORT", " unknown");
    assert_state(f, "d:1", "stopped", "dead");
}

TEST(force_skips_the_undo_steps)
{
    struct coord *f = *state;
    struct held w = register_two(f, create(f));
    with_run(f, w, "STEP", " * slow");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1 FORCE"), "1");
    assert_state(f, "d:1", "canceled", "canceled");
    run(f, "WORKFLOW RETRY d:1");
    assert_contains(with_run(f, resume(f), "STEP", " * work"), "state: 'done'");
}

TEST(skipping_the_last_undo_step_does_not_retry_the_run)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x");
    struct held job = take_job(f, "q"), w = start_in(f, "w", job, session);
    with_run(f, w, "ONUNDO", " only");
    with_run(f, w, "ABORT", " broken");
    with_run(f, w = start_in(f, "w", job, session), "STEP", " 1 only");
    with_run(f, w, "FAIL", " 1 stuck");
    with_job(f, job, "FAIL", " stuck DEAD");
    run(f, "WORKFLOW SKIP w");
    start(f);
    assert_contains(f->text, "state: 'failed'");
}

/* ---- Signals ---- */

TEST(a_signal_with_an_id_counts_once)
{
    struct coord *f = *state;
    with_run(f, create(f), "AWAIT", " * go SUSPEND");
    assert_string_equal(run(f, "WORKFLOW SIGNAL d:1 go ID a"), "1");
    assert_string_equal(run(f, "WORKFLOW SIGNAL d:1 go ID a"), "2");
    run(f, "WORKFLOW RETRY d:1 FROMSTEP 1");
    assert_string_equal(run(f, "WORKFLOW SIGNAL d:1 go ID a"), "2");
    assert_string_equal(run(f, "WORKFLOW SIGNAL d:1 go ID b PAYLOAD new"), "0");
    struct held w = resume(f);
    assert_contains(with_run(f, w, "AWAIT", " * go"), "result: 'new'");
    with_run(f, w, "FINISH", " 1");
    assert_string_equal(run(f, "WORKFLOW SIGNAL d:1 go ID b"), "2");
}

TEST(a_second_approval_does_not_approve_the_next_build)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x");
    struct held w = start(f);
    do_step(f, w, " 1 build");
    with_run(f, w, "AWAIT", " 2 approved SUSPEND");
    run(f, "WORKFLOW SIGNAL w approved");
    run(f, "WORKFLOW SIGNAL w approved");
    run(f, "WORKFLOW RETRY w FROMSTEP 1");
    do_step(f, w = start(f), " 1 build");
    assert_string_equal(with_run(f, w, "AWAIT", " 2 approved"), "nil");
}

/* ---- Runs that WORKFLOW START has tied to a job ---- */

/* Step 1 is done, step 2 and the run have failed, and the job is dead. */
static void fail_in_job(struct coord *f, const char *options)
{
    struct held job = take_job(f, "q");
    struct held w =
        held_run(run(f, "WORKFLOW START w %lld QUEUE q ID %s TOKEN %lld%s", session, job.id, job.token, options));
    do_step(f, w, " 1 charge");
    with_run(f, w, "STEP", " 2 ship");
    with_run(f, w, "ABORT", " broken");
    with_job(f, job, "FAIL", " broken DEAD");
}

TEST(a_run_is_kept_while_its_job_can_be_retried)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ID j");
    fail_in_job(f, " KEEP 1");
    coord_pass(f, HOUR_MS / 2);
    assert_contains(run(f, "QUEUE RETRYMANY q"), "retried: 1");
    struct held job = take_job(f, "q"), w = start_in(f, "w", job, session);
    assert_contains(with_run(f, w, "STEP", " 1 charge"), "state: 'done'");
    do_step(f, w, " 2 ship");
    with_run(f, w, "FINISH", " 2");
    with_job(f, job, "COMPLETE", "");
    coord_pass(f, JOB_KEPT_MS_MIN);
    assert_string_equal(run(f, "WORKFLOW GET w"), "nil");
}

TEST(a_run_past_its_retention_is_new_for_another_job)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x");
    fail_in_job(f, " KEEP 1");
    coord_pass(f, JOB_KEPT_MS_MIN);
    run(f, "QUEUE PUT q y");
    do_step(f, start(f), " 1 charge");
}

TEST(a_run_leaves_a_newer_job_with_its_id_alone)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q old");
    with_run(f, start(f), "AWAIT", " 1 go SUSPEND");
    run(f, "QUEUE DELETE q FORCE");
    coord_pass(f, 1);
    assert_string_equal(run(f, "QUEUE PUT q new DELAY 1000"), "['auto-1' 1]");
    run(f, "WORKFLOW SIGNAL w go");
    run(f, "WORKFLOW DELETE w FORCE");
    assert_contains(run(f, "QUEUE GET q auto-1"), "state: 'delayed'");
}

TEST(a_lost_worker_costs_a_waiting_run_no_attempt)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ATTEMPTS 2");
    for (int i = 0; i < 5; i++) {
        assert_string_equal(with_run(f, start(f), "AWAIT", " 1 go"), "nil");
        lose_worker(f);
    }
    assert_state(f, "w", "idle", "waiting");
    run(f, "WORKFLOW SIGNAL w go");
    for (int i = 0; i < 2; i++) {
        with_run(f, start(f), "STEP", " 2 crash");
        lose_worker(f);
    }
    assert_state(f, "w", "idle", "dead");
}

TEST(a_nested_run_suspends_without_interrupting_its_parent)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q x ATTEMPTS 1");
    for (int i = 1; i <= 2 * WORKFLOW_INTERRUPTIONS_MAX; i++) {
        struct held job = take_job(f, "q");
        assert_contains(with_run(f, start_in(f, "w", job, session), "STEP", " 1 outer"), "state: 'running'");
        assert_string_equal(
            run(f, "WORKFLOW SLEEP inner %lld %d nap 10 SUSPEND", start_in(f, "inner", job, session).token, i),
            "+SUSPENDED");
        coord_pass(f, 10);
    }
    assert_state(f, "w", "idle", "waiting");
}

/* The run d:1 has an undo step, and executes the run `inner` in its step 2. */
static struct held nest(struct coord *f)
{
    struct held job = take_job(f, "d"), w = resume_job(f, job);
    with_run(f, w, "ONUNDO", " undo");
    with_run(f, w, "STEP", " * outer");
    return start_in(f, "inner", job, session);
}

TEST(an_ending_run_does_not_wait_for_a_nested_one)
{
    struct coord *f = *state;
    run(f, "WORKFLOW CREATE d ID 1");
    struct held inner = nest(f);
    run(f, "WORKFLOW CANCEL d:1");
    with_run(f, inner, "AWAIT", " 1 go SUSPEND");
    do_step(f, resume(f), " 1 undo");
}

TEST(deleting_a_nested_run_cancels_the_defined_one)
{
    struct coord *f = *state;
    run(f, "WORKFLOW CREATE d ID 1");
    with_run(f, nest(f), "AWAIT", " 1 go SUSPEND");
    run(f, "WORKFLOW DELETE inner FORCE");
    do_step(f, resume(f), " 1 undo");
    assert_state(f, "d:1", "canceled", "canceled");
}

TEST(a_retry_reaches_a_nested_run)
{
    struct coord *f = *state;
    run(f, "WORKFLOW CREATE d ID 1");
    with_run(f, nest(f), "ABORT", " broken");
    run(f, "WORKFLOW CANCEL d:1 FORCE");
    run(f, "WORKFLOW RETRY d:1");
    assert_true(nest(f).token != 0);
}

TEST(no_retry_or_undo_overlaps_the_job_of_a_schedule)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @yearly d NOOVERLAP");
    run(f, "SCHEDULE RUN s");
    struct held w = resume(f);
    with_run(f, w, "ONUNDO", " undo");
    run(f, "QUEUE DELETE d FORCE");
    run(f, "SCHEDULE RUN s");
    assert_contains(run(f, "WORKFLOW RETRY %s", w.name), "its schedule forbids overlaps");
    assert_contains(run(f, "WORKFLOW CANCEL %s", w.name), "its schedule forbids overlaps");
    struct held second = resume(f);
    with_run(f, second, "ABORT", " broken");
    assert_string_equal(run(f, "WORKFLOW RETRY %s", w.name), "1");
    assert_contains(run(f, "WORKFLOW RETRY %s", second.name), "its schedule forbids overlaps");
    assert_begins(run(f, "SCHEDULE RUN s"), "!330 REFUSED");
}

TEST(a_stopped_run_holds_up_its_schedule)
{
    struct coord *f = *state;
    run(f, "SCHEDULE SET s @yearly d NOOVERLAP");
    run(f, "SCHEDULE RUN s");
    struct held job = take_job(f, "d"), w = resume_job(f, job);
    with_run(f, w, "ONUNDO", " undo");
    with_job(f, job, "FAIL", " broken DEAD");
    assert_contains(run(f, "SCHEDULE RUN s"), "has stopped; retry or cancel that workflow");
    assert_string_equal(run(f, "WORKFLOW CANCEL %s", w.name), "1");
    w = resume(f);
    with_run(f, w, "STEP", " 1 undo");
    with_run(f, w, "COMPLETE", " 1");
    assert_contains(run(f, "SCHEDULE RUN s"), "s@run2@");
}

TEST(a_run_can_be_canceled_before_its_plain_job_is_taken)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT d x ID 1");
    run(f, "WORKFLOW SIGNAL d:1 go");
    assert_string_equal(run(f, "WORKFLOW CANCEL d:1"), "1");
    assert_contains(run(f, "WORKFLOW RESUME d 1 %lld", take_job(f, "d").token), "state: 'canceled'");
    assert_contains(run(f, "QUEUE GET d 1"), "state: 'canceled'");
    assert_invariants(f);
    assert_string_equal(run(f, "WORKFLOW RETRY d:1"), "1");
    assert_true(resume(f).token != 0);

    run(f, "WORKFLOW SIGNAL d:2 go");
    run(f, "WORKFLOW CANCEL d:2");
    assert_contains(run(f, "WORKFLOW CREATE d ID 2"), "was canceled before it started; retry it first");
    run(f, "WORKFLOW RETRY d:2");
    assert_contains(run(f, "WORKFLOW CREATE d ID 2"), "new: 1");
    assert_true(resume(f).token != 0);
    assert_invariants(f);
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
