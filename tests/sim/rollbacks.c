/* rollbacks.c - see rollbacks.h. The first nodes are reverted, and the last ones keep the true history. */
#include "tests/sim/rollbacks.h"
#include "tests/sim/checks.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/peek.h"
#include "tests/sim/profile.h"

#define ROLLBACKS_PERCENT 25
#define WAIT_US 9000000
#define REST_US 200000 /* For the last commit to reach every node's watermark. */

static const struct world_hooks *hooks;
static int n_reverted;
static struct log_id true_end; /* The last entry that was committed before the rollback. */

static void expect(bool (*holds)(void), const char *failure)
{
    if (!world_run_until(world.now_us + WAIT_US, hooks, holds))
        fail("%s", failure);
}

static bool all_have_committed(void)
{
    int leader = nodes_leader();
    for (int i = 0; i < n_nodes && leader >= 0; i++)
        if (nodes[i].up && peek_applied(nodes[i].cluster->replica) < replica_last(nodes[leader].cluster->replica))
            return false;
    return leader >= 0;
}

/* Large entries, so that the log is compacted. */
static void write_entries(uint64_t n)
{
    static const uint8_t padding[1000];
    for (; n > 0; n--) {
        expect(all_have_committed, "around a rollback, the running nodes do not commit");
        int leader = nodes_leader();
        requests_post(nodes[leader].cluster->requests, OP_DEL, NULL, 0, (struct bytes){padding, sizeof padding});
        node_wants_turn(leader);
        world_run(world.now_us + 20000, hooks);
    }
    expect(all_have_committed, "around a rollback, the running nodes do not commit");
}

/* With no entries before the election, both histories may start the same term at the same index. */
static void make_history(void)
{
    for (uint64_t elections = below(CHANCE_ROLLBACKS, 3); elections > 0; elections--) {
        write_entries(below(CHANCE_ROLLBACKS, 2) * below(CHANCE_ROLLBACKS, 10));
        replica_transfer(nodes[nodes_leader()].cluster->replica, 0);
    }
    write_entries(percent(CHANCE_ROLLBACKS, 50) ? between(CHANCE_ROLLBACKS, 1, 5) : between(CHANCE_ROLLBACKS, 20, 100));
    world_run(world.now_us + REST_US, hooks);
}

static struct log_id last_committed(int i)
{
    const struct replica *r = nodes[i].cluster->replica;
    return (struct log_id){log_term_at(peek_log(r), peek_commit(r)), peek_commit(r)};
}

static void start(int from, int to)
{
    for (int i = from; i < to; i++)
        node_start(i);
}

static bool true_nodes_have_exited(void)
{
    int n_up = 0;
    for (int i = n_reverted; i < n_nodes; i++) {
        struct replica_status s;
        if (!node_counts(&nodes[i]))
            continue;
        n_up++;
        replica_status(nodes[i].cluster->replica, &s);
        if (s.snapshots_installed != 0 || s.last < true_end.index || s.leader - 1 < (uint64_t)n_reverted)
            fail("n%d follows nodes whose disks were rolled back, and loses committed entries", i + 1);
    }
    return n_up == 0;
}

static void expect_conflict(void)
{
    start(0, n_reverted);
    make_history();
    for (int i = n_reverted; i < n_nodes; i++)
        nodes[i].may_find_conflict = true;
    start(n_reverted, n_nodes);
    expect(true_nodes_have_exited, "a node with a conflicting history does not exit");
}

/* The true nodes are there before the others campaign. */
static void expect_repair(void)
{
    start(0, n_nodes);
    expect(all_have_committed, "after a rollback, the nodes elect no leader");
    if (nodes_leader() < n_reverted && last_committed(nodes_leader()).index <= true_end.index)
        fail("n%d leads after its disk was rolled back, although a node with all entries was up", nodes_leader() + 1);
}

void rollbacks_run(const struct world_hooks *world_hooks)
{
    struct fakedisk *copies[NODES_MAX];
    /* With operators, the handshake would reject most copies. */
    if (profile.operators || profile.pages_lost || profile.logs_lost || profile.backlog_bytes != 0 ||
        !percent(CHANCE_ROLLBACKS, ROLLBACKS_PERCENT))
        return;
    hooks = world_hooks;
    n_reverted = n_nodes / 2 + 1;
    profile.upgrades = false;
    for (int i = 0; i < n_reverted; i++)
        copies[i] = fakedisk_clone(nodes[i].disk);
    make_history();
    true_end = last_committed(n_nodes - 1);
    for (int i = 0; i < n_nodes; i++) {
        nodes[i].stays_down = true;
        node_stop(i, NODE_KILLED, 0);
    }
    net_forget_frames(); /* A repeated heartbeat of the true history would look like one of a reverted leader. */
    checks_suspend();
    for (int i = 0; i < n_reverted; i++)
        node_change_disk(i, copies[i], "is reverted to an earlier copy of its disk");
    if (percent(CHANCE_ROLLBACKS, 75))
        expect_conflict();
    else
        expect_repair();
}
