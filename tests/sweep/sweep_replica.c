/* sweep_replica.c - the replicas of a cluster run out of memory at any allocation, including those of libraft, or one
 * node's disk fails at any call. A node may then exit with a reason. The simulator checks that nothing acknowledged is
 * lost, and the nodes must agree once the faults have ended. */
#include "tests/support/replica_fixture.h"
#include "tests/sim/os/wrap.h"
#include "tests/sweep/sweep.h"
#include <stdcountof.h>

#define STATE_BYTES 300000 /* Two chunks of a snapshot or more. */
#define WAIT_MS 20000
#define SAMPLED_RUNS 3 /* For each disk and kind of fault. */

/* What a cluster does while something fails, and the result that it must reach afterward. */
struct story {
    uint64_t n_nodes;
    void (*run)(void);
    bool (*is_over)(void);
};

/* The node whose disk fails at call sweep_plan.nth; 0: allocations fail instead. */
static struct {
    uint64_t id;
    enum fakedisk_fault fault;
} bad_disk;

WRAPPED(replica_open);

int __wrap_replica_open(const struct replica_options *o, char error[256], struct replica **ret)
{
    int rc = __real_replica_open(o, error, ret);
    bool is_disk_error = rc == REPLICA_EIO || rc == REPLICA_ENOSPC;
    bool has_cause = is_disk_error ? o->id == bad_disk.id : rc == REPLICA_ENOMEM;
    if (rc != 0 && (!has_cause || error[0] == '\0'))
        fail_msg("call %" PRIu64 " failed, and node %" PRIu64 " reports %d: %s", sweep_plan.nth, o->id, rc, error);
    return rc;
}

/* ---- Steps that tolerate failures ---- */

static void start_with_fault(uint64_t id)
{
    if (node(id)->up)
        return;
    node(id)->failing = bad_disk.id == 0 || bad_disk.id == id; /* The simulator then permits an exit. */
    if (id == bad_disk.id)                                     /* A restart has cleared the fault. */
        fakedisk_fail_at(node(id)->disk, sweep_plan.nth, bad_disk.fault);
    start(id);
}

static void start_founders(void)
{
    for (uint64_t id = 1; id <= 3; id++)
        start_with_fault(id);
    for (uint64_t end_us = world.now_us + 1000 * ELECTED_MS; leader() == 0 && run_event(end_us);)
        continue;
}

static void try_to_propose(int n, size_t len)
{
    for (int i = 0; i < n; i++) {
        if (leader() != 0)
            propose_together(leader(), 1, len);
        run_ms(5);
    }
}

/* A node that has missed these entries needs a snapshot. */
static void try_to_compact(void)
{
    try_to_propose(30, ENTRY_BYTES);
    try_to_propose(1, STATE_BYTES);
    checkpoint_all();
}

/* ---- The stories ---- */

/* A follower catches up from the log, and later from a snapshot. Then the leader is replaced, and returns. */
static void run_restarts(void)
{
    start_founders();
    uint64_t away = leader() % 3 + 1;
    kill_node(away);
    try_to_propose(10, ENTRY_BYTES);
    if (leader() != 0)
        read_at(leader());
    start_with_fault(away);
    run_ms(300);
    kill_node(away);
    try_to_compact();
    try_to_propose(10, ENTRY_BYTES);
    start_with_fault(away);
    run_ms(1500);
    if (leader() != 0)
        kill_node(leader());
    run_ms(1500);
    try_to_propose(5, ENTRY_BYTES);
    start_founders();
    run_ms(300);
}

static const struct story restarts = {3, run_restarts, all_agree};

static const struct replica_change changes[] = {
    {CHANGE_ADD, .id = 4}, {CHANGE_PROMOTE, .id = 4}, {CHANGE_REMOVE, .id = 1}};
#define N_CHANGES countof(changes)

/* Node 4 joins by a snapshot and becomes a voter, and node 1 leaves. */
static void run_changes(void)
{
    start_founders();
    try_to_compact();
    for (size_t i = 0; i < N_CHANGES; i++) {
        for (uint64_t end_us = world.now_us + 3000000;
             !try_change(changes[i].kind, changes[i].id) && run_event(end_us);)
            continue;
        start_with_fault(4);
        try_to_propose(3, ENTRY_BYTES);
    }
}

