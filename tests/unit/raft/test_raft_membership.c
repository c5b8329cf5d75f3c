/* test_raft_membership.c - the members change while entries are written and nodes die. */
#include "tests/support/replica_fixture.h"
#include <stdio.h>

#define WAIT_MS 20000
#define SHORT_LOGS .keep_entries = 20, .keep_bytes = 10000

static int change(enum change_kind kind, uint64_t id)
{
    return change_at(leader(), (struct replica_change){.kind = kind, .id = id});
}

static int change_address(enum change_kind kind, uint64_t id, const char *address)
{
    struct replica_change c = {.kind = kind, .id = id};
    strcpy(c.address, address);
    return change_at(leader(), c);
}

/* Retries while another change is in progress, the learner is behind, or leadership moves. */
static void do_change(enum change_kind kind, uint64_t id)
{
    await(try_change(kind, id), WAIT_MS);
}

static void join(uint64_t id)
{
    do_change(CHANGE_ADD, id);
    start(id);
}

static size_t n_voters(void)
{
    struct replica_status s = status(leader());
    size_t n = 0;
    for (size_t i = 0; i < s.n_members; i++)
        n += s.members[i].member.voter;
    return n;
}

/* ---- Joining and leaving ---- */

TEST_SEEDS(three_become_five_and_three_again, 10)
{
    begin();
    for (uint64_t id = 4; id <= 5; id++) {
        propose_many(20, ENTRY_BYTES);
        join(id);
        propose_many(20, ENTRY_BYTES);
        do_change(CHANGE_PROMOTE, id);
    }
    await(all_agree(), WAIT_MS);
    assert_int_equal(n_voters(), 5);
    for (uint64_t id = 1; id <= 2; id++) {
        do_change(CHANGE_REMOVE, id); /* The leader first transfers leadership. */
        propose_many(20, ENTRY_BYTES);
    }
    await(all_agree(), WAIT_MS);
    assert_true(n_voters() == 3 && status(leader()).n_members == 3);
    await(node(1)->expelled && node(2)->expelled, 2000);
    assert_non_null(strstr(node(1)->exit_why, "removed"));
}

TEST(an_invalid_change_is_rejected_with_a_reason)
{
    begin();
    assert_int_equal(change(CHANGE_ADD, 2), CHANGE_EEXISTS);
    assert_int_equal(change(CHANGE_REMOVE, 4), CHANGE_ENOENT);
    assert_int_equal(change(CHANGE_PROMOTE, 2), CHANGE_EALREADY);
    assert_int_equal(change(CHANGE_REMOVE, 1), CHANGE_EHANDOVER);
    assert_int_equal(change(CHANGE_DEMOTE, 1), CHANGE_EHANDOVER);
    assert_int_equal(change_address(CHANGE_ADD, 4, "n2"), CHANGE_EEXISTS);
    assert_non_null(strstr(last_change.why, "node 2"));
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "n2"), CHANGE_EEXISTS);
    assert_int_equal(change_at(2, (struct replica_change){.kind = CHANGE_ADD, .id = 4}), CHANGE_ENOTLEADER);
}

TEST(a_dry_run_changes_nothing)
{
    begin();
    assert_int_equal(change_at(1, (struct replica_change){.kind = CHANGE_ADD, .dry_run = true}), 0);
    assert_true(last_change.id == 4 && last_change.index == 0 && status(1).n_members == 3);
}

TEST(one_change_at_a_time)
{
    begin();
    assert_int_equal(change(CHANGE_ADD, 4), 0);
    assert_int_equal(change(CHANGE_ADD, 5), CHANGE_EBUSY);
    assert_non_null(strstr(last_change.why, "add node 4"));
    do_change(CHANGE_ADD, 5);
    assert_int_equal(status(1).n_members, 5);
}

TEST(a_learner_that_is_behind_is_not_promoted)
{
    begin();
    do_change(CHANGE_ADD, 4);
    run_ms(1000);
    assert_int_equal(change(CHANGE_PROMOTE, 4), CHANGE_EBEHIND);
    assert_int_equal(change(CHANGE_DEMOTE, 4), CHANGE_EALREADY);
    start(4);
    do_change(CHANGE_PROMOTE, 4);
    await(all_agree(), WAIT_MS);
    assert_int_equal(n_voters(), 4);
}

