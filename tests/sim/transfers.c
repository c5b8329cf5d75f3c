/* transfers.c - see transfers.h. A slow link keeps the target from catching up, so that the transfer times out. */
#include "tests/sim/transfers.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"

#define TARGET_DELAY_US 1000000 /* Longer than a transfer may take. */
#define POLL_US 5000
#define RETRY_PERCENT 55 /* After an abandoned transfer: start another, rather than change the leader. */

static struct {
    int leader, target;
    uint64_t until_us; /* 0: the fault is not active. */
} fault;

static struct replica *leader_replica(void)
{
    return nodes[fault.leader].cluster->replica;
}

void transfers_cease(void)
{
    fault.until_us = 0;
}

static void restore_speed(void)
{
    net_slow(fault.leader, fault.target, 0);
    for (int i = 0; i < n_nodes; i++)
        nodes[i].slow_until_us = 0;
}

/* Returns false, and ends the fault, when its time is up or the node no longer leads. */
static bool continues(void)
{
    if (fault.until_us == 0)
        return false;
    if (world.now_us < fault.until_us && node_counts(&nodes[fault.leader]) && peek_leads(leader_replica()))
        return true;
    restore_speed();
    transfers_cease();
    return false;
}

static void change_leader(struct event *e)
{
    (void)e;
    if (!continues())
        return;
    restore_speed();
    transfers_cease();
    if (percent(CHANCE_TRANSFERS, 50))
        node_stop(fault.leader, NODE_KILLED, between(CHANCE_TRANSFERS, 20000, 500000));
    else
        replica_transfer(leader_replica(), 0);
}

static void start_transfer(struct event *e);

static void await_abandonment(struct event *e)
{
    (void)e;
    if (!continues())
        return;
    if (!replica_ready(leader_replica())) {
        world_in(POLL_US, -1, await_abandonment);
    } else if (percent(CHANCE_TRANSFERS, RETRY_PERCENT)) {
        world_in(below(CHANCE_TRANSFERS, 200000), -1, start_transfer);
    } else {
        restore_speed();
        world_in(below(CHANCE_TRANSFERS, 300000), -1, change_leader);
    }
}

static void start_transfer(struct event *e)
{
    (void)e;
    if (!continues())
        return;
    replica_transfer(leader_replica(), (uint64_t)fault.target + 1);
    world_in(POLL_US, -1, await_abandonment);
}

void transfers_disturb(int leader, uint64_t for_us)
{
    if (fault.until_us != 0 || n_nodes < 2)
        return;
    fault.leader = leader;
    fault.target = (leader + 1 + (int)below(CHANCE_TRANSFERS, (uint64_t)n_nodes - 1)) % n_nodes;
    fault.until_us = world.now_us + for_us;
    net_slow(leader, fault.target, TARGET_DELAY_US);
    for (int i = 0; i < n_nodes; i++)
        nodes[i].slow_until_us = fault.until_us;
    world_in(between(CHANCE_TRANSFERS, 100000, 700000), -1, start_transfer);
}