static bool has_voters_2_to_4(void)
{
    for (size_t i = 0; i < N_CHANGES; i++)
        if (!try_change(changes[i].kind, changes[i].id))
            return false;
    if (!all_agree())
        return false;
    struct replica_status s = status(leader());
    for (size_t i = 0; i < s.n_members; i++)
        if (!s.members[i].member.voter || s.members[i].member.id != i + 2)
            return false;
    return s.n_members == 3;
}

static const struct story replacement = {4, run_changes, has_voters_2_to_4};

/* ---- The sweeps ---- */

static const struct story *story; /* Of the sweep in progress. */

static void begin_run(void)
{
    create_cluster((struct profile){.keep_entries = 5, .keep_bytes = 2048, .log_memory_bytes = 1000});
    nodes_extend((int)story->n_nodes - 1);
}

/* A node may still exit because of an earlier fault. */
static bool is_over_after_restarts(void)
{
    for (uint64_t id = 1; id <= story->n_nodes; id++)
        if (!node(id)->up && !node(id)->expelled)
            start(id);
    return story->is_over();
}

static void end_run(void)
{
    for (int i = 0; i < n_nodes; i++)
        fakedisk_fail_at(nodes[i].disk, UINT64_MAX, FAKEDISK_POWER);
    await(is_over_after_restarts(), WAIT_MS);
    propose_many(3, ENTRY_BYTES);
    await(story->is_over(), WAIT_MS);
    end_cluster();
}

static void run_without_memory(void)
{
    begin_run();
    sweep_arm();
    story->run();
    sweep_disarm();
    end_run();
}

/* ret_calls, unless it is NULL, gets the number of calls that could have failed on each node's disk. */
static void run_with_bad_disk(uint64_t id, uint64_t nth, uint64_t ret_calls[NODES_MAX])
{
    bool fails_reads = bad_disk.fault == FAKEDISK_READ;
    if (getenv("HOLDFAST_VERBOSE") != NULL) /* The last line is the one that failed. */
        printf("node %" PRIu64 ", fault %d, call %" PRIu64 "\n", id, (int)bad_disk.fault, nth);
    bad_disk.id = id;
    sweep_plan.nth = nth;
    begin_run();
    for (int i = 0; i < n_nodes; i++)
        nodes[i].is_tampered = fails_reads; /* The checks then read nothing from the state file. */
    story->run();
    for (int i = 0; i < n_nodes && ret_calls != NULL; i++)
        ret_calls[i] = fails_reads ? fakedisk_reads(nodes[i].disk) : fakedisk_calls(nodes[i].disk);
    end_run();
    bad_disk.id = 0;
}

static void sweep_disks(enum fakedisk_fault fault, uint64_t step)
{
    uint64_t first = sweep_first(&step), n_runs = 0, n_calls[NODES_MAX];
    bad_disk.fault = fault;
    run_with_bad_disk(1, UINT64_MAX, n_calls);
    for (uint64_t id = 1; id <= story->n_nodes; id++) {
        if (sweep_is_sample()) {
            step = n_calls[id - 1] / SAMPLED_RUNS + 1;
            first = step / 2;
        }
        for (uint64_t nth = first; nth < n_calls[id - 1]; nth += step, n_runs++)
            run_with_bad_disk(id, nth, NULL);
    }
    print_message("%" PRIu64 " runs\n", n_runs);
}

static void sweep_story(const struct story *s)
{
    story = s;
    sweep(FAILING_MEMORY, 3, 16, run_without_memory);
    sweep_disks(FAKEDISK_POWER, 23);
    sweep_disks(FAKEDISK_ERROR, 23);
    sweep_disks(FAKEDISK_FULL, 23);
    sweep_disks(FAKEDISK_READ, 1);
}

TEST(nodes_restart)
{
    sweep_story(&restarts);
}

TEST(members_change)
{
    sweep_story(&replacement);
}

int main(void)
{
    return unit_run(NULL, teardown_cluster);
}
