/* scenarios.c - see scenarios.h. A scenario is sequential code: it injects a fault, and then runs the world until the
 * event after which a condition holds. It depends on the state of the nodes, never on lucky timing.
 *
 * A scenario returns early if the cluster takes another course, for example because an upgrade restarts a node. Only
 * expect() and settle() fail a run. */
#include "tests/sim/scenarios.h"
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/faults.h"
#include "tests/sim/greet.h"
#include "tests/sim/members.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"
#include <stdio.h>
#include <string.h>

#define SCENARIOS_PERCENT 3
#define STEP_US 3000000     /* The longest wait for one step of a scenario. */
#define RECOVERY_US 9000000 /* As long as other runs get after their faults have ended. */
#define RETRY_US 20000
#define RESTART_US_MAX 20000
#define PAUSE_US_MAX 600000 /* Between two scenarios. */
#define HOLD_US 1500000     /* Clients pause for this long, which covers an election. */

static const struct world_hooks *hooks;

/* What the conditions refer to. */
static struct {
    int leader;     /* When the scenario began, or last settled the cluster. */
    uint64_t term;  /* That leader's term. */
    int follower;   /* The follower that the scenario is about. */
    uint64_t index; /* Of the membership change that the leader proposed last. */
    uint64_t killed_in_term[NODES_MAX];
} scene;

/* ---- Steps ---- */

static struct replica *replica_at(int i)
{
    return nodes[i].cluster.replica;
}

static uint64_t id_of(int i)
{
    return (uint64_t)i + 1;
}

static int any_node_but(int i)
{
    return (i + 1 + (int)below(CHANCE_SCENARIOS, (uint64_t)n_nodes - 1)) % n_nodes;
}

static bool is_voter(int i)
{
    const struct peek_member *m = members_find(members_now(), id_of(i));
    return m != NULL && m->voter;
}

static bool await(bool (*holds)(void))
{
    return world_run_until(world.now_us + STEP_US, hooks, holds);
}

static void expect(bool (*holds)(void), const char *failure)
{
    if (!world_run_until(world.now_us + RECOVERY_US, hooks, holds))
        fail("%s after %d ms", failure, RECOVERY_US / 1000);
}

static void restart(int i)
{
    node_stop(i, NODE_KILLED, between(CHANCE_SCENARIOS, 1000, RESTART_US_MAX));
}

/* No frame passes between the leader and any node but `spared` (-1: none). */
static void isolate_leader(int spared)
{
    for (int k = 0; k < n_nodes; k++) {
        if (k == scene.leader || k == spared)
            continue;
        net_cut(scene.leader, k);
        net_cut(k, scene.leader);
    }
}

/* Stops as many voters as the cluster can lose, but neither the leader nor the follower. Every vote is then needed. */
static void keep_bare_majority(void)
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

/* Returns whether the node has appended the change. It checks all the preconditions of an operator's request. */
static bool propose(int i, const struct replica_change *change)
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

static bool has_new_leader(void)
{
    int i = nodes_leader();
    return i >= 0 && peek_term(replica_at(i)) > scene.term && is_voter(i);
}

/* All nodes run, are connected, follow the same leader and have committed its configuration. */
static bool is_settled(void)
{
    int leader = nodes_leader();
    for (int i = 0; i < n_nodes; i++) {
        const struct replica *r = replica_at(i);
        if (leader < 0 || !node_counts(&nodes[i]) || replica_leader(r) != id_of(leader) ||
            peek_list_uncommitted(r) != 0 || peek_list_committed(r) != members_now()->index)
            return false;
        if (i != leader && replica_match(replica_at(leader), id_of(i)) < members_now()->index)
            return false;
        for (int k = 0; k < n_nodes; k++)
            if (k != i && !net_is_up(i, k))
                return false;
    }
    return true;
}

