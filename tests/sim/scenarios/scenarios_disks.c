/* scenarios_disks.c - scenarios with interrupted writes, failed syncs and full disks. */
#include "tests/sim/scenarios/scenarios_internal.h"
#include "tests/sim/clients.h"
#include "tests/sim/disks.h"
#include "tests/sim/net.h"
#include "tests/sim/peek.h"

#define FORWARD_US 80000 /* Enough to commit a batch, or to notice a full disk. Two fit into an election timeout. */
#define TORN_RUNS 4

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
void truncation_during_write(void)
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
void power_loss_after_failed_sync(void)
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

/* The power fails while the follower flushes a run file, so any subset of the file's sectors survives. The follower must
 * discard a torn file and replay its log, or its state will differ from that of the others. */
void power_loss_during_flush(void)
{
    scene.follower = any_node_but(scene.leader);
    for (int i = 0; i < TORN_RUNS; i++) {
        disks_tear_next_run(nodes[scene.follower].disk);
        bool is_down = await(follower_is_down);
        disks_tear_next_run(NULL);
        if (!is_down)
            return;
        expect(follower_runs, "a node has not started after it lost power during a flush");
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
void resend_to_full_disk(void)
{
    net_cut(scene.leader, any_node_but(scene.leader));
    world_run(world.now_us + FORWARD_US, hooks);
    set_low_on_space(true);
    world_run(world.now_us + FORWARD_US, hooks);
    net_heal();
    world_run(world.now_us + FORWARD_US, hooks);
    set_low_on_space(false);
}
