/* ledger.h - counts the bytes of the rows for each of a fixed set of prefixes. Loop thread.
 *
 * A ledger is neither stored nor replicated, and no command's effect depends on it. It walks all rows once, in short
 * steps, and follows their changes from then on. Its counts are therefore a function of the rows, and equal on all nodes
 * at the same applied index. A row counts with its key, its value and a fixed overhead. */
#pragma once
#include "store/base/hashtable.h"
#include "store/codec/usage.h"
#include "store/rows/rows.h"

struct account {
    struct bytes prefix;
    struct account *parent;          /* Of the next shorter prefix, or `all`. */
    bool is_parent;                  /* A longer prefix begins with this one. */
    const struct team *limiter;      /* Set by teams.c. */
    uint64_t bytes[USAGE_KINDS];     /* They include the bytes of longer prefixes. */
    uint64_t by_space[DATABASES][2]; /* The keys and collections again, because a space is cleared at once. */
};

struct ledger {
    struct rows *rows;
    struct rows_meter meter;
    struct account all, rest; /* All names, and the names without any of the prefixes. */
    struct account *accounts; /* Sorted by prefix. */
    size_t n_accounts;
    struct account *recent;        /* The account of the last name. */
    uint64_t space_bytes[SPACE_N]; /* Of all rows, with or without a name. */
    struct hashtable part_sets[2]; /* Of keys, and of jobs. */
    size_t next_space;             /* The walk has counted the rows before this space and hash. */
    uint64_t next_hash;
    bool has_failed; /* Memory has run out, so the counts are wrong. */
};

/* The prefixes are sorted, distinct and not empty, and are copied. NULL: out of memory. */
struct ledger *ledger_open(struct rows *rows, const struct bytes *prefixes, size_t n);
/* Must be called before the rows are closed. Accepts NULL. */
void ledger_close(struct ledger *l);
bool ledger_has_prefixes(const struct ledger *l, const struct bytes *prefixes, size_t n);

/* Counts about n more small rows. Sets rows_error() if they cannot be read. */
void ledger_advance(struct ledger *l, size_t n);
static inline bool ledger_is_complete(const struct ledger *l)
{
    return l->next_space == SPACE_N;
}

/* The account of the longest prefix that the name begins with, or `rest`. */
struct account *ledger_find(struct ledger *l, struct bytes name);
