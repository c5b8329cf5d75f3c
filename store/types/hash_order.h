/* hash_order.h - a B+ tree whose keys begin with a hash of a member: the tree of a set, and the second tree of a sorted
 * set. A member keeps its position while others are added and removed, so a hash can serve as a SCAN cursor. */
#pragma once
#include "store/context/btree.h"

#define HASH_ORDER_BYTES 8 /* The hash, big-endian. */

/* The seed for a new value, which must store it. Most values of a cluster get the same seed, so that a walk over one
 * set visits the members of another in order. */
uint64_t hash_order_seed(const struct op_context *cx);
/* Charges the work meter. */
uint64_t hash_order_hash(struct op_context *cx, uint64_t seed, struct bytes member);
/* The hash followed by `rest`, in kept memory (SCRATCH_TREE_KEY). `rest` may come from a row or a tree's entry. The
 * result is empty if memory ran out. */
struct bytes hash_order_key(struct op_context *cx, uint64_t hash, struct bytes rest);

/* Appends what SCAN returns for an entry to `out`, and returns the number of values appended. */
typedef uint32_t hash_order_visit(void *ctx, const struct btree_entry *entry, struct outcome_buf *out);
/* Replies with the next cursor and one page, for which about `count` entries are visited. The page ends earlier if it
 * gets too large or takes too much work. */
void hash_order_scan(struct btree *t, uint64_t cursor, uint64_t count, hash_order_visit *visit, void *ctx);
