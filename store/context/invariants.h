/* invariants.h - what the checkers of the store's structures share. store_check_invariants() runs them.
 *
 * The checkers read a copy of the rows (rows_copy.h), so borrowed rows stay valid. A checker must look up every row that
 * its structure owns, because the remaining rows count as leaked. */
#pragma once
#include "store/context/op.h"

/* Facts that are stored twice, such as "this session holds that lock". One side adds the hash of each fact to a balance,
 * and the other side subtracts it. The balance ends at 0 if both sides agree. */
enum balance {
    BALANCE_SESSION_LOCKS,
    BALANCE_SESSION_KEYS,
    BALANCE_SESSION_WAITS,
    BALANCE_WAIT_QUEUES,
    BALANCE_HOLDINGS,
    BALANCE_JOB_NAMES,
    BALANCE_JOB_HOLDS,
    BALANCE_WORKFLOW_CHANGES,
    BALANCE_WORKFLOW_TIES,
    BALANCES
};

struct invariants {
    struct op_context *cx;
    const char *violated; /* The first invariant that does not hold, or NULL. */
    uint64_t balances[BALANCES];
};

/* Records a violation. Returns false after any violation, so that callers stop before they follow corrupt data. */
static inline bool invariant(struct invariants *c, bool holds, const char *name)
{
    if (!holds && c->violated == NULL)
        c->violated = name;
    return holds && c->violated == NULL;
}

static inline uint64_t fact_hash(uint64_t a, uint64_t b, struct bytes text)
{
    const uint64_t parts[] = {a, b, rows_hash(text.base, text.len)};
    return rows_hash(parts, sizeof parts);
}

static inline uint64_t fact_hash_pair(struct bytes key, struct bytes value)
{
    return fact_hash(rows_hash(key.base, key.len), 0, value);
}
