/* scenarios.c - see scenarios.h. A scenario is sequential code: it injects a fault, and then runs the world until the
 * event after which a condition holds. It depends on the state of the nodes, never on lucky timing.
 *
 * A scenario returns early if the cluster takes another course, for example because an upgrade restarts a node. Only
 * expect() and settle() fail a run. */
#include "tests/sim/scenarios.h"
#include "store/bytes/little.h"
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
#define RETRY_US 10000
#define RESTART_US_MAX 20000
#define PAUSE_US_MAX 600000   /* Between two scenarios. */
#define SLOW_CLOCK_US 1500000 /* For this long, an isolated leader does not step down. */
#define ACK_DELAY_US 1200000  /* Longer than an election. */
#define ACKED_ROUNDS 16
#define RECONNECT_US 35000
#define READ_US 100000   /* Enough for a read round, if a majority replies. */
#define FORWARD_US 80000 /* Enough to commit a batch, or to notice a full disk. Two fit into an election timeout. */
#define SLOW_ROUND_US 120000
#define RESTARTS 6
#define HOLD_US 1500000 /* Clients pause for this long, which covers an election. */

static const struct world_hooks *hooks;

/* What the conditions refer to. */
static struct {
    int leader;       /* When the scenario began, or last settled the cluster. */
    uint64_t term;    /* That leader's term. */
    int follower;     /* The follower that the scenario is about. */
    uint64_t index;   /* Of the membership change that the leader proposed last. */
    uint64_t ticket;  /* Of the read that the leader was asked for last. */
    uint64_t missing; /* The first entry that the stopped follower lacks. */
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

static int any_voter_but(int i)
{
    int k = any_node_but(i);
    while (!is_voter(k))
        k = any_node_but(i);
    return k;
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

static void cut(int i, int k)
{
    net_cut(i, k);
    net_cut(k, i);
}

/* No frame passes between the leader and any node but `spared` (-1: none). */
static void isolate_leader(int spared)
{
    for (int k = 0; k < n_nodes; k++)
        if (k != scene.leader && k != spared)
            cut(scene.leader, k);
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
    expect(follower_dials_members, "an old leader still dials the address of an undone membership change");
}

/* ---- A deposed leader is asked for a read ---- */

static bool old_leader_leads(void)
{
    const struct replica *r = replica_at(scene.leader);
    return node_counts(&nodes[scene.leader]) && peek_leads(r) && peek_term(r) == scene.term;
}

static bool read_is_confirmed(void)
{
    return old_leader_leads() && peek_read_confirmed(replica_at(scene.leader)) >= scene.ticket;
}

static bool start_read(void)
{
    node_wants_turn(scene.leader);
    return old_leader_leads() && replica_read(replica_at(scene.leader), &scene.ticket) == 0;
}

/* Another leader is serving requests, so no read that begins now may be confirmed. */
static void forbid_read(uint64_t for_us)
{
    if (start_read() && world_run_until(world.now_us + for_us, hooks, read_is_confirmed))
        fail("n%d confirms a read in term %llu, although a later leader had committed entries before", scene.leader + 1,
             (unsigned long long)scene.term);
}

/* As a follower does for its clients' reads. read_checks.c checks the reply. */
static void ask_for_read_index(int i)
{
    uint8_t request[16];
    if (i < 0 || !node_counts(&nodes[i]))
        return;
    little_put_u64(request, 1);
    little_put_u64(request + 8, replica_read_term(replica_at(i)));
    replica_send(replica_at(i), id_of(scene.leader), PEER_INDEX_WANTED, request, sizeof request, NULL, 0);
}

/* A leader with a slow clock is deposed without noticing. It still reaches the largest possible minority. */
static void read_in_minority(void)
{
    int companion = n_nodes > 3 ? any_node_but(scene.leader) : -1;
    clients_hold(HOLD_US);
    node_slow_clock(scene.leader, SLOW_CLOCK_US);
    isolate_leader(companion);
    for (int k = 0; k < n_nodes && companion >= 0; k++)
        if (k != companion && k != scene.leader)
            cut(companion, k);
    if (!await(has_new_leader))
        return;
    ask_for_read_index(companion);
    forbid_read(READ_US);
}

/* The deposed leader reconnects to its successor's followers, which get its probes before its next heartbeat. */
static void read_among_new_followers(void)
{
    clients_hold(HOLD_US);
    node_slow_clock(scene.leader, SLOW_CLOCK_US);
    isolate_leader(-1);
    if (!await(has_new_leader))
        return;
    net_heal();
    cut(scene.leader, nodes_leader());
    world_run(world.now_us + RECONNECT_US, hooks);
    forbid_read(READ_US);
}

/* A minority's acknowledgments of earlier rounds are still in transit when the leader is deposed. */
static void read_with_late_acks(void)
{
    int first = any_node_but(scene.leader);
    bool is_late[NODES_MAX] = {false};
    clients_hold(HOLD_US);
    for (int i = first, n = 0; n < n_nodes / 2; i = (i + 1) % n_nodes) {
        is_late[i] = i != scene.leader;
        n += is_late[i];
        net_slow(i, scene.leader, is_late[i] ? ACK_DELAY_US : 0);
    }
    for (int k = 0; k < ACKED_ROUNDS && start_read(); k++)
        world_run(world.now_us + RETRY_US, hooks);
    if (!old_leader_leads())
        return;
    node_slow_clock(scene.leader, SLOW_CLOCK_US);
    for (int k = 0; k < n_nodes; k++) {
        if (k != scene.leader)
            net_cut(scene.leader, k);
        if (k != scene.leader && !is_late[k])
            net_cut(k, scene.leader);
    }
    if (await(has_new_leader))
        forbid_read(ACK_DELAY_US);
}

/* ---- Durable entries survive ---- */

static bool follower_runs(void)
{
    return node_counts(&nodes[scene.follower]) && !replica_awaits_state(replica_at(scene.follower));
}

static bool follower_is_down(void)
{
    return !nodes[scene.follower].up;
}

static const struct log *follower_log(void)
{
    return peek_log(replica_at(scene.follower));
}

/* Stops the running follower. After its restart, it must have the last entry that it considered durable. */
static void crash_follower(enum node_end how)
{
    uint64_t index = log_durable(follower_log()), term = log_term_at(follower_log(), index);
    node_stop(scene.follower, how, RESTART_US_MAX);
    expect(follower_runs, "a crashed node has not started");
    if (index >= log_first(follower_log()) && log_term_at(follower_log(), index) != term)
        fail("n%d has lost entry %llu, which it had reported as durable", scene.follower + 1,
             (unsigned long long)index);
}

static bool follower_has_synced_new_term(void)
{
    return follower_runs() && log_term_at(follower_log(), log_durable(follower_log())) > scene.term;
}

/* A deposed leader is still writing an entry when its successor replaces that entry. The node dies as soon as it
 * considers an entry of the successor durable, and must have that entry after its restart. */
static void truncation_during_write(void)
{
    clients_hold(HOLD_US);
    node_slow_clock(scene.leader, SLOW_CLOCK_US);
    isolate_leader(-1);
    if (!await(has_new_leader))
        return;
    nodes[scene.leader].slow_until_us = world.now_us + RETRY_US;
    if (!propose(scene.leader, &(struct replica_change){.kind = CHANGE_ADD, .address = "unused"}))
        return;
    net_heal();
    scene.follower = scene.leader;
    if (await(follower_has_synced_new_term))
        crash_follower(NODE_KILLED);
}

/* A failed fsync ends a node and drops its pages, but they can still be read. The next process finds these entries and
 * considers them durable. Then the power fails. */
static void power_loss_after_failed_sync(void)
{
    scene.follower = any_node_but(scene.leader);
    struct sim_node *n = &nodes[scene.follower];
    n->failing = n->wounded = true;
    fakedisk_fail_at(n->disk, fakedisk_calls(n->disk), FAKEDISK_SYNC);
    bool has_failed = await(follower_is_down);
    n->failing = false;
    fakedisk_fail_at(n->disk, UINT64_MAX, FAKEDISK_ERROR);
    if (has_failed && await(follower_runs))
        crash_follower(NODE_LOST_POWER);
}

/* ---- A reply reaches a later process ---- */

/* Read rounds are slow, and a follower restarts again and again. The leader's reply to the reads of one process arrives
 * when the next one is waiting for its own. The workloads check the results. */
static void restarts_during_reads(void)
{
    int follower = any_node_but(scene.leader);
    for (int i = 0; i < n_nodes; i++)
        net_slow(i, scene.leader, SLOW_ROUND_US);
    clients_use_node(follower);
    for (int k = 0; k < RESTARTS; k++) {
        restart(follower);
        world_run(world.now_us + between(CHANCE_SCENARIOS, SLOW_ROUND_US, 2 * SLOW_ROUND_US), hooks);
    }
    clients_use_node(-1);
}

/* ---- The members change while a snapshot is being created ---- */

static bool log_is_compacted(void)
{
    return old_leader_leads() && log_first(peek_log(replica_at(scene.leader))) > scene.missing + 1;
}

static bool follower_has_caught_up(void)
{
    return node_counts(&nodes[scene.follower]) && peek_applied(replica_at(scene.follower)) > scene.missing;
}

static bool snapshot_is_being_created(void)
{
    return old_leader_leads() && peek_creates_snapshot(replica_at(scene.leader));
}

static bool snapshot_has_begun_or_arrived(void)
{
    return snapshot_is_being_created() || follower_has_caught_up();
}

/* A learner needs a snapshot. While the leader creates one, it keeps demoting and promoting another member. */
static void changes_during_snapshot(void)
{
    scene.follower = any_node_but(scene.leader);
    if (!demote_follower())
        return;
    settle();
    scene.missing = replica_last(replica_at(scene.follower)) + 1;
    nodes[scene.follower].stays_down = true;
    node_stop(scene.follower, NODE_KILLED, 0);
    if (!await(log_is_compacted))
        return;
    faults_start_rest();
    int other = any_voter_but(scene.leader);
    for (uint64_t end_us = world.now_us + RECOVERY_US; !follower_has_caught_up();) {
        if (world.now_us >= end_us || !world_run_until(end_us, hooks, snapshot_has_begun_or_arrived))
            fail("n%d has no snapshot after %d ms of membership changes", scene.follower + 1, RECOVERY_US / 1000);
        enum change_kind kind = is_voter(other) ? CHANGE_DEMOTE : CHANGE_PROMOTE;
        propose(scene.leader, &(struct replica_change){.kind = kind, .id = id_of(other)});
        world_run(world.now_us + RETRY_US, hooks);
    }
}

/* ---- A committed batch is resent to a full disk ---- */

static void set_low_on_space(bool is_low)
{
    for (int i = 0; i < n_nodes; i++)
        nodes[i].is_low_on_space = is_low;
}

/* A follower forwards writes, but does not learn that they were committed. When it reconnects and resends them, the
 * leader has no space and rejects them. The workloads check that no write takes effect that a client saw rejected.
 * All disks are low on space, or the leader would transfer leadership. */
static void resend_to_full_disk(void)
{
    net_cut(scene.leader, any_node_but(scene.leader));
    world_run(world.now_us + FORWARD_US, hooks);
    set_low_on_space(true);
    world_run(world.now_us + FORWARD_US, hooks);
    net_heal();
    world_run(world.now_us + FORWARD_US, hooks);
    set_low_on_space(false);
}

/* ---- A run ---- */

static const struct {
    const char *name;
    void (*run)(void);
} scenarios[] = {
    {"the newest log has the oldest term", newest_log_in_oldest_term},
    {"the newest log is a learner's", newest_log_on_learner},
    {"a membership change is undone", undone_change},
    {"a deposed leader reaches a minority", read_in_minority},
    {"a deposed leader reaches its successor's followers", read_among_new_followers},
    {"a deposed leader gets late acknowledgments", read_with_late_acks},
    {"an entry is replaced while it is being written", truncation_during_write},
    {"the power fails after a failed fsync", power_loss_after_failed_sync},
    {"a follower restarts during its reads", restarts_during_reads},
    {"the members change while a snapshot is being created", changes_during_snapshot},
    {"a committed batch is resent to a full disk", resend_to_full_disk},
};
#define N_SCENARIOS (sizeof scenarios / sizeof scenarios[0])

void scenarios_draw(bool always)
{
    profile.scenarios = percent(CHANCE_SCENARIOS, SCENARIOS_PERCENT) || always;
    if (!profile.scenarios)
        return;
    profile.n_nodes = percent(CHANCE_SCENARIOS, 50) ? 3 : 5; /* Only five nodes have a minority of two. */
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
