/* zset_result.h - the items that a command computes from other keys. They are collected in memory and only then stored,
 * so a command that meets a limit changes nothing, and its destination may be one of its sources. */
#pragma once
#include "store/ops/zset_ops.h"

struct zset_result_entry {
    double score;     /* NaN: the item has been dropped. */
    uint32_t at, len; /* The member, in `members`. */
};

/* Initialize `f`, and leave the rest zero. */
struct zset_result {
    struct op_context *cx;
    struct outcome_buf members; /* Only their bytes, at most footprint_result_max(). */
    struct zset_result_entry *entries;
    size_t n, cap; /* The work limit bounds the number of entries. */
};

void zset_result_release(struct zset_result *r);
void zset_result_clear(struct zset_result *r);
/* op_step() that also fails once the result is too large. */
bool zset_result_step(struct zset_result *r, uint64_t units);
/* Copies the member. False: a limit is reached, or memory ran out. */
bool zset_result_add(struct zset_result *r, struct zset_item item);
struct bytes zset_result_member(const struct zset_result *r, size_t i);
/* Removes the entries that have been dropped. */
void zset_result_compact(struct zset_result *r);

/* Replies with the items in order. For a read: op_run() reports a limit that has been reached. */
void zset_result_reply(struct zset_result *r, enum zset_shape shape);
/* Replaces the key's value, and replies with the number of items, or with the limit that has been reached. */
void zset_result_store(struct zset_result *r, struct bytes key);
