/* lag.c - see lag.h. For a replay a command takes about a microsecond for rows in memory; but a start has none there,
 * and reads each from the file when it first changes, which takes longer than all else. By counting, not by a clock:
 * what a busy machine measures says little of the next start. */
#include "store/files/lag.h"
#include "store/base/minmax.h"
#include "store/files/pacer.h"

#define LAG_COMMAND_NS 1000
#define LAG_ROW_NS 5000
#define LAG_BYTES_A_NS 1 /* Read, checked, hashed, copied. */
#define LAG_LONG_US 250000
#define BACKLOG_ROW_NS 60 /* To note where it stands. */
#define BACKLOG_BYTES_A_NS 3
#define BACKLOG_LARGE_US 300000
#define BACKLOG_RUNS 32             /* Half of what a merge can take. */
#define BACKLOG_CACHE_PART 4        /* Of the cache, at most one in so many bytes; */
#define BACKLOG_HELD_MIN (1u << 20) /* but never fewer than these. */

void lag_add(struct lag *l, uint32_t commands, size_t bytes)
{
    l->commands += commands;
    l->bytes += bytes;
}

uint64_t lag_replay_us(const struct lag *l, size_t rows)
{
    return (l->commands * LAG_COMMAND_NS + rows * LAG_ROW_NS + l->bytes / LAG_BYTES_A_NS) / 1000;
}

bool lag_is_long(const struct lag *l, size_t rows)
{
    return lag_replay_us(l, rows) >= LAG_LONG_US;
}

unsigned backlog_fullness(const struct backlog *b)
{
    size_t held_max = b->cache_bytes / BACKLOG_CACHE_PART;
    if (held_max < BACKLOG_HELD_MIN)
        held_max = BACKLOG_HELD_MIN;
    uint64_t load_us = (b->rows * BACKLOG_ROW_NS + b->bytes / BACKLOG_BYTES_A_NS) / 1000;
    return MAX(pacer_part(b->runs, BACKLOG_RUNS),
               MAX(pacer_part(b->held_bytes, held_max), pacer_part(load_us, BACKLOG_LARGE_US)));
}

bool backlog_is_large(const struct backlog *b)
{
    return backlog_fullness(b) >= PACER_WHOLE;
}
