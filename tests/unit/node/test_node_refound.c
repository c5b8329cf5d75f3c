/* test_node_refound.c - the locks of a recovered cluster, on virtual time. */
#include "store/store_refound.h"
#include "tests/support/workflow_words.h"
#include "tests/support/unit.h"

static long long session;

static int setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_SERVED);
    return 0;
}

static struct refound_holds recover(struct coord *f, bool may_lack_writes)
{
    struct refound_holds holds;
    run(f, "SET clock now");
    const struct refound r = {.revision = store_revision(f->store) + 1000,
                              .identity = 1,
                              .conf = bytes_of_text("members"),
                              .may_lack_writes = may_lack_writes};
    assert_int_equal(store_refound(f->store, &r, &holds), 0);
    assert_invariants(f);
    f->events[0] = '\0';
    session = open_session(f);
    return holds;
}

static long long hold(struct coord *f, const char *request, int64_t ttl_ms)
{
    long long token = atoll(run(f, "LOCK ACQUIRE %s %" PRIu64, request, coord_open(f, "old", ttl_ms)));
    assert_true(token > 0);
    return token;
}

static bool can_lock(struct coord *f, const char *name, const char *options)
{
    bool is_granted = atoll(run(f, "LOCK ACQUIRE %s %lld%s", name, session, options)) > 0;
    assert_invariants(f);
    if (is_granted)
        run(f, "LOCK RELEASE %s %lld", name, session);
    return is_granted;
}

static void assert_free_after(struct coord *f, const char *name, const char *options, uint64_t ms)
{
    coord_pass(f, ms - 1);
    assert_false(can_lock(f, name, options));
    coord_pass(f, 1);
    assert_true(can_lock(f, name, options));
}

TEST(a_lock_stays_held_for_the_whole_ttl_of_its_session)
{
    struct coord *f = *state;
    long long token = hold(f, "deploy", 300000);
    coord_pass(f, 200000);
    struct refound_holds holds = recover(f, false);
    assert_int_equal(holds.n_locks, 1);
    assert_int_equal(holds.longest_ms, 300000);
    assert_true(can_lock(f, "other", ""));
    assert_contains(run(f, "GUARD deploy %lld SET k 1", token), "!");
    assert_free_after(f, "deploy", "", 300000);
}

TEST(neither_the_old_owner_nor_an_owner_of_the_same_name_gets_the_hold)
{
    struct coord *f = *state;
    assert_contains(run(f, "LOCK REQUEST deploy %lld OWNER ci TTL 60000", open_session(f)), "held");
    recover(f, false);
    assert_contains(run(f, "LOCK REQUEST deploy %lld OWNER ci TTL 60000", session), "!");
    assert_contains(run(f, "LOCK REQUEST deploy %lld OWNER recovery TTL 60000", session), "!");
    assert_string_equal(run(f, "LOCK RELEASE deploy OWNER recovery"), "0");
    assert_free_after(f, "deploy", "", 60000);
}

TEST(semaphores_and_shared_locks_admit_nobody)
{
    struct coord *f = *state;
    run(f, "LOCK ACQUIRE pool %" PRIu64 " PERMITS 1 OF 3", coord_open(f, "old", 20000));
    run(f, "LOCK ACQUIRE config %" PRIu64 " SHARED", coord_open(f, "old", 30000));
    assert_int_equal(recover(f, false).n_locks, 2);
    assert_free_after(f, "pool", " PERMITS 1 OF 3", 20000);
    assert_free_after(f, "config", " SHARED", 10000);
}

TEST(a_waiter_counts_only_if_writes_may_be_missing)
{
    struct coord *f = *state;
    for (int may_lack_writes = 0; may_lack_writes <= 1; may_lack_writes++) {
        hold(f, "deploy", 20000);
        run(f, "LOCK REQUEST deploy %" PRIu64 " OWNER ci TTL 90000 WAIT 5000 FIRSTLEASE 1000",
            coord_open(f, "old", 1000));
        recover(f, may_lack_writes);
        assert_free_after(f, "deploy", "", may_lack_writes ? 90000 : 20000);
    }
}

TEST(a_lock_that_the_copy_lacks_waits_for_the_grace_period)
{
    struct coord *f = *state;
    assert_int_equal(recover(f, true).grace_ms, 10000);
    coord_pass(f, 4000);
    long long waiter = block(run(f, "LOCK ACQUIRE new %lld WAIT 60000", open_session(f)));
    assert_free_after(f, "pool", " PERMITS 1 OF 3", 6000);
    assert_events(f, "granted %lld;", waiter);
}

