/* test_raft_state_fetch.c - a node that has lost its state, but not its log, term and vote, takes no part until it has
 * fetched the state of another node. */
#include "tests/support/replica_fixture.h"

#define WAIT_MS 20000
#define SEEDS 12
#define STATE_BYTES 750000 /* Several chunks. */

static uint64_t hurt, second, third; /* The seed decides which of them leads. */

static void assign_roles(void)
{
    hurt = 1 + seed % 3;
    second = 1 + hurt % 3;
    third = 1 + second % 3;
}

static void begin_compacted(size_t state_bytes)
{
    begin(.keep_entries = 10);
    assign_roles();
    fill_state(state_bytes);
    write_and_compact();
    for (uint64_t id = 1; id <= 3; id++)
        assert_true(status(id).first > 10);
}

static void expect_recovery(void)
{
    await(all_agree(), WAIT_MS);
    propose_many(20, ENTRY_BYTES);
    await(all_agree(), WAIT_MS);
}

/* ---- Fetching ---- */

TEST_SEEDS(a_lost_state_comes_back, SEEDS)
{
    begin_compacted(STATE_BYTES);
    struct replica_status before = status(hurt);
    lose_state(hurt);
    if (seed % 2 != 0)
        write_and_compact();
    start(hurt);
    assert_true(status(hurt).awaits_state && status(hurt).role == REPLICA_FOLLOWER && status(hurt).leader == 0);
    await(!status(hurt).awaits_state, WAIT_MS);
    assert_int_equal(status(hurt).states_fetched, 1);
    assert_true(status(hurt).term >= before.term && status(hurt).last >= before.last);
    expect_recovery();
}

TEST_SEEDS(a_node_fetches_nothing_during_its_backoff, SEEDS)
{
    begin_compacted(0);
    lose_state(hurt);
    start(hurt);
    replica_rest(replica(hurt), 5000);
    write_and_compact();
    run_ms(4000);
    assert_true(status(hurt).awaits_state && status(hurt).receiving.peer == 0);
    assert_non_null(strstr(status(hurt).awaits_words, "the next attempt is in"));
    expect_recovery();
    assert_int_equal(status(hurt).states_fetched, 1);
}

/* The cluster is idle, so only the transfer itself causes events between the heartbeats. */
TEST_SEEDS(a_state_arrives_at_the_configured_rate, 4)
{
    const size_t state_bytes = 5000000;
    begin(.keep_entries = 10, .snapshot_bytes_per_s = 4 * state_bytes);
    assign_roles();
    fill_state(state_bytes);
    write_and_compact();
    lose_state(hurt);
    run_ms(1000);
    uint64_t began_ms = now_ms();
    start(hurt);
    await(!status(hurt).awaits_state, WAIT_MS);
    assert_in_range(now_ms() - began_ms, 241, 749);
}

TEST_SEEDS(one_state_is_enough, SEEDS)
{
    begin_compacted(STATE_BYTES);
    lose_state(second);
    lose_state(third);
    start_all();
    expect_recovery();
}

TEST_SEEDS(without_any_state_all_nodes_wait_and_keep_their_logs, SEEDS)
{
    struct replica_status before[4];
    begin_compacted(0);
    for (uint64_t id = 1; id <= 3; id++) {
        before[id] = status(id);
        lose_state(id);
    }
    start_all();
    run_ms(WAIT_MS);
    for (uint64_t id = 1; id <= 3; id++) {
        struct replica_status s = status(id);
        assert_true(s.awaits_state && strlen(s.awaits_words) > 10);
        assert_true(s.first == before[id].first && s.last == before[id].last && s.applied == 0);
    }
}

TEST_SEEDS(a_state_from_before_the_log_is_not_fetched, SEEDS)
{
    begin_compacted(0);
    cut_power(second);
    write_and_compact();
    cut_power(third);
    lose_state(hurt);
    start(second);
    start(hurt);
    run_ms(10000);
    assert_true(status(hurt).awaits_state);
    assert_non_null(strstr(status(hurt).awaits_words, "is at index"));
    start(third);
    expect_recovery();
}

/* Only the node that has compacted its log still knows that those entries are committed, and that node cannot vote. */
TEST_SEEDS(a_node_without_a_state_reports_what_is_committed, SEEDS)
{
    begin_compacted(0);
    propose_many(100, 1000);
    await(all_agree(), WAIT_MS);
    checkpoint(hurt);
    run_ms(300);
    uint64_t first = status(hurt).first;
    cut_power(second);
    cut_power(third);
    lose_state(hurt);
    start(second);
    assert_true(status(second).applied + 1 < first);
    start(hurt);
    await(leader() != 0, WAIT_MS);
    propose_many(20, ENTRY_BYTES);
    start(third);
    expect_recovery();
}

/* ---- Membership ---- */

static int dry_run(enum change_kind kind, uint64_t id)
{
    return change_at(leader(), (struct replica_change){.kind = kind, .id = id, .dry_run = true});
}

