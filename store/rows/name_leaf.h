/* name_leaf.h - a leaf of a name tree (name_tree.h): a few sorted names in one allocation, with front coding. */
#pragma once
#include "store/base/bytes.h"

struct name_leaf {
    uint32_t n, len, cap;
    uint8_t entries[];
};

/* Where a name is, or where it would be inserted. */
struct name_position {
    uint32_t rank, offset;
    uint32_t shared_before, shared_at; /* Bytes in common with the previous name, and with the name at `offset`. */
    bool found;
};

/* NULL: out of memory. Release a leaf with free(). */
struct name_leaf *name_leaf_new(void);
struct name_position name_leaf_find(const struct name_leaf *leaf, struct bytes name);
/* These three may move the leaf. False or NULL: out of memory, and nothing has changed. */
bool name_leaf_insert(struct name_leaf **leaf, const struct name_position *at, struct bytes name);
void name_leaf_remove(struct name_leaf **leaf, const struct name_position *at);
/* Keeps the first n names, and returns a new leaf with the rest. *ret_separator points into that leaf. It is the
 * shortest string that is greater than the kept names and not greater than the moved ones. */
struct name_leaf *name_leaf_split(struct name_leaf **leaf, uint32_t n, struct bytes *ret_separator);
bool name_leaf_is_overfull(const struct name_leaf *leaf);

/* Calls `each` with the names that are not less than `from`. `buffer` has space for the longest name.
 * False: `each` returned false. */
bool name_leaf_walk(const struct name_leaf *leaf, struct bytes from, uint8_t *buffer,
                    bool (*each)(void *ctx, struct bytes name), void *ctx);
