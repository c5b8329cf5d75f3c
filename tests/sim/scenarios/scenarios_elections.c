/* scenarios_elections.c - scenarios in which an election is hard to win. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/net.h"
#include "tests/sim/peek.h"

/* ---- The newest log has the oldest term ---- */

/* Sets scene.follower to a node that has just won a pre-vote and entered a new term. */
static bool has_candidate(void)
{
    for (int i = 0; i < n_nodes; i++) {
        const struct replica *r = replica_at(i);
        if (node_counts(&nodes[i]) && peek_candidate(r) && peek_vote(r) == id_of(i) && peek_term(r) > scene.term &&
            peek_term(r) > scene.killed_in_term[i]) {
            scene.follower = i;
            return true;
        }
    }
    return false;
}

/* An isolated leader appends entries, while the others advance by at least two terms without electing anybody. Only the
 * old leader can then win, and its pre-votes are rejected for their term until it learns the real one (guard G3). */
void newest_log_in_oldest_term(void)
{
    uint64_t last_term = scene.term + between(CHANCE_SCENARIOS, 2, 3);
    isolate_leader(-1);
    do {
        if (!await(has_candidate))
            return;
        scene.killed_in_term[scene.follower] = peek_term(replica_at(scene.follower));
        restart(scene.follower);
    } while (scene.killed_in_term[scene.follower] < last_term);
    keep_bare_majority();
    net_heal();
    expect(has_new_leader, "a majority with different terms and logs has no leader");
}

/* ---- The newest log is a learner's ---- */

static bool follower_has_change(void)
{
    return node_counts(&nodes[scene.follower]) && replica_last(replica_at(scene.follower)) >= scene.index;
}

/* Only the demoted node gets the entry that demotes it: the leader dies before it has written its own copy. The others
 * still need that node's vote, and cannot get it with their shorter logs. So the node must campaign as a learner.
 * The number of voters must be even, or the survivors would be no majority of the new configuration. */
void newest_log_on_learner(void)
{
    scene.follower = any_node_but(scene.leader);
    if (!demote_follower())
        return;
    settle();
    scene.follower = any_voter_but(scene.leader);
    keep_bare_majority();
    isolate_leader(scene.follower);
    nodes[scene.leader].slow_until_us = UINT64_MAX;
    bool is_staged = demote_follower() && await(follower_has_change);
    nodes[scene.leader].slow_until_us = 0;
    if (!is_staged)
        return;
    restart(scene.leader);
    net_heal();
    expect(has_new_leader, "a majority in which a learner has the newest log has no leader");
}

/* ---- Slow disks ---- */

#define SLOW_SYNC_US_MIN 200000
#define SLOW_SYNC_US_MAX 1500000 /* Five election timeouts. */
#define SLOW_ELECTION_SYNCS 30   /* Allows for several split votes. */

/* A fast candidate needs the votes of slow nodes, or the other way around, or all are slow. */
void failover_on_slow_disks(void)
{
    uint64_t sync_us = between(CHANCE_SCENARIOS, SLOW_SYNC_US_MIN, SLOW_SYNC_US_MAX);
    uint64_t limit_us = RECOVERY_US + SLOW_ELECTION_SYNCS * sync_us;
    scene.follower = any_node_but(scene.leader);
    for (int i = 0; i < n_nodes; i++)
        nodes[i].sync_us = i != scene.follower || percent(CHANCE_SCENARIOS, 50) ? sync_us : 0;
    nodes[scene.leader].stays_down = true;
    node_stop(scene.leader, NODE_KILLED, 0);
    if (!world_run_until(world.now_us + limit_us, hooks, has_new_leader))
        fail("with fsyncs of %llu ms, there is no leader after %llu ms", (unsigned long long)sync_us / 1000,
             (unsigned long long)limit_us / 1000);
    for (int i = 0; i < n_nodes; i++)
        nodes[i].sync_us = 0;
}
