/* replica_fixture.h - directed tests of replicas, on the simulator's nodes (tests/sim/nodes.h).
 *
 * The simulator checks Raft's safety properties after every event, so a test states only what must happen, and by when.
 * Nodes are named by their ID, and start only when the test starts them. The test may change `profile` at any time.
 * HOLDFAST_SEED=n runs the tests of many seeds with n alone, and HOLDFAST_VERBOSE=1 prints the nodes' logs. */
#pragma once
#include "raft/link/frames.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h" /* Before cmocka.h, which makes fail() a macro. */
#include "tests/sim/profile.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"

#define ELECTED_MS 3000 /* Enough for an election. */
#define AGREED_MS 5000  /* Enough for all nodes to apply all entries. */
#define ENTRY_BYTES 200

extern uint64_t seed; /* Of the next cluster: 1, unless TEST_SEEDS() sets it. */

/* ---- The cluster ---- */

/* Takes fields of struct profile. The defaults are three nodes, a fast network and fast disks, and logs that keep 1,000
 * entries or 1 MiB. Returns when node 1 leads and all nodes agree. */
#define begin(...) begin_cluster((struct profile){.directed = true, __VA_ARGS__})
void begin_cluster(struct profile p);
/* Creates the nodes, and starts none of them. */
void create_cluster(struct profile p);
void end_cluster(void);
/* For unit_run(). */
int teardown_cluster(void **state);

/* A test that runs once for each seed: n times at full size, and otherwise less often. */
#define TEST_SEEDS(name, n)                                                                                            \
    static void name##_with_seed(void);                                                                                \
    TEST(name)                                                                                                         \
    {                                                                                                                  \
        for_seeds(test_rounds(n), name##_with_seed);                                                                   \
    }                                                                                                                  \
    static void name##_with_seed(void)
void for_seeds(int n, void (*test)(void));
uint64_t random_below(uint64_t n);

/* ---- Nodes ---- */

struct sim_node *node(uint64_t id);
struct replica *replica(uint64_t id);
struct replica_status status(uint64_t id);
/* The newest leader that is ready; 0: there is none. */
uint64_t leader(void);

/* A node that is not a founder starts as one that joins. */
void start(uint64_t id);
/* Starts the founders that are down. */
void start_all(void);
void kill_node(uint64_t id);
void cut_power(uint64_t id);
/* Cuts the power, and removes the state but not the log. */
void lose_state(uint64_t id);
/* Cuts one direction, or all links of a node, until net_heal(). */
void cut_link(uint64_t from, uint64_t to);
void isolate(uint64_t id);
/* Resets the connection on which one node sends to the other. */
void reset_link(uint64_t from, uint64_t to);
/* Taps for net_set_tap(). */
bool lose_10_percent(const struct net_frame *f);
bool lose_30_percent(const struct net_frame *f);

/* ---- Time ---- */

uint64_t now_ms(void);
void run_ms(uint64_t ms);
/* Runs the next event. False: there is none before end_us, which is the time now. */
bool run_event(uint64_t end_us);

/* Runs the cluster until the expression is true. The test fails if that takes longer than ms. */
#define await(expression, ms)                                                                                          \
    for (const uint64_t await_end_us = world.now_us + 1000 * (uint64_t)(ms); !(expression);)                           \
    _assert_true(run_event(await_end_us), #expression " within " #ms " ms", __FILE__, __LINE__)

bool has_leader_other_than(uint64_t id);
/* Does every member run, follow the leader and know the same members, and has it applied all entries? */
bool all_agree(void);
/* Transfers leadership to this node. */
void elect(uint64_t id);

/* ---- Requests ---- */

/* Proposes n entries in one call, each of which writes a value of len bytes. Returns the code of replica_propose(). */
int propose_together(uint64_t id, size_t n, size_t len);
/* The same for one entry of ENTRY_BYTES. */
int propose_at(uint64_t id);
/* Proposes n entries to the current leader, one each millisecond. */
void propose_many(size_t n, size_t len);
/* How many of these writes the node's state holds. */
uint64_t n_writes(uint64_t id);
/* Writes keys until a snapshot has somewhat more than this size. */
void fill_state(size_t bytes);
/* Makes the node's state durable at once, which compacts its log. */
void checkpoint(uint64_t id);
/* The same for all running nodes, when the entries in flight have arrived. */
void checkpoint_all(void);
/* Fills two segments of the log, and checkpoints. Logs that keep few entries then lack all earlier ones. */
#define COMPACTED_ENTRIES 50
void write_and_compact(void);

/* Begins a read, and returns the code of replica_read(). All reads of a test must go to the same process. */
int read_at(uint64_t id);
extern struct read_counts {
    uint64_t pending, confirmed, rejected;
} reads;

/* Returns the code of replica_change(), and sets last_change. A new member's address defaults to that of its node. */
int change_at(uint64_t id, struct replica_change change);
extern struct change_result {
    uint64_t id, index;
    char why[CHANGE_WHY_MAX];
} last_change;
/* Asks the leader, if any, and transfers leadership if the change needs that. True: the change is in its log. */
bool try_change(enum change_kind kind, uint64_t id);
