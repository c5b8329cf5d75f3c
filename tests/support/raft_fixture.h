/* raft_fixture.h - what tests of replicas share: one fake cluster at a time, the seed it was made from, and a check
 * that also looks at what the fake cluster watches all the time, and tells the seed.
 * HOLDFAST_SEED=n runs the tests that try many seeds with n alone, and HOLDFAST_VERBOSE=1 prints every event. */
#pragma once
#include "tests/support/fakecluster.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <string.h>

#define ELECTED_MS 3000 /* By then there is a leader. */
#define ENTRY_BYTES 200

static struct fakecluster *c;
static uint64_t seed;
static const char *failure_words = ""; /* What a test adds to a failure. */

static inline int clean(void **state)
{
    (void)state;
    fakecluster_free(c);
    c = NULL;
    return 0;
}

static inline void check_at(const char *file, int line, bool ok, const char *what)
{
    const char *trouble = fakecluster_trouble(c);
    if (ok && trouble == NULL)
        return;
    print_error("%s:%d: %s (HOLDFAST_SEED=%llu): %s %s\n", file, line, ok ? "trouble" : what, (unsigned long long)seed,
                trouble != NULL ? trouble : "", failure_words);
    fail();
}

#define check(x) check_at(__FILE__, __LINE__, x, #x)

/* Runs the cluster until the condition holds, which it must within so much time. */
#define await(condition, ctx, ms) check(fakecluster_until(c, condition, ctx, ms))
#define await_leader() await(fakecluster_has_leader, NULL, ELECTED_MS)
#define agree(ms) await(fakecluster_agrees, NULL, ms)

/* Runs the scenario with `seed` from 1 to n, or with HOLDFAST_SEED alone. */
static inline void for_seeds(int n, void (*scenario)(void))
{
    const char *only = getenv("HOLDFAST_SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1, last = only != NULL ? first : (uint64_t)n;
    for (uint64_t k = first; k <= last; k++) {
        seed = k;
        scenario();
        clean(NULL);
    }
}

/* A test that runs once for each `seed`: n times at full size, and otherwise less often. */
#define TEST_SEEDS(name, n)                                                                                            \
    static void name##_with_seed(void);                                                                                \
    TEST(name)                                                                                                         \
    {                                                                                                                  \
        for_seeds(test_rounds(n), name##_with_seed);                                                                   \
    }                                                                                                                  \
    static void name##_with_seed(void)

/* Starts the founders, and waits for no election. */
static inline void start_cluster(struct fakecluster_options o)
{
    seed = o.seed;
    c = fakecluster_new(&o);
    for (uint64_t id = 1; id <= (o.founders != 0 ? o.founders : o.n); id++)
        check(fakecluster_start(c, id, NULL) == 0);
}

/* Takes the fields of struct fakecluster_options, and returns the first leader. */
#define begin(...) begin_cluster((struct fakecluster_options){__VA_ARGS__})

static inline uint64_t begin_cluster(struct fakecluster_options o)
{
    start_cluster(o);
    await_leader();
    return fakecluster_leader(c);
}

/* Proposes n entries to the current leader, one each millisecond. */
static inline void propose(size_t n, size_t len)
{
    for (size_t k = 0; k < n; k++) {
        await_leader();
        fakecluster_propose(c, fakecluster_leader(c), len);
        fakecluster_run(c, 1);
    }
}

static inline struct replica_status status(uint64_t id)
{
    struct replica_status s;
    replica_status(fakecluster_replica(c, id), &s);
    return s;
}
