#include "tests/sim/priorities.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"

#define PROBATION_US (UINT64_C(1000) * PRIORITY_PROBATION_ELECTIONS * NODE_ELECTION_MS)
#define RETURN_US_MAX (1000 * PROBATION_US) /* The longest probation, on the slowest clock. */
#define DOWN_US 3000000

static int crashed;

unsigned priorities_of(int i)
{
    return profile.priorities ? profile.priority_bits >> 2 * i & 3 : 0;
}

static bool is_outranked(int node)
{
    for (int i = 0; i < n_nodes; i++)
        if (priorities_of(i) > priorities_of(node))
            return true;
    return false;
}

static bool best_node_leads(void)
{
    int leader = nodes_leader();
    return leader >= 0 && replica_ready(nodes[leader].cluster->replica) && !is_outranked(leader);
}

static bool crashed_node_leads(void)
{
    return nodes_leader() == crashed;
}

void priorities_finish(const struct world_hooks *hooks)
{
    if (!world_run_until(world.now_us + RETURN_US_MAX, hooks, best_node_leads))
        fail("n%d still leads, although another node has a higher priority", nodes_leader() + 1);
    crashed = nodes_leader();
    uint64_t term = replica_term(nodes[crashed].cluster->replica);
    world_run(world.now_us + 4 * PROBATION_US, hooks);
    if (replica_term(nodes[crashed].cluster->replica) != term)
        fail("n%d has the highest priority, but has lost leadership without a fault", crashed + 1);
    node_stop(crashed, NODE_KILLED, DOWN_US);
    uint64_t probation_us = 2 * PROBATION_US * 1000 / profile.clock_fastest;
    if (world_run_until(world.now_us + DOWN_US + probation_us, hooks, crashed_node_leads))
        fail("n%d has crashed after a short tenure, and leads again without a longer probation", crashed + 1);
}