TEST_SEEDS(an_uncommitted_change_is_undone, 10)
{
    begin();
    isolate(1);
    assert_int_equal(change(CHANGE_ADD, 4), 0);
    assert_int_equal(status(1).n_members, 4);
    await(has_leader_other_than(1), ELECTED_MS);
    propose_many(3, ENTRY_BYTES);
    net_heal();
    await(all_agree(), WAIT_MS);
    assert_int_equal(status(1).n_members, 3);
    join(5);
    do_change(CHANGE_PROMOTE, 5);
    await(all_agree(), WAIT_MS);
}

TEST_SEEDS(a_node_joins_by_a_snapshot_despite_a_power_cut, 5)
{
    begin(SHORT_LOGS);
    fill_state(300000);
    checkpoint_all();
    join(4);
    run_ms(random_below(300));
    cut_power(4);
    start(4);
    propose_many(50, ENTRY_BYTES);
    do_change(CHANGE_PROMOTE, 4);
    await(all_agree(), WAIT_MS);
    assert_true(status(4).first > 1);
    assert_int_equal(n_voters(), 4);
}

/* The node applies its whole log again. That log begins with configurations that lack the node. */
TEST(a_node_that_joined_restarts_from_its_log)
{
    begin();
    join(4);
    do_change(CHANGE_PROMOTE, 4);
    do_change(CHANGE_DEMOTE, 4);
    await(all_agree(), WAIT_MS);
    run_ms(100);
    lose_state(4);
    start(4);
    assert_true(status(4).applied == 0 && !status(4).awaits_state);
    await(all_agree(), WAIT_MS);
}

TEST_SEEDS(a_voter_that_lags_follows_a_leader_that_joined_meanwhile, 6)
{
    begin(.keep_entries = seed % 2 == 0 ? 5 : 1000); /* Node 2 catches up from a snapshot, or from the log. */
    isolate(2);
    join(4);
    do_change(CHANGE_PROMOTE, 4);
    write_and_compact();
    elect(4);
    cut_power(3);
    net_heal();
    propose_many(5, ENTRY_BYTES);
    await(n_writes(2) == COMPACTED_ENTRIES + 5, WAIT_MS); /* A commit needs three of four voters. */
    assert_int_equal(status(2).snapshots_installed, seed % 2 == 0);
    start(3);
    await(all_agree(), WAIT_MS);
}

/* ---- IDs are never reused ---- */

static void add_and_remove_node_4(void)
{
    do_change(CHANGE_ADD, 4);
    do_change(CHANGE_REMOVE, 4);
}

static uint64_t next_id_at(uint64_t id)
{
    await(all_agree(), WAIT_MS);
    elect(id);
    await(change(CHANGE_ADD, 0) == 0, WAIT_MS);
    return last_change.id;
}

TEST(the_log_keeps_the_id_of_a_removed_node)
{
    begin();
    add_and_remove_node_4();
    run_ms(1000);
    assert_int_equal(change(CHANGE_ADD, 4), CHANGE_EEXISTS);
    assert_int_equal(next_id_at(2), 5);
}

TEST(a_snapshot_keeps_the_id_of_a_removed_node)
{
    begin(SHORT_LOGS);
    kill_node(2);
    add_and_remove_node_4();
    write_and_compact();
    start(2);
    assert_int_equal(next_id_at(2), 5);
    assert_int_equal(status(2).snapshots_installed, 1);
}

/* The state reaches the disk before the log and the file "known" do. */
TEST(a_power_cut_frees_no_id)
{
    begin();
    isolate(2);
    add_and_remove_node_4();
    node(2)->sync_us = 5000000;
    net_heal();
    await(status(2).commit >= last_change.index, WAIT_MS);
    checkpoint(2);
    cut_power(2);
    node(2)->sync_us = 0;
    start(2);
    assert_int_equal(next_id_at(2), 5);
}

/* ---- The quorum ---- */

TEST(a_change_that_would_lose_the_quorum_is_rejected)
{
    begin();
    kill_node(2);
    run_ms(500);
    assert_int_equal(change(CHANGE_REMOVE, 3), CHANGE_EQUORUM);
    assert_int_equal(change(CHANGE_DEMOTE, 3), CHANGE_EQUORUM);
    assert_int_equal(change(CHANGE_REMOVE, 1), CHANGE_EQUORUM); /* Before it transfers leadership in vain. */
    do_change(CHANGE_REMOVE, 2);
    assert_int_equal(n_voters(), 2);
    run_ms(500);
    start(2);
    await(node(2)->expelled, 2000);
}

/* As a stopped process does, node 2 keeps the leader's link, and acknowledges nothing. */
static void silence_node_2(void)
{
    cut_link(2, 1);
    run_ms(10000);
    assert_true(leader() == 1 && replica_link_up(replica(1), 2));
}

