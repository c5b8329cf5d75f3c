/* lag.h - how far the state file lags behind the log, in what a start takes to catch up: it replays what came since. */
#pragma once
#include <stddef.h>
#include <stdint.h>

struct lag {
    uint64_t commands, bytes; /* Of the entries applied since the file's state. */
};

void lag_add(struct lag *l, uint32_t commands, size_t bytes);
/* What a start would take for it, roughly; rows: how many different ones have changed. */
uint64_t lag_replay_us(const struct lag *l, size_t rows);
/* Is it so long that the file must catch up? A flush takes a while, in which as much may come again: both together are
 * replayed in half a second. */
bool lag_is_long(const struct lag *l, size_t rows);

/* What is in runs, and not in the state file yet. */
struct backlog {
    size_t runs;
    uint64_t rows, bytes;           /* In them. */
    size_t held_bytes, cache_bytes; /* Memory that it keeps, of how much. */
};

/* Is it time that the state file gets it? Rows that share a page cost it once, so later is better; but a start reads
 * through all of it, and memory is for other rows, too. */
bool backlog_is_large(const struct backlog *b);
/* How close it is to being large, in thousandths. */
unsigned backlog_fullness(const struct backlog *b);