TEST(the_grace_period_is_as_long_as_the_sessions_of_known_holders_and_workers)
{
    struct coord *f = *state;
    hold(f, "deploy", 60000);
    coord_open(f, "idle", HOUR_MS);
    assert_int_equal(recover(f, true).grace_ms, 60000);
    assert_free_after(f, "new", "", 60000);
    run(f, "QUEUE PUT q payload");
    take_token(f, (long long)coord_open(f, "worker", 25000));
    assert_int_equal(recover(f, false).grace_ms, 25000);
}

TEST(breaking_the_grace_period_frees_all_locks_of_the_recovery)
{
    struct coord *f = *state;
    hold(f, "deploy", 300000);
    recover(f, true);
    long long waiter = block(run(f, "LOCK ACQUIRE new %lld WAIT 60000", open_session(f)));
    assert_contains(run(f, "LOCK BREAK deploy"), "another 300 s; wait, or stop those clients and break the lock");
    assert_string_equal(run(f, "LOCK BREAK holdfast:recovery"), "1");
    f->events[0] = '\0';
    coord_pass(f, 0);
    assert_events(f, "granted %lld;", waiter);
    assert_true(can_lock(f, "deploy", ""));
}

TEST(one_lock_can_be_broken_after_the_grace_period)
{
    struct coord *f = *state;
    hold(f, "a", 300000);
    hold(f, "b", 300000);
    recover(f, false);
    assert_string_equal(run(f, "LOCK BREAK a"), "1");
    assert_true(can_lock(f, "a", ""));
    assert_false(can_lock(f, "b", ""));
}

TEST(a_client_cannot_start_a_grace_period)
{
    struct coord *f = *state;
    recover(f, false);
    assert_contains(run(f, "LOCK REQUEST holdfast:recovery %lld OWNER recovery TTL 60000", session), "held");
    assert_true(can_lock(f, "other", ""));
}

TEST(a_second_recovery_keeps_the_holds_of_the_first)
{
    struct coord *f = *state;
    hold(f, "deploy", 60000);
    run(f, "LOCK REQUEST long %" PRIu64 " OWNER ci TTL 90000", coord_open(f, "old", 1000));
    recover(f, true);
    coord_pass(f, 10000);
    recover(f, false);
    assert_free_after(f, "new", "", 50000);
    assert_free_after(f, "long", "", 30000);
}

TEST(the_lock_of_a_canceled_run_passes_to_the_recovery)
{
    struct coord *f = *state;
    struct held holder = held_run(run(f, "WORKFLOW START holder %" PRIu64, coord_open(f, "worker", 20000)));
    with_run(f, holder, "LOCK", " prod");
    recover(f, true);
    assert_contains(run(f, "LOCK INFO prod"), "owner: 'holder'");
    run(f, "WORKFLOW CANCEL holder");
    assert_contains(run(f, "LOCK INFO prod"), "owner: 'recovery'");
    assert_free_after(f, "prod", "", 20000);
}

TEST(a_run_waits_for_the_old_holder_of_its_lock)
{
    struct coord *f = *state;
    hold(f, "prod", 300000);
    struct held waiter = held_run(run(f, "WORKFLOW START waiter %" PRIu64, coord_open(f, "worker", 20000)));
    with_run(f, waiter, "LOCK", " prod");
    recover(f, false);
    for (int i = 0; i < 299; i++) {
        coord_pass(f, 1000);
        run(f, "SET clock now");
    }
    assert_contains(run(f, "LOCK LIST MATCH prod"), "waiters: 1, owner: 'recovery'");
    coord_pass(f, 1000);
    assert_contains(run(f, "LOCK LIST MATCH prod"), "waiters: 0, owner: 'waiter'");
}

TEST(no_old_work_starts_during_the_grace_period)
{
    struct coord *f = *state;
    run(f, "QUEUE PUT q payload");
    run(f, "SCHEDULE SET s @daily q");
    run(f, "WORKFLOW START old %" PRIu64, coord_open(f, "worker", 20000));
    assert_int_equal(recover(f, false).grace_ms, 20000);
    assert_true(held_run(run(f, "WORKFLOW START new %lld", session)).token > 0);
    coord_pass(f, 19999);
    assert_contains(run(f, "WORKFLOW START old %lld", session), "TRYAGAIN");
    assert_contains(run(f, "QUEUE RESUME q RECOVERED"), "TRYAGAIN");
    assert_contains(run(f, "SCHEDULE RESUME s"), "TRYAGAIN");
    coord_pass(f, 1);
    assert_true(held_run(run(f, "WORKFLOW START old %lld", session)).token > 0);
    assert_string_equal(run(f, "QUEUE RESUME q RECOVERED"), "1");
    assert_string_equal(run(f, "SCHEDULE RESUME s"), "1");
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
