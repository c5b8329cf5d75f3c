/* rereads.h - charges for large values that one command has to read from disk again and again.
 *
 * A lookup costs little work, whatever the size of the value, because the value is normally in the cache. A command
 * that cycles through more values than the cache holds reads one of them from disk at each lookup, and could run for
 * hours. The meter must not depend on the cache, so a budget stands in for it: once the different values of a command
 * exceed the budget, each return to an earlier value is charged by its size.
 *
 * In the log, the budget is the limit on changes (footprint.h), from feature level 4. Every node must make the same
 * lookups for an entry. A read uses the cache size of its node instead. */
#pragma once
#include "store/base/bytes.h"

#define REREADS_BITS 65536

struct rereads {
    size_t budget;     /* In bytes. */
    size_t bytes;      /* Of the different values so far. */
    uint32_t last_bit; /* Of the previous value. */
    bool has_several;
    uint8_t seen[REREADS_BITS / 8]; /* By the hash of the key. Valid only if has_several: most commands have one. */
};

/* Starts the count for a command, and returns r. */
struct rereads *rereads_begin(struct rereads *r, size_t budget);
/* Notes a lookup, and returns the work to charge for it. */
uint64_t rereads_charge(struct rereads *r, unsigned database, struct bytes key, size_t value_len);
