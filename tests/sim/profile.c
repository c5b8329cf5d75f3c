/* profile.c - see profile.h */
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include <stdcountof.h>

#define UPGRADES_PERCENT 15
#define FLUSHES_LAST_PERCENT 30
#define TIGHT_MEMORY_PERCENT 25
#define READS_AHEAD_PERCENT 40
#define APPLIES_SINGLY_PERCENT 30
#define TURNS_LAST_PERCENT 20
#define TURNS_GATHER_PERCENT 20

struct profile profile;

#define OPERATORS_PERCENT 25
#define OTHER_DATABASE_PERCENT 50
#define DATABASE_MAX 13 /* work_any.c has use for the last two. */

static uint64_t one_of(const uint64_t *list, size_t n)
{
    return list[below(CHANCE_PROFILE, n)];
}
#define ONE_OF(...) one_of((const uint64_t[]){__VA_ARGS__}, countof((uint64_t[]){__VA_ARGS__}))

/* Some run so slowly that a leader still believes in itself when others have long elected another: nothing but the
 * times to live may depend on clocks. */
static void draw_clocks(void)
{
    uint64_t kind = ONE_OF(0, 1, 1, 2);
    profile.clock_slowest = kind == 0 ? 1000 : kind == 1 ? 900 : 350;
    profile.clock_fastest = kind == 1 ? 1100 : 1000;
}

/* Some outlast an election, so that they matter. No clock is then less than half as fast as another. */
static void draw_lease(void)
{
    profile.lease_ms = (unsigned)ONE_OF(0, 0, 0, 5, 50, 450);
    if (profile.lease_ms > 0 && profile.clock_slowest <= profile.clock_fastest / 2)
        profile.clock_slowest = profile.clock_fastest / 2 + 1;
}

/* From a stream of their own: a run without them is the same as it was before there were any. */
static void draw_operators(bool always)
{
    profile.operators = percent(CHANCE_OPERATORS, OPERATORS_PERCENT) || always;
    profile.disks_lost = percent(CHANCE_OPERATORS, 50);
    profile.voters_min = between(CHANCE_OPERATORS, 1, 3);
    if (profile.disks_lost && percent(CHANCE_OPERATORS, 60))
        profile.voters_min = VOTERS_ALL; /* Nobody is taken away at will: more disks can be lost. */
    profile.changes_troubled_percent = percent(CHANCE_OPERATORS, 30) ? 20 : 0;
    profile.operators_us = between(CHANCE_OPERATORS, 100000, 1500000);
}

void profile_begin(bool operators)
{
    profile = (struct profile){
        .n_nodes = percent(CHANCE_PROFILE, 80) ? 3 : 5,
        .delay_us = ONE_OF(30, 30, 100, 2000),
        .jitter_us = ONE_OF(50, 400, 400, 3000),
        .late_percent = (unsigned)ONE_OF(0, 2, 2, 10),
        .late_us = ONE_OF(5000, 30000, 200000),
        .stragglers = percent(CHANCE_PROFILE, 40),
        .disk_us = ONE_OF(100, 2000, 2000, 10000),
        .disk_slow_percent = (unsigned)ONE_OF(0, 2, 2, 10),
        .segment_bytes = ONE_OF(1 << 13, 1 << 14, 1 << 16),
        .log_memory_bytes = ONE_OF(1 << 10, 1 << 14, 1 << 18),
        .keep_entries = ONE_OF(2, 30, 30, 300),
        .keep_bytes = 1 << 16,
        .cache_bytes = ONE_OF(1 << 12, 1 << 14, 1 << 20),
        .checkpoint_bytes = ONE_OF(1 << 14, 1 << 16, 1 << 20),
        .flush_percent = (unsigned)ONE_OF(1, 5, 20),
        .think_us = ONE_OF(6000, 20000, 20000, 100000),
        .value_bytes = ONE_OF(8, 8, 100, 1000),
        .minority_stays_down = percent(CHANCE_PROFILE, 40),
        .upgrades = percent(CHANCE_FILES, UPGRADES_PERCENT),
        .applies_singly = percent(CHANCE_APPLY, APPLIES_SINGLY_PERCENT),
        .turns_last = percent(CHANCE_TURNS, TURNS_LAST_PERCENT),
        .turns_gather = percent(CHANCE_GATHER, TURNS_GATHER_PERCENT),
        .reads_ahead = percent(CHANCE_AHEAD, READS_AHEAD_PERCENT),
        .backlog_bytes = percent(CHANCE_MEMORY, TIGHT_MEMORY_PERCENT) ? between(CHANCE_MEMORY, 1 << 12, 1 << 15) : 0,
        .flushes_last = percent(CHANCE_FLUSHES, FLUSHES_LAST_PERCENT),
        .database = percent(CHANCE_DATABASES, OTHER_DATABASE_PERCENT)
                        ? (unsigned)between(CHANCE_DATABASES, 1, DATABASE_MAX)
                        : 0,
    };
    draw_clocks();
    draw_lease();
    draw_operators(operators);
}

void profile_make_whole(void)
{
    profile.whole = true;
    profile.split_percent = (unsigned)ONE_OF(0, 10, 60);
    profile.client_window_bytes = ONE_OF(0, 0, 100, 2000);
    profile.operators = profile.upgrades = profile.flushes_last = profile.turns_last = false;
    profile.lease_ms = 0;
    profile.backlog_bytes = 0;
}
