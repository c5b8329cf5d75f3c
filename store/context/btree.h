/* btree.h - a counted B+ tree over parts: entries (key, value) in the byte order of their keys, found by key or by
 * rank in O(log n). Sets, sorted sets and streams are made of these trees; tree_value.h opens and closes them.
 *
 * An open tree holds copies of the nodes on one path from the root to a leaf, and writes a changed node when it moves
 * on or is flushed. Any number of trees may be open at once. Neighboring operations are cheap, so a loop over ranks is
 * the way to iterate, in either direction.
 *
 * The bytes of a returned entry are valid until the next call on this tree, and the next lookup or change of any row.
 * The bytes of an argument must stay valid during the call, so they must not come from a returned entry or a row.
 * Every call charges the work meter, but none stops at its limit. */
#pragma once
#include "store/context/btree_node.h"
#include "store/context/parts.h"

#define BTREE_LEVELS_MAX 14

struct btree_entry {
    struct bytes key, value;
    /* A long entry (see btree_is_long()) is stored in a part of its own. This is the number of that part, else 0. It
     * stays the same until the entry is removed or its value is replaced, and COPY keeps it. */
    uint64_t overflow;
};

struct btree_level {
    uint64_t number; /* Of the part; 0: nothing is loaded. */
    unsigned at;     /* The cell that the path goes through. */
    bool changed;
    struct btree_node node;
};

struct btree {
    struct op_context *cx;
    struct parts_head *head; /* Shared by the trees of one value. They maintain `id`, `bytes` and `next`. */
    uint64_t root;           /* The number of the root's part. */
    unsigned height;         /* Of the root; a leaf has 0. */
    bool changed;
    bool has_leaf_rank;
    uint64_t leaf_rank; /* Of the first entry in levels[0]. */
    struct btree_level levels[BTREE_LEVELS_MAX];
};

/* `small` is the encoded root while head->id is 0; empty for an empty tree. */
void btree_open(struct op_context *cx, struct parts_head *head, uint64_t root, struct bytes small, struct btree *ret);
/* Writes the changed nodes. Only for a value that has an id. */
void btree_flush(struct btree *t);
/* The encoded root, for a value that has no id. */
struct bytes btree_small(const struct btree *t);

uint64_t btree_count(struct btree *t);
/* False: there is no such key. */
bool btree_get(struct btree *t, struct bytes key, struct btree_entry *ret);
/* The number of entries whose keys are less than `key`. ret_found, which may be NULL: whether `key` exists. */
uint64_t btree_rank(struct btree *t, struct bytes key, bool *ret_found);
/* The number of entries whose keys are less than `prefix` or begin with it. */
uint64_t btree_rank_after_prefix(struct btree *t, struct bytes prefix);
/* The entry with that many entries before it. False: there is none. */
bool btree_at(struct btree *t, uint64_t rank, struct btree_entry *ret);
/* A long entry by the number of its part. False: there is none. */
bool btree_get_overflow(struct btree *t, uint64_t overflow, struct btree_entry *ret);

/* Adds an entry, or replaces the value of an existing key. True if the key is new. ret_overflow may be NULL. */
bool btree_put(struct btree *t, struct bytes key, struct bytes value, uint64_t *ret_overflow);
/* False: there is no such key. */
bool btree_delete(struct btree *t, struct bytes key);
/* Removes n existing entries, beginning at that rank, in O(log n). Whole subtrees are freed incrementally. */
void btree_delete_range(struct btree *t, uint64_t rank, uint64_t n);

/* Checks a tree that has no unwritten changes (invariants.h). Returns the bytes of its entries. */
uint64_t btree_check_invariants(struct invariants *c, struct btree *t);

/* Does an entry of these lengths get a part of its own? */
static inline bool btree_is_long(size_t key_len, size_t value_len)
{
    return key_len > BTREE_KEY_BYTES_MAX || key_len + value_len > BTREE_ENTRY_BYTES_MAX;
}
