/* version_rules.h - which keys have versions (store/codec/version.h).
 *
 * All rules are in one row. Every write asks for the rule of its key, so each node keeps that row decoded in memory.
 * Loading it charges no work, because nodes load it at different times. */
#pragma once
#include "store/base/little.h"
#include "store/codec/version.h"
#include "store/context/op.h"

/* The rows of versions are records of SPACE_JOBS (store/records/jobs.h), with these kinds. */
enum version_row {
    VERSION_ROW_RULES = 'r',
    VERSION_ROW_SWEEP = 'e',
    VERSION_ROW_HEAD = 'v',
    VERSION_ROW_PAGE = 'o',
    VERSION_ROW_ADOPTION = 'a',
};
#define VERSION_ROW_KIND_AT 8
static constexpr uint8_t version_rules_key[] = {[VERSION_ROW_KIND_AT] = VERSION_ROW_RULES};
#define VERSION_FILTER_LOG2 16

struct cached_rule {
    struct version_rule rule;
    int parent; /* The position of the rule with the longest shorter prefix, or -1. */
};

/* Zero-initialize. */
struct versions {
    bool is_loaded;
    uint64_t row_version;
    struct buf row;            /* The prefixes point into it. */
    struct cached_rule *rules; /* Sorted by database and prefix. */
    size_t n_rules, rules_cap;
    size_t n_stopped;  /* Among the rules. */
    size_t last_found; /* A write asks for its rule several times. */
    /* A Bloom filter with one hash, over the database and the last eight bytes that every prefix has. */
    size_t shortest;
    uint8_t filter[(1 << VERSION_FILTER_LOG2) / 8];

    struct buf notes;   /* version_notes.h */
    struct buf row_key; /* version_row_key() */
};
void versions_release(struct versions *v);

/* Invalidates borrowed rows, unless the rules are loaded. False: memory ran out. */
bool version_rules_load(struct versions *v, struct rows *rows);
static inline size_t version_filter_bit(const struct versions *v, unsigned database, struct bytes key)
{
    uint64_t word = 0;
    if (v->shortest >= 8)
        word = little_u64(key.base + v->shortest - 8);
    else if (key.len >= 8)
        word = little_u64(key.base) & ((UINT64_C(1) << 8 * v->shortest) - 1);
    else
        for (size_t i = 0; i < v->shortest; i++)
            word |= (uint64_t)key.base[i] << 8 * i;
    word ^= word >> 29; /* Keys differ mostly in their last bytes, which the product alone would not spread. */
    return (word + database) * UINT64_C(0x9e3779b97f4a7c15) >> (64 - VERSION_FILTER_LOG2);
}
/* A fast test that is false for most keys without a rule. */
static inline bool version_rules_may_cover(const struct versions *v, unsigned database, struct bytes key)
{
    if (v->n_rules == 0 || key.len < v->shortest)
        return false;
    size_t bit = version_filter_bit(v, database, key);
    return (v->filter[bit / 8] >> bit % 8 & 1) != 0;
}
/* The rule with the longest prefix of this key, or NULL. The rules must be loaded. Valid until a rule changes. */
const struct version_rule *version_rules_find(struct versions *v, unsigned database, struct bytes key);
/* The rule that keeps the versions of a key of the current database, or NULL. */
static inline const struct version_rule *version_rule_of(const struct op_context *cx, struct bytes key)
{
    if (cx->versions == NULL || !version_rules_may_cover(cx->versions, cx->database, key))
        return NULL;
    const struct version_rule *rule = version_rules_find(cx->versions, cx->database, key);
    return rule != NULL && rule->last > 0 ? rule : NULL;
}
bool version_rules_exist_in(const struct op_context *cx, unsigned database);
/* Appends the value of the row after that rule has been put or removed. */
void version_rules_encode(const struct versions *v, const struct version_rule *rule, bool removes, struct buf *ret);
/* version_rule_changes.c: adds a rule, or replaces the one with that prefix. */
void version_rules_put(struct op_context *cx, const struct version_rule *rule);
void version_rules_remove(struct op_context *cx, const struct version_rule *rule);

/* The name of a row that belongs to a key of the current database. Only a page has a number. Valid until the next call. */
struct bytes version_row_key(struct op_context *cx, enum version_row kind, uint64_t number, struct bytes key);
/* Looks up that row, and charges for it. */
const struct row *version_row(struct op_context *cx, enum version_row kind, uint64_t number, struct bytes key);
