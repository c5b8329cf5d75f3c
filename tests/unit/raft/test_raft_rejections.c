/* test_raft_rejections.c - what a node does when peers reject it: see raft/rejections.h. Node 1 leads, and rejects
 * node 2. The simulator fails a test in which a node exits unexpectedly. */
#include "tests/support/replica_fixture.h"
#include "raft/rejections.h"
#include <stdcountof.h>

#define WAIT_MS 20000

static struct frame_greeting rejection_by_node_1(enum frame_refusal code)
{
    struct frame_greeting g = {.kind = FRAME_REFUSED, .code = code, .from = 1, .text = "an older copy"};
    replica_introduce(replica(1), &g);
    g.configuration += 100;
    return g;
}

/* As a peer does: once a second, for longer than the grace period. */
static void keep_rejecting(const struct frame_greeting *g)
{
    for (unsigned ms = 0; ms < 2 * REJECTIONS_GRACE_MS; ms += 1000) {
        replica_refused(replica(2), g->from, g);
        run_ms(1000);
    }
    assert_true(node(2)->up);
}

static void restart_node_2(void)
{
    run_ms(1000); /* It stores what it knows of its peers in the background. */
    kill_node(2);
    start(2);
    run_ms(1000);
}

/* Node 2 restarts and links to node 3 only. Node 1 reports an older copy of its directory. */
static void begin_dispute(void)
{
    begin();
    struct frame_greeting g = rejection_by_node_1(FRAME_REFUSED_LOST);
    cut_link(1, 2);
    cut_link(2, 1);
    restart_node_2();
    keep_rejecting(&g);
    assert_int_equal(replica_disputed_by(replica(2)), 1);
}

static void expect_no_leader(void)
{
    for (uint64_t end_us = world.now_us + 1000 * WAIT_MS; run_event(end_us);)
        assert_int_equal(leader(), 0);
}

TEST(one_peer_does_not_stop_a_node_with_a_majority)
{
    static const enum frame_refusal codes[] = {FRAME_REFUSED_MEMBER, FRAME_REFUSED_LOST, FRAME_REFUSED_DIRECTORY};
    begin();
    for (size_t i = 0; i < countof(codes); i++) {
        struct frame_greeting g = rejection_by_node_1(codes[i]);
        keep_rejecting(&g);
    }
    kill_node(1);
    await(leader() != 0, WAIT_MS);
}

TEST(a_twin_does_not_stop_an_isolated_node)
{
    begin();
    struct frame_greeting twin = rejection_by_node_1(FRAME_REFUSED_LOST), other_directory = twin;
    twin.identity += 2;
    other_directory.incarnation += 2;
    isolate(2);
    restart_node_2();
    keep_rejecting(&twin);
    keep_rejecting(&other_directory);
    assert_int_equal(replica_disputed_by(replica(2)), 0);
}

TEST(an_older_copy_without_a_majority_stops_for_good)
{
    begin();
    struct frame_greeting g = rejection_by_node_1(FRAME_REFUSED_LOST);
    isolate(2);
    restart_node_2();
    node(2)->disk_lost = true;          /* The simulator now permits the exit status of an expelled node. */
    replica_refused(replica(2), 1, &g); /* Once: the peer may go down afterward. */
    await(!node(2)->up, 2 * REJECTIONS_GRACE_MS);
    assert_true(node(2)->expelled);
    start(2);
    assert_true(!node(2)->up && node(2)->gone); /* The same status again. */
    assert_non_null(strstr(node(2)->exit_why, "an older copy"));
}

TEST(a_disputed_node_elects_nobody_even_after_a_restart)
{
    begin_dispute();
    kill_node(1);
    expect_no_leader();
    restart_node_2();
    expect_no_leader();
    net_heal();
    start(1);
    await(leader() != 0, WAIT_MS);
    run_ms(2000);
    assert_int_equal(replica_disputed_by(replica(2)), 1);
}

TEST(a_dispute_is_stored_when_the_disk_has_space_again)
{
    begin();
    struct frame_greeting g = rejection_by_node_1(FRAME_REFUSED_LOST);
    cut_link(1, 2);
    cut_link(2, 1);
    restart_node_2();
    fakedisk_room(node(2)->disk, 0);
    keep_rejecting(&g);
    assert_false(fakedisk_exists(node(2)->disk, "disputed", &(size_t){0}));
    fakedisk_room(node(2)->disk, UINT64_MAX);
    restart_node_2();
    assert_int_equal(replica_disputed_by(replica(2)), 1);
}

TEST(a_disputed_node_acknowledges_nothing)
{
    begin_dispute();
    elect(3);
    run_ms(2000);
    kill_node(1);
    assert_int_equal(propose_at(3), 0);
    assert_int_equal(read_at(3), 0);
    run_ms(WAIT_MS);
    assert_int_equal(n_writes(3), 0);
    assert_int_equal(reads.confirmed, 0);
}

TEST(a_dispute_ends_when_the_peer_accepts_the_node)
{
    begin_dispute();
    net_heal();
    await(all_agree(), WAIT_MS);
    run_ms(2000);
    restart_node_2();
    kill_node(leader() != 2 ? leader() : 3);
    await(leader() != 0, WAIT_MS);
}

int main(void)
{
    return unit_run(NULL, teardown_cluster);
}
