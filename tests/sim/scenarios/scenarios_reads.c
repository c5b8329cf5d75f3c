/* scenarios_reads.c - scenarios with reads, most of which could produce a stale one. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "store/base/little.h"
#include "tests/sim/clients.h"
#include "tests/sim/net.h"
#include "tests/sim/peek.h"

#define ACK_DELAY_US 1200000 /* Longer than an election. */
#define ACKED_ROUNDS 16
#define RECONNECT_US 35000
#define READ_US 100000 /* Enough for a read round, if a majority replies. */
#define SLOW_ROUND_US 120000
#define RESTARTS 6
#define STEADY_READS 1000
#define STEADY_READ_US 1000 /* Between two of them. */
#define BUSY_ROUNDS_MIN 600 /* Slow links allow fewer rounds, which may be too few to count as a load. */

/* ---- A deposed leader is asked for a read ---- */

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
void read_in_minority(void)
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
void read_among_new_followers(void)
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
void read_with_late_acks(void)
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

/* ---- A reply reaches a later process ---- */

/* Read rounds are slow, and a follower restarts again and again. The leader's reply to the reads of one process arrives
 * when the next one is waiting for its own. The workloads check the results. */
void restarts_during_reads(void)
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

/* ---- The leader alone serves reads ---- */

/* Reads under a lease take no round, so they do not wait for a follower. */
static uint64_t leader_rounds(void)
{
    struct replica_status status;
    replica_status(replica_at(scene.leader), &status);
    return status.read_rounds;
}

/* The followers run no command, but their background work must yield as well. */
void steady_reads_on_leader(void)
{
    bool was_busy[NODES_MAX] = {false};
    uint64_t first = leader_rounds();
    clients_hold(HOLD_US);
    for (int k = 0; k < STEADY_READS; k++) {
        if (!start_read())
            return;
        world_run(world.now_us + STEADY_READ_US, hooks);
        for (int i = 0; i < n_nodes; i++) {
            if (!node_counts(&nodes[i]))
                return;
            was_busy[i] |= k >= STEADY_READS / 2 && store_is_busy(nodes[i].cluster->store);
        }
    }
    uint64_t rounds = leader_rounds() - first;
    for (int i = 0; i < n_nodes && old_leader_leads() && rounds >= BUSY_ROUNDS_MIN; i++)
        if (i != scene.leader && !was_busy[i])
            fail("n%d considers itself idle during %llu read rounds of its leader", i + 1, (unsigned long long)rounds);
}
