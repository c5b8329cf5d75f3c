/* btree_node.h - one node of a B+ tree (btree.h), in the form in which it is stored.
 *
 *     node:      u8 height (0: a leaf), u16 n, n x u16 end of the cell (from the first cell), n cells
 *     leaf cell: an entry
 *     inner cell: u64 child, u64 entries below it, u64 their bytes, then an entry without a value: the separator
 *     entry:     u8 key length, key, value; or, if it is long:
 *                u8 255, u64 overflow part, u32 key length, u32 value length, the key's first bytes
 *     overflow part: u8 255, u32 key length, key, value
 *
 * All keys below a child are at least its separator, and less than the next one. A node's first separator is never
 * compared. */
#pragma once
#include "store/base/bytes.h"

#define BTREE_LEAF_BYTES_MAX 2048
#define BTREE_INNER_BYTES_MAX 4096
#define BTREE_KEY_BYTES_MAX 254   /* An entry with a longer key is long, */
#define BTREE_ENTRY_BYTES_MAX 500 /* and so is one whose key and value take more. */
#define BTREE_PREFIX_BYTES_MAX 48 /* A node holds so much of a long entry's key. */
#define BTREE_CELL_BYTES_MAX 512
#define BTREE_OVERFLOW 255
#define BTREE_OVERFLOW_HEAD_BYTES 5

/* It has space for one cell beyond its limit, which a split then removes. */
struct btree_node {
    size_t len;
    uint8_t data[BTREE_INNER_BYTES_MAX + BTREE_CELL_BYTES_MAX];
};

/* What an inner cell says about its child. */
struct btree_link {
    uint64_t child, count, bytes;
};

/* The entry of a cell. */
struct btree_cell {
    struct bytes key;   /* Of a long entry, only the first bytes. */
    struct bytes value; /* Empty for a long entry. */
    uint64_t overflow;  /* 0: the entry is not long. */
    size_t key_len, value_len;
};

void btree_node_init(struct btree_node *node, unsigned height);
/* Empty bytes give an empty leaf. */
void btree_node_load(struct btree_node *node, struct bytes encoded);

static inline unsigned btree_node_height(const struct btree_node *node)
{
    return node->data[0];
}

static inline unsigned btree_node_n(const struct btree_node *node)
{
    return node->data[1] | (unsigned)node->data[2] << 8;
}

static inline size_t btree_node_limit(const struct btree_node *node)
{
    return btree_node_height(node) == 0 ? BTREE_LEAF_BYTES_MAX : BTREE_INNER_BYTES_MAX;
}

struct btree_cell btree_node_cell(const struct btree_node *node, unsigned at);
struct btree_link btree_node_link(const struct btree_node *node, unsigned at);
void btree_node_set_link(struct btree_node *node, unsigned at, struct btree_link link);
/* The entries in or below n cells, and their bytes. `child` is 0. */
struct btree_link btree_node_total(const struct btree_node *node, unsigned at, unsigned n);
/* The entries below the cells before `at` of an inner node. */
uint64_t btree_node_count_before(const struct btree_node *node, unsigned at);
/* The cell of an inner node that the entry with this rank is below, or the last cell. Changes the rank to the one
 * within that cell's child. */
unsigned btree_node_find_rank(const struct btree_node *node, uint64_t *rank);
/* The fast beginning of a binary search for `key` in the cells from *low up to *high. Excludes cells that are less or
 * greater than the key for as long as their first 8 bytes decide. */
void btree_node_narrow(const struct btree_node *node, struct bytes key, unsigned *low, unsigned *high);
/* The first cell that begins in the second half of the node's bytes; never the first cell. */
unsigned btree_node_middle(const struct btree_node *node);

/* link: NULL in a leaf. The cell's bytes must not lie in this node. */
void btree_node_insert(struct btree_node *node, unsigned at, const struct btree_link *link,
                       const struct btree_cell *cell);
/* Replaces the value of a leaf's cell. False: the entry is long, or the lengths differ, and nothing has changed. */
bool btree_node_overwrite(struct btree_node *node, unsigned at, struct bytes value);
void btree_node_remove(struct btree_node *node, unsigned at, unsigned n);
/* Appends the cells of another node of the same height, from `at` to its end. */
void btree_node_append(struct btree_node *node, const struct btree_node *from, unsigned at);
