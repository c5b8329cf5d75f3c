/* test_raft_rejections.c - what a node does when peers reject it: see raft/rejections.h. */
#include "tests/support/raft_fixture.h"
#include "raft/rejections.h"

#define WAIT_MS 20000
#define IDENTITY 0x1234
#define TWIN_IDENTITY 0x5678

static uint64_t leader, accused, other;

static void begin_three(void)
{
    leader = begin(.n = 3, .seed = 13);
    agree(WAIT_MS);
    accused = leader % 3 + 1;
    other = accused % 3 + 1;
    for (uint64_t id = 1; id <= 3; id++)
        replica_set_identity(fakecluster_replica(c, id), IDENTITY);
}

static struct frame_greeting rejection_by(uint64_t id, enum frame_refusal code)
{
    struct frame_greeting g = {.kind = FRAME_REFUSED, .code = code, .from = id, .text = "an older copy"};
    replica_introduce(fakecluster_replica(c, id), &g);
    g.configuration += 100;
    return g;
}

/* As a peer does: once a second, for longer than the grace period. */
static void keep_rejecting(const struct frame_greeting *g)
{
    for (unsigned ms = 0; ms < 2 * REJECTIONS_GRACE_MS && fakecluster_runs(c, accused); ms += 1000) {
        replica_refused(fakecluster_replica(c, accused), g->from, g);
        fakecluster_run(c, 1000);
    }
}

static void restart_accused(void)
{
    fakecluster_run(c, 1000); /* It stores what it knows of its peers in the background. */
    fakecluster_kill(c, accused);
    assert_int_equal(fakecluster_start(c, accused, NULL), 0);
    fakecluster_run(c, 1000);
}

/* The accused restarts and links to the other follower only. The leader reports an older copy of its directory. */
static void dispute(void)
{
    struct frame_greeting g = rejection_by(leader, FRAME_REFUSED_LOST);
    fakecluster_cut(c, accused, leader, true);
    fakecluster_cut(c, leader, accused, true);
    restart_accused();
    keep_rejecting(&g);
    check(!fakecluster_expelled(c, accused));
    check(replica_disputed_by(fakecluster_replica(c, accused)) == leader);
}

TEST(one_peer_does_not_stop_a_node_with_a_majority)
{
    static const enum frame_refusal codes[] = {FRAME_REFUSED_MEMBER, FRAME_REFUSED_LOST, FRAME_REFUSED_DIRECTORY};
    begin_three();
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++) {
        struct frame_greeting g = rejection_by(leader, codes[i]);
        keep_rejecting(&g);
        check(!fakecluster_expelled(c, accused));
    }
    fakecluster_kill(c, leader);
    await(fakecluster_has_leader, NULL, WAIT_MS);
}

TEST(a_twin_does_not_stop_an_isolated_node)
{
    begin_three();
    struct frame_greeting twin = rejection_by(leader, FRAME_REFUSED_LOST), other_directory = twin;
    twin.identity = TWIN_IDENTITY;
    other_directory.incarnation += 2;
    fakecluster_isolate(c, accused, true);
    restart_accused();
    keep_rejecting(&twin);
    keep_rejecting(&other_directory);
    check(!fakecluster_expelled(c, accused));
    check(replica_disputed_by(fakecluster_replica(c, accused)) == 0);
}

TEST(an_older_copy_without_a_majority_stops_for_good)
{
    char error[256] = "";
    begin_three();
    struct frame_greeting g = rejection_by(leader, FRAME_REFUSED_LOST);
    fakecluster_isolate(c, accused, true);
    restart_accused();
    replica_refused(fakecluster_replica(c, accused), leader, &g); /* Once: the peer may go down afterwards. */
    fakecluster_run(c, 2 * REJECTIONS_GRACE_MS);
    check(fakecluster_expelled(c, accused));
    assert_int_equal(fakecluster_start(c, accused, error), REPLICA_EEXPELLED);
    assert_non_null(strstr(error, "an older copy"));
}

TEST(a_disputed_node_elects_nobody_even_after_a_restart)
{
    begin_three();
    dispute();
    fakecluster_kill(c, leader);
    check(!fakecluster_until(c, fakecluster_has_leader, NULL, WAIT_MS));
    restart_accused();
    check(!fakecluster_until(c, fakecluster_has_leader, NULL, WAIT_MS));
    fakecluster_heal(c);
    assert_int_equal(fakecluster_start(c, leader, NULL), 0);
    await(fakecluster_has_leader, NULL, WAIT_MS);
    fakecluster_run(c, 2000);
    check(replica_disputed_by(fakecluster_replica(c, accused)) == leader);
}

TEST(a_disputed_node_acknowledges_nothing)
{
    begin_three();
    dispute();
    assert_int_equal(replica_transfer(fakecluster_replica(c, leader), other), 0);
    fakecluster_run(c, 2000);
    check(fakecluster_leader(c) == other);
    fakecluster_kill(c, leader);
    assert_int_equal(fakecluster_propose(c, other, 100), 0);
    assert_int_equal(fakecluster_read(c, other), 0);
    fakecluster_run(c, WAIT_MS);
    check(fakecluster_counts(c)->acked == 0 && fakecluster_counts(c)->reads_answered == 0);
}

TEST(a_dispute_ends_when_the_peer_accepts_the_node)
{
    begin_three();
    dispute();
    fakecluster_heal(c);
    agree(WAIT_MS);
    fakecluster_run(c, 2000);
    restart_accused();
    fakecluster_kill(c, fakecluster_leader(c) != accused ? fakecluster_leader(c) : other);
    await(fakecluster_has_leader, NULL, WAIT_MS);
}

int main(void)
{
    return unit_run(NULL, clean);
}
