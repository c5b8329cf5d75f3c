/* timeline.h - relates the indexes of the copies' logs to the Unix times that the leaders recorded in the entries. */
#pragma once
#include "node/cli/recover/plan.h"

#define TIMELINE_SPANS_MAX 4

struct dated_entry {
    uint64_t index; /* 0: there is none. */
    int64_t time_ms;
};

/* The state is known for the times after from_ms, up to and including to_ms. */
struct time_span {
    int64_t from_ms, to_ms;
};

struct timeline {
    struct plan latest;                         /* The plan without --until. */
    struct time_span spans[TIMELINE_SPANS_MAX]; /* The latest ones for which a plan exists, in the order of the log. */
    size_t n_spans;
    struct dated_entry before; /* The last entry with a time before the target. */
    struct dated_entry after;  /* The first entry with a time at or after the target. */
    /* The logs show that no batch follows `before` up to this index. 0: there is no `before`. */
    uint64_t unchanged_until;
};

/* Reads all entries. One counts as before the target if its time is before time_ms and its index is at most `index`. */
void timeline_scan(const struct remains *all, size_t n, int64_t time_ms, uint64_t index, struct timeline *ret);
/* Returns the index of the state at the target time. Returns 0 if the logs do not determine that index; `why` then
 * has the reason and the remedy. */
uint64_t timeline_index(const struct timeline *t, char why[PLAN_WORDS_BYTES]);
