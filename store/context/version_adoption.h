/* version_adoption.h - the last full restore (STAGED ADOPT) of a database with rules. Feature level 7.
 *
 * A restore may bring millions of keys, so it adds no versions. One row records the restore instead. Until a restored
 * key changes, its newest version is derived from that row and from the key (store/versions/key_history.h). */
#pragma once
#include "store/context/version_rules.h"

constexpr size_t VERSION_STAMP_BYTES_MAX = USER_STAMP_HEAD + 3 * (AUTHOR_TEXT_BYTES_MAX + 1);

struct name_tree;

struct version_adoption {
    struct version_moment at;
    size_t stamp_len;
    uint8_t stamp[VERSION_STAMP_BYTES_MAX]; /* Of the user who has restored the keys. */
};

/* Appends the row's value. The keys of the current database, which was empty before, have arrived at this moment. */
void version_adoption_encode(const struct op_context *cx, struct version_moment at, struct buf *ret);

/* The functions below invalidate borrowed rows. */

/* False: the current database has no such row. */
bool version_adoption_find(struct op_context *cx, struct version_adoption *ret);
/* Has the restore brought the key's present state, for which no version is stored? `head_version` is the row version
 * of the key's head, or 0 if the key has no head. If so, *ret is the restore. */
bool version_adoption_has_key(struct op_context *cx, struct bytes key, uint64_t head_version,
                              struct version_adoption *ret);
/* Appends the least name with the prefix, from `from` on, of an existing key that the restore may have brought. False:
 * there is none. *names starts as nullptr, serves all calls with one prefix, and is freed with name_tree_free(). */
bool version_adoption_next_key(struct op_context *cx, struct bytes prefix, struct bytes from, struct name_tree **names,
                               struct buf *ret);