TEST(a_silent_voter_does_not_count)
{
    begin();
    silence_node_2();
    assert_int_equal(change(CHANGE_REMOVE, 3), CHANGE_EQUORUM);
    do_change(CHANGE_REMOVE, 2);
}

TEST(a_silent_voter_delays_no_change)
{
    begin();
    cut_link(2, 1);
    join(4);
    silence_node_2();
    assert_int_equal(change(CHANGE_PROMOTE, 4), 0);
    do_change(CHANGE_REMOVE, 2);
}

TEST(a_voter_that_receives_a_snapshot_delays_every_change_but_its_removal)
{
    begin(SHORT_LOGS, .snapshot_bytes_per_s = 100000);
    kill_node(2);
    do_change(CHANGE_ADD, 4);
    fill_state(1000000);
    checkpoint_all();
    start(2);
    run_ms(5000);
    assert_int_equal(status(2).receiving.peer, 1);
    assert_int_equal(change(CHANGE_ADD, 5), CHANGE_ESETTLING);
    assert_int_equal(change(CHANGE_REMOVE, 2), 0);
}

TEST(the_last_voter_stays)
{
    begin(.n_nodes = 1);
    assert_int_equal(change(CHANGE_REMOVE, 1), CHANGE_ELAST);
    join(2);
    await(all_agree(), WAIT_MS);
    assert_int_equal(change(CHANGE_REMOVE, 1), CHANGE_ELAST); /* Node 2 is a learner. */
    do_change(CHANGE_PROMOTE, 2);
    do_change(CHANGE_REMOVE, 1);
    assert_true(leader() == 2 && n_voters() == 1);
    propose_many(5, ENTRY_BYTES);
    await(n_writes(2) == 5, WAIT_MS);
}

/* ---- Addresses ---- */

static char dialed[REPLICA_ADDRESS_MAX];
static unsigned n_dials;

static void note_dial_of_node_3(struct io *io, uint64_t peer, const char *address)
{
    (void)io;
    if (peer != 3)
        return;
    n_dials++;
    snprintf(dialed, sizeof dialed, "%s", address != NULL ? address : "nowhere");
}

TEST(a_joining_node_dials_a_moved_peer_only_at_the_address_in_its_handshake)
{
    struct frame_greeting g = {.from = 3, .start = 100, .incarnation = 5, .last = 1000, .configuration = 900};
    char why[FRAME_GREETING_TEXT_MAX + 1];
    begin();
    isolate(4); /* It receives no configuration. */
    start(4);
    run_ms(100);
    node(4)->ops.peer = note_dial_of_node_3;
    strcpy(g.peer, "moved:1");
    replica_judge(replica(4), &g, why);
    assert_int_equal(n_dials, 1);
    assert_string_equal(dialed, "moved:1");
}

TEST(an_address_changes)
{
    begin();
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "n1.1"), 0);
    run_ms(100);
    struct replica_status s = status(2);
    assert_string_equal(replica_status_member(&s, 1)->address, "n1.1");
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "n1.1"), CHANGE_EALREADY);
}

/* If the address were wrong, there would be no quorum to correct it. */
TEST(a_node_that_the_quorum_needs_cannot_move)
{
    begin();
    kill_node(2);
    run_ms(500);
    assert_int_equal(change_address(CHANGE_ADDRESS, 3, "elsewhere:1"), CHANGE_EQUORUM);
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "elsewhere:1"), CHANGE_EQUORUM);
    assert_int_equal(change_address(CHANGE_ADDRESS, 2, "elsewhere:1"), 0);
}

/* A node on another machine could not reach that address. */
TEST(a_lone_node_at_a_wildcard_address_must_move_before_a_remote_node_joins)
{
    begin(.n_nodes = 1);
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "0.0.0.0:7000"), 0);
    await(all_agree(), WAIT_MS);
    assert_int_equal(change_address(CHANGE_ADD, 0, "elsewhere:1"), CHANGE_EINVAL);
    assert_int_equal(change_address(CHANGE_ADD, 0, "127.0.0.1:7001"), 0);
    run_ms(100);
    assert_int_equal(change_address(CHANGE_ADDRESS, 1, "found:7000"), 0);
    run_ms(100);
    assert_int_equal(change_address(CHANGE_ADD, 0, "elsewhere:1"), 0);
}

int main(void)
{
    return unit_run(NULL, teardown_cluster);
}
