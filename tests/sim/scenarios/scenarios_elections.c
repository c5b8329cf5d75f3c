/* scenarios_elections.c - scenarios in which only one node can win an election. */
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
