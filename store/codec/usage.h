/* usage.h - the kinds of data that belong to a name, and so to a prefix. */
#pragma once
#include <stdint.h>

enum usage_kind { USAGE_KEYS, USAGE_COLLECTIONS, USAGE_VERSIONS, USAGE_LOCKS, USAGE_JOBS, USAGE_RUNS, USAGE_KINDS };

/* The names appear in replies. */
static inline const char *usage_kind_name(enum usage_kind kind)
{
    return (const char *const[]){"keys", "collections", "versions", "locks", "jobs", "runs"}[kind];
}

static inline uint64_t usage_sum(const uint64_t bytes[USAGE_KINDS])
{
    uint64_t sum = 0;
    for (int kind = 0; kind < USAGE_KINDS; kind++)
        sum += bytes[kind];
    return sum;
}
