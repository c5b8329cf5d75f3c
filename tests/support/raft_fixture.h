/* raft_fixture.h - what tests of replicas share: one fake cluster at a time, the seed it was made from, and a check
 * that also looks at what the fake cluster watches all the time, and tells the seed. */
#pragma once
#include "tests/support/fakecluster.h"
#include "tests/support/size.h"
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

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

/* Run it for seeds 1 to n, or for HOLDFAST_SEED alone. */
static inline void for_all_seeds(uint64_t n, void (*scenario)(uint64_t with_seed))
{
    const char *only = getenv("HOLDFAST_SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1, last = only != NULL ? first : n;
    for (uint64_t k = first; k <= last; k++) {
        scenario(k);
        clean(NULL);
    }
}

/* The same, but for fewer seeds unless the tests run at full size. */
static inline void for_seeds(int n, void (*scenario)(uint64_t with_seed))
{
    for_all_seeds((uint64_t)test_rounds(n), scenario);
}

static inline struct replica_status status(uint64_t id)
{
    struct replica_status s;
    replica_status(fakecluster_replica(c, id), &s);
    return s;
}
