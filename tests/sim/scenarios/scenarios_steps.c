/* scenarios_steps.c - the steps and conditions that several scenarios use. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/checks.h"
#include "tests/sim/faults.h"
#include "tests/sim/members.h"
#include "tests/sim/net.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"

#define STEP_US 3000000 /* The longest wait for one step of a scenario. */

const struct world_hooks *hooks;
struct scene scene;

struct replica *replica_at(int i)
{
    return nodes[i].cluster->replica;
}

uint64_t id_of(int i)
{
    return (uint64_t)i + 1;
}

int any_node_but(int i)
{
    return (i + 1 + (int)below(CHANCE_SCENARIOS, (uint64_t)n_nodes - 1)) % n_nodes;
}

bool is_voter(int i)
{
    const struct peek_member *m = members_find(members_now(), id_of(i));
    return m != NULL && m->voter;
}

int any_voter_but(int i)
{
    int k = any_node_but(i);
    while (!is_voter(k))
        k = any_node_but(i);
    return k;
}

bool await(bool (*holds)(void))
{
    return world_run_until(world.now_us + STEP_US, hooks, holds);
}

void expect(bool (*holds)(void), const char *failure)
{
    if (!world_run_until(world.now_us + RECOVERY_US, hooks, holds))
        fail("%s after %d ms", failure, RECOVERY_US / 1000);
}

void restart(int i)
{
    node_stop(i, NODE_KILLED, between(CHANCE_SCENARIOS, 1000, RESTART_US_MAX));
}

void cut(int i, int k)
{
    net_cut(i, k);
    net_cut(k, i);
}

void isolate_leader(int spared)
{
    for (int k = 0; k < n_nodes; k++)
        if (k != scene.leader && k != spared)
            cut(scene.leader, k);
}

void keep_bare_majority(void)
{
    int voters = 0, first = any_node_but(scene.leader);
    for (int i = 0; i < n_nodes; i++)
        voters += is_voter(i);
    for (int k = 0, spare = (voters - 1) / 2; k < n_nodes && spare > 0; k++) {
        int i = (first + k) % n_nodes;
        if (i == scene.leader || i == scene.follower || !is_voter(i))
            continue;
        nodes[i].stays_down = true;
        node_stop(i, NODE_KILLED, 0);
        spare--;
    }
}

bool propose(int i, const struct replica_change *change)
{
    char why[CHANGE_WHY_MAX];
    uint64_t id;
    if (!node_counts(&nodes[i]) || replica_change(replica_at(i), change, &id, &scene.index, why) != 0)
        return false;
    say("n%d proposes a change of n%llu at index %llu", i + 1, (unsigned long long)id, (unsigned long long)scene.index);
    checks_node(i);
    node_wants_turn(i);
    return true;
}

bool demote_follower(void)
{
    return propose(scene.leader, &(struct replica_change){.kind = CHANGE_DEMOTE, .id = id_of(scene.follower)});
}

bool old_leader_leads(void)
{
    const struct replica *r = replica_at(scene.leader);
    return node_counts(&nodes[scene.leader]) && peek_leads(r) && peek_term(r) == scene.term;
}

bool has_new_leader(void)
{
    int i = nodes_leader();
    return i >= 0 && peek_term(replica_at(i)) > scene.term && is_voter(i);
}

/* All nodes run at their normal speed, are connected, follow the same leader and have committed its configuration. */
static bool is_settled(void)
{
    int leader = nodes_leader();
    for (int i = 0; i < n_nodes; i++) {
        const struct replica *r = replica_at(i);
        if (leader < 0 || !node_counts(&nodes[i]) || replica_leader(r) != id_of(leader) ||
            peek_list_uncommitted(r) != 0 || peek_list_committed(r) != members_now()->index)
            return false;
        if (nodes[i].clock_rate < profile.clock_slowest)
            return false;
        if (i != leader && replica_match(replica_at(leader), id_of(i)) < members_now()->index)
            return false;
        for (int k = 0; k < n_nodes; k++)
            if (k != i && !net_is_up(i, k))
                return false;
    }
    return true;
}

void settle(void)
{
    net_heal();
    faults_start_rest();
    expect(is_settled, "all nodes may run and connect, but do not agree on a leader and its members");
    scene.leader = nodes_leader();
    scene.term = peek_term(replica_at(scene.leader));
}

void restore(void)
{
    settle();
    for (int i = 0; i < n_nodes; i++) {
        for (uint64_t end_us = world.now_us + RECOVERY_US; !is_voter(i); settle()) {
            if (world.now_us >= end_us)
                fail("n%d cannot be promoted after %d ms", i + 1, RECOVERY_US / 1000);
            propose(scene.leader, &(struct replica_change){.kind = CHANGE_PROMOTE, .id = id_of(i)});
            world_run(world.now_us + RETRY_US, hooks);
        }
    }
}