/* The node sends messages, but it cannot vote. No change waits for it, and no change relies on it. */
TEST_SEEDS(a_node_without_a_state_does_not_count_for_the_quorum, SEEDS)
{
    begin(.keep_entries = 10, .snapshot_bytes_per_s = STATE_BYTES / 20);
    assign_roles();
    fill_state(STATE_BYTES);
    write_and_compact();
    lose_state(hurt);
    start(hurt);
    elect(second);
    elect(third);
    run_ms(ELECTED_MS);
    assert_true(status(hurt).receiving.peer != 0);
    assert_int_equal(dry_run(CHANGE_ADD, 0), 0);
    assert_int_equal(dry_run(CHANGE_REMOVE, second), CHANGE_EQUORUM);
    assert_int_equal(dry_run(CHANGE_REMOVE, hurt), 0);
}

/* The node that lost its state never receives the entries that name node 4. */
static void add_node_4_after_a_loss(bool removes_it)
{
    begin_compacted(0);
    lose_state(hurt);
    await(try_change(CHANGE_ADD, 4), WAIT_MS);
    if (removes_it)
        await(try_change(CHANGE_REMOVE, 4), WAIT_MS);
    write_and_compact();
    start(hurt);
}

TEST_SEEDS(a_state_keeps_the_id_of_a_removed_node, SEEDS)
{
    add_node_4_after_a_loss(seed % 2 == 0);
    await(!status(hurt).awaits_state, WAIT_MS);
    elect(hurt);
    await(try_change(CHANGE_REMOVE, 4), WAIT_MS);
    run_ms(500);
    assert_int_equal(dry_run(CHANGE_ADD, 0), 0);
    assert_int_equal(last_change.id, 5);
}

/* The snapshot waits until the file "known" has the ID of the removed node. */
TEST_SEEDS(a_state_arrives_once_the_disk_has_space_again, SEEDS)
{
    add_node_4_after_a_loss(true);
    struct fakedisk *disk = node(hurt)->disk;
    fakedisk_room(disk, fakedisk_used(disk));
    run_ms(3000);
    assert_true(status(hurt).awaits_state);
    fakedisk_room(disk, UINT64_MAX);
    await(!status(hurt).awaits_state, WAIT_MS);
}

/* ---- Faults during the transfer ---- */

TEST_SEEDS(the_power_fails_at_the_sender_or_the_receiver, SEEDS)
{
    begin_compacted(STATE_BYTES);
    lose_state(hurt);
    write_and_compact();
    start(hurt);
    if (seed % 3 == 0) {
        await(!status(hurt).awaits_state, WAIT_MS);
        fakedisk_power_off(node(hurt)->disk);
        cut_power(hurt);
        start(hurt);
    }
    for (int i = 0; i < 6; i++) {
        run_ms(random_below(150));
        cut_power(1 + random_below(3));
        run_ms(random_below(20));
        start_all();
    }
    expect_recovery();
}

TEST_SEEDS(a_corrupt_state_is_not_installed, SEEDS)
{
    begin_compacted(0);
    lose_state(hurt);
    node(hurt)->n_snapshots_to_corrupt = 2;
    start(hurt);
    await(!status(hurt).awaits_state, WAIT_MS);
    assert_int_equal(node(hurt)->n_snapshots_to_corrupt, 0);
    expect_recovery();
}

TEST_SEEDS(links_lose_frames_and_are_reset, SEEDS)
{
    begin_compacted(STATE_BYTES);
    lose_state(hurt);
    net_set_tap(lose_10_percent);
    start(hurt);
    for (int i = 0; i < 8; i++) {
        run_ms(random_below(100));
        reset_link(1 + random_below(3), hurt);
        reset_link(hurt, 1 + random_below(3));
    }
    net_set_tap(NULL);
    expect_recovery();
}

/* ---- A state that is known to be wrong ---- */

/* The snapshot would be quarantined in place of the wrong state, and the log would lack its entries. */
TEST_SEEDS(a_distrusted_node_installs_no_snapshot, SEEDS)
{
    begin_compacted(0);
    cut_power(hurt);
    write_and_compact();
    start(hurt);
    replica_distrust(replica(hurt));
    uint64_t applied = status(hurt).applied;
    run_ms(3000);
    assert_true(status(hurt).receiving.peer == 0 && status(hurt).applied == applied);
    lose_state(hurt);
    start(hurt);
    expect_recovery();
}

TEST_SEEDS(a_distrusted_leader_only_transfers_leadership, SEEDS)
{
    begin_compacted(0);
    uint64_t applied = status(1).applied;
    replica_distrust(replica(1));
    assert_false(replica_ready(replica(1)));
    assert_int_equal(propose_at(1), REPLICA_ENOTLEADER);
    assert_int_equal(read_at(1), REPLICA_ENOTLEADER);
    assert_int_equal(replica_transfer(replica(1), 0), 0);
    await(has_leader_other_than(1), ELECTED_MS);
    propose_many(50, ENTRY_BYTES);
    assert_int_equal(status(1).applied, applied);
    cut_power(leader());
    run_ms(5000);
    assert_int_equal(status(1).role, REPLICA_FOLLOWER);
}

int main(void)
{
    return unit_run(NULL, teardown_cluster);
}
