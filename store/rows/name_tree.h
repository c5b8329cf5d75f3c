/* name_tree.h - an ordered set of byte strings in memory. Names are ordered as by bytes_compare(). */
#pragma once
#include "store/base/bytes.h"

struct name_tree;

/* NULL: out of memory. */
struct name_tree *name_tree_new(void);
/* Frees the tree and those joined to it. Any thread. NULL is fine. */
void name_tree_free(struct name_tree *t);
/* Returns a handle with which name_tree_free() frees both. Either may be NULL. */
struct name_tree *name_tree_join(struct name_tree *a, struct name_tree *b);

/* Does nothing if the name is present. False: out of memory, and the tree can only be freed. */
bool name_tree_add(struct name_tree *t, struct bytes name);
/* Does nothing if the name is absent. */
void name_tree_remove(struct name_tree *t, struct bytes name);

/* These names are about to be added or removed: fetches their nodes from memory side by side. */
#define NAME_TREE_PREFETCH_MAX 16
void name_tree_prefetch(const struct name_tree *t, const struct bytes *names, size_t n);

/* The number of names that start with the prefix, in O(log n). */
uint64_t name_tree_count(struct name_tree *t, struct bytes prefix);
/* Calls `each` in order with the names that start with `prefix` and are not less than `from`, until it returns false.
 * The name is borrowed for the call. `each` must not use the tree. */
void name_tree_walk(struct name_tree *t, struct bytes prefix, struct bytes from,
                    bool (*each)(void *ctx, struct bytes name), void *ctx);
/* The memory that the tree occupies. */
size_t name_tree_bytes(const struct name_tree *t);
