/* tree_value.h - a value that consists of one or two B+ trees: a set, a sorted set or a stream.
 *
 * The key's row holds a struct parts_head, u16 length and bytes of the type's own metadata, and, while the value is
 * small, u16 length and bytes of each root. Once a root outgrows a leaf or an entry is long, the value gets an id, and
 * the roots move to the parts 1 and 2.
 *
 * The struct is large and refers to itself: declare it without an initializer, and never copy it. A value that was only
 * read needs no closing. A key may be open several times only for reading. */
#pragma once
#include "store/context/btree.h"

#define TREE_VALUE_META_BYTES_MAX 128

struct tree_value {
    struct op_context *cx;
    struct bytes key; /* Must stay valid until the value is closed. */
    enum value_type type;
    struct expiry expiry;
    /* The type may use `first` and `flags`, and sets `n`, its number of elements. All are 0 in a new value. */
    struct parts_head head;
    uint8_t meta[TREE_VALUE_META_BYTES_MAX];
    size_t meta_len;
    bool exists;
    bool changed; /* Set it after changing only `head`, `meta` or `expiry`, or to create a key with empty trees. */
    unsigned n_trees;
    struct btree trees[PARTS_TREES_MAX];
};

/* row: the live row of the key, of that type, or NULL for a new, empty value. A set has one tree, the others two. A new
 * value replaces whatever the key holds when the value is closed, and its TTL too, as the STORE commands need. */
void tree_value_open(struct op_context *cx, struct bytes key, const struct row *row, enum value_type type,
                     struct tree_value *ret);
/* Writes what has changed, and with it the key's row. Does nothing if nothing has changed. */
void tree_value_close(struct tree_value *v);
/* Instead of closing: deletes whatever the key holds, and frees the value's parts. */
void tree_value_delete(struct tree_value *v);
/* Instead of closing a new value: frees its parts, and leaves the key alone. */
void tree_value_abandon(struct tree_value *v);