static void settle(void)
{
    net_heal();
    faults_start_rest();
    expect(is_settled, "all nodes may run and connect, but do not agree on a leader and its members");
    scene.leader = nodes_leader();
    scene.term = peek_term(replica_at(scene.leader));
}

/* Undoes whatever a scenario has done. */
static void restore(void)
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
static void newest_log_in_oldest_term(void)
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

static bool demote_follower(void)
{
    return propose(scene.leader, &(struct replica_change){.kind = CHANGE_DEMOTE, .id = id_of(scene.follower)});
}

/* Only the demoted node gets the entry that demotes it: the leader dies before it has written its own copy. The others
 * still need that node's vote, and cannot get it with their shorter logs. So the node must campaign as a learner.
 * The number of voters must be even, or the survivors would be no majority of the new configuration. */
static void newest_log_on_learner(void)
{
    scene.follower = any_node_but(scene.leader);
    if (!demote_follower())
        return;
    settle();
    scene.follower = any_node_but(scene.leader);
    while (!is_voter(scene.follower))
        scene.follower = any_node_but(scene.leader);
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

/* ---- A membership change is undone ---- */

/* Does the follower dial all other members at their committed addresses, and nobody else? */
static bool follower_dials_members(void)
{
    for (int k = 0; k < NODES_MAX; k++) {
        const struct peek_member *m = k != scene.follower ? members_find(members_now(), id_of(k)) : NULL;
        if (strcmp(greet_address(scene.follower, k), m != NULL ? m->address : "") != 0)
            return false;
    }
    return true;
}

/* An isolated leader adds or moves a member, and dials the new address at once. Its successor truncates the change, and
 * no later change is committed that would correct the links. Clients pause, so that no snapshot corrects them either. */
static void undone_change(void)
{
    struct replica_change change = {.kind = CHANGE_ADD, .address = "unused"};
    if (percent(CHANCE_SCENARIOS, 50)) {
        change = (struct replica_change){.kind = CHANGE_ADDRESS, .id = id_of(any_node_but(scene.leader))};
        snprintf(change.address, sizeof change.address, "%s.1", nodes[change.id - 1].address);
    }
    clients_hold(HOLD_US);
    isolate_leader(-1);
    if (!propose(scene.leader, &change))
        return;
    expect(has_new_leader, "the followers of an isolated leader have no new leader");
    scene.follower = scene.leader;
    settle();
    restart(scene.leader); /* A replica updates its links when its leader changes, not at the truncation itself. */
    expect(follower_dials_members, "an old leader still dials the address of an undone membership change");
}

/* ---- A run ---- */

static const struct {
    const char *name;
    void (*run)(void);
} scenarios[] = {
    {"the newest log has the oldest term", newest_log_in_oldest_term},
    {"the newest log is a learner's", newest_log_on_learner},
    {"a membership change is undone", undone_change},
};
#define N_SCENARIOS (sizeof scenarios / sizeof scenarios[0])

void scenarios_draw(bool always)
{
    profile.scenarios = percent(CHANCE_SCENARIOS, SCENARIOS_PERCENT) || always;
    if (!profile.scenarios)
        return;
    profile.operators = true;                             /* Links follow the configuration, and changes are checked. */
    profile.late_percent = profile.disk_slow_percent = 0; /* Either could delay an election without limit. */
}

void scenarios_run(uint64_t for_ms, const struct world_hooks *world_hooks)
{
    uint64_t end_us = world.now_us + for_ms * 1000;
    hooks = world_hooks;
    memset(&scene, 0, sizeof scene);
    for (uint64_t k = below(CHANCE_SCENARIOS, N_SCENARIOS); world.now_us < end_us; k = (k + 1) % N_SCENARIOS) {
        world_run(world.now_us + below(CHANCE_SCENARIOS, PAUSE_US_MAX), hooks);
        settle();
        say("scenario: %s; n%d leads in term %llu", scenarios[k].name, scene.leader + 1,
            (unsigned long long)scene.term);
        scenarios[k].run();
        restore();
    }
}
