/* seed.h - where chance begins in a test that was given no HOLDFAST_SEED: anew in each run, but always the same where
 * CI is set. */
#pragma once
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

static inline uint64_t seed_unless_given(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return getenv("CI") != NULL ? 1 : ((uint64_t)now.tv_nsec ^ (uint64_t)now.tv_sec << 20);
}

/* The seed of this run, printed so that it can be given again. */
static inline uint64_t fixture_seed(void)
{
    const char *given = getenv("HOLDFAST_SEED");
    uint64_t seed = given != NULL ? strtoull(given, NULL, 10) : seed_unless_given();
    printf("HOLDFAST_SEED=%" PRIu64 "\n", seed);
    fflush(stdout);
    return seed;
}
