/* workload.h - what every workload includes. clients.h defines struct workload. */
#pragma once
#include "tests/sim/checks.h"
#include "tests/sim/clients.h"
#include "tests/sim/members.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/words.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define NEVER UINT64_MAX

/* The real time in which `ms` pass on the fastest clock of this run, and on the slowest. */
static inline uint64_t shortest_us(uint64_t ms)
{
    return ms * 1000 * 1000 / profile.clock_fastest;
}

static inline uint64_t longest_us(uint64_t ms)
{
    return ms * 1000 * 1000 / profile.clock_slowest;
}
