/* btree_change.c - adding and removing entries.
 *
 * A node that outgrows its limit is split in the middle. At the right edge of the tree only the new cell moves, so that
 * rising keys fill their nodes. A node that shrinks below a quarter is merged with a neighbor if both fit into three
 * quarters, and an empty node is dropped. The root keeps its part number at every height. */
#include "store/base/little.h"
#include "store/context/btree_internal.h"
#include "store/context/btree_parts.h"
#include <assert.h>
#include <stdlib.h>

#define WORK_CELL_CHANGED 20
#define WORK_NODE_REBUILT 400 /* A split or a merge. */

static const struct btree_cell no_separator = {.overflow = 0};

static uint64_t new_part(struct btree *t)
{
    if (t->head->id == 0) {
        t->head->id = parts_new_id(t->cx);
        t->head->next = PARTS_TREES_MAX + 1;
    }
    return t->head->next++;
}

static void write_node(struct btree *t, uint64_t number, const struct btree_node *node)
{
    parts_put(t->cx, t->head->id, number, bytes_at(node->data, node->len));
}

static void begin_change(struct btree *t)
{
    t->changed = true;
    t->has_leaf_rank = false;
    work_add(&t->cx->work, WORK_CELL_CHANGED);
}

/* The cell refers to the given bytes. A long entry is written to a new part. False: out of memory. */
static bool make_cell(struct btree *t, struct bytes key, struct bytes value, struct btree_cell *ret)
{
    *ret = (struct btree_cell){.key = key, .value = value, .key_len = key.len, .value_len = value.len};
    if (!btree_is_long(key.len, value.len))
        return true;
    size_t len = BTREE_OVERFLOW_HEAD_BYTES + key.len + value.len;
    uint8_t *part = op_allocate(t->cx, len);
    if (part == NULL)
        return false;
    part[0] = BTREE_OVERFLOW;
    little_put_u32(part + 1, (uint32_t)key.len);
    if (key.len > 0)
        memcpy(part + BTREE_OVERFLOW_HEAD_BYTES, key.base, key.len);
    if (value.len > 0)
        memcpy(part + BTREE_OVERFLOW_HEAD_BYTES + key.len, value.base, value.len);
    ret->overflow = new_part(t);
    ret->key.len = key.len < BTREE_PREFIX_BYTES_MAX ? key.len : BTREE_PREFIX_BYTES_MAX;
    ret->value.len = 0;
    parts_put(t->cx, t->head->id, ret->overflow, bytes_at(part, len));
    free(part);
    return true;
}

static void free_overflow(struct btree *t, const struct btree_node *node, unsigned at)
{
    uint64_t overflow = btree_node_cell(node, at).overflow;
    if (overflow != 0)
        parts_delete(t->cx, t->head->id, overflow);
}

/* Adds to the totals of the leaf on the path, in all nodes above it. Negative numbers wrap around. */
static void add_to_path(struct btree *t, uint64_t count, uint64_t bytes)
{
    t->head->bytes += bytes;
    t->levels[0].changed = true;
    for (unsigned h = 1; h <= t->height && (count != 0 || bytes != 0); h++) {
        struct btree_level *level = &t->levels[h];
        struct btree_link link = btree_node_link(&level->node, level->at);
        link.count += count;
        link.bytes += bytes;
        btree_node_set_link(&level->node, level->at, link);
        level->changed = true;
    }
}

static struct btree_link link_to(uint64_t number, const struct btree_node *node)
{
    struct btree_link link = btree_node_total(node, 0, btree_node_n(node));
    link.child = number;
    return link;
}

/* ---- Splitting ---- */

/* Moves the root's cells to a new node, which becomes the root's only child. */
static void grow(struct btree *t)
{
    assert(t->height + 1 < BTREE_LEVELS_MAX);
    struct btree_level *child = &t->levels[t->height], *root = &t->levels[++t->height];
    child->number = new_part(t);
    struct btree_link link = link_to(child->number, &child->node);
    btree_node_init(&root->node, t->height);
    btree_node_insert(&root->node, 0, &link, &no_separator);
    root->number = t->root;
    root->at = 0;
}

/* Adds `link` to `parent`, with the shortest separator that lies between the leaf's cells at - 1 and at. */
static bool link_leaf(struct btree *t, unsigned at, struct btree_level *parent, const struct btree_link *link)
{
    struct btree_cell left = btree_node_cell(&t->levels[0].node, at - 1);
    struct btree_cell right = btree_node_cell(&t->levels[0].node, at), separator;
    struct bytes upper = btree_whole_key(t, &right);
    uint8_t *copy = op_allocate(t->cx, upper.len);
    if (copy == NULL)
        return false;
    memcpy(copy, upper.base, upper.len);
    struct bytes lower = btree_whole_key(t, &left);
    size_t common = 0;
    while (common < lower.len && common + 1 < upper.len && lower.base[common] == copy[common])
        common++;
    work_add(&t->cx->work, upper.len / WORK_BYTES_A_UNIT + common / 4);
    bool ok = make_cell(t, bytes_at(copy, common + 1), bytes_at(NULL, 0), &separator);
    if (ok)
        btree_node_insert(&parent->node, parent->at + 1, link, &separator);
    free(copy);
    return ok;
}

/* Moves the cells from `at` on to a new node, and leaves the parent's path at that node. False: out of memory. */
static bool split(struct btree *t, unsigned height, unsigned at)
{
    struct btree_level *level = &t->levels[height], *parent = &t->levels[height + 1];
    unsigned n = btree_node_n(&level->node) - at;
    struct btree_link link = btree_node_total(&level->node, at, n);
    struct btree_node right;
    link.child = new_part(t);
    btree_node_init(&right, height);
    if (height > 0) {
        struct btree_cell separator = btree_node_cell(&level->node, at);
        struct btree_link first = btree_node_link(&level->node, at);
        btree_node_insert(&parent->node, parent->at + 1, &link, &separator);
        btree_node_insert(&right, 0, &first, &no_separator);
    } else if (!link_leaf(t, at, parent, &link))
        return false;
    btree_node_append(&right, &level->node, at + btree_node_n(&right));
    btree_node_remove(&level->node, at, n);
    btree_node_set_link(&parent->node, parent->at++, link_to(level->number, &level->node));
    parent->changed = true;
    write_node(t, link.child, &right);
    work_add(&t->cx->work, WORK_NODE_REBUILT);
    return true;
}

static bool is_at_right_edge(const struct btree *t, unsigned height)
{
    for (unsigned h = height; h <= t->height; h++)
        if (t->levels[h].at + 1 != btree_node_n(&t->levels[h].node))
            return false;
    return true;
}

static void split_path(struct btree *t)
{
    for (unsigned h = 0; t->levels[h].node.len > btree_node_limit(&t->levels[h].node); h++) {
        if (h == t->height)
            grow(t);
        if (!split(t, h, is_at_right_edge(t, h) ? t->levels[h].at : btree_node_middle(&t->levels[h].node))) {
            btree_node_remove(&t->levels[0].node, t->levels[0].at, 1); /* The node exits; keep the leaf's limit. */
            return;
        }
    }
}

bool btree_put(struct btree *t, struct bytes key, struct bytes value, uint64_t *ret_overflow)
{
    struct btree_level *leaf = &t->levels[0];
    struct btree_cell cell;
    uint64_t old_bytes = 0;
    bool found;
    if (ret_overflow != NULL)
        *ret_overflow = 0;
    if (!btree_seek(t, key, &found) || !make_cell(t, key, value, &cell))
        return false;
    begin_change(t);
    if (found && btree_node_overwrite(&leaf->node, leaf->at, value)) {
        leaf->changed = true;
        return false;
    }
    if (found) {
        old_bytes = btree_node_total(&leaf->node, leaf->at, 1).bytes;
        free_overflow(t, &leaf->node, leaf->at);
        btree_node_remove(&leaf->node, leaf->at, 1);
    }
    btree_node_insert(&leaf->node, leaf->at, NULL, &cell);
    add_to_path(t, !found, key.len + value.len - old_bytes);
    split_path(t);
    if (ret_overflow != NULL)
        *ret_overflow = cell.overflow;
    return !found;
}

/* ---- Merging ---- */

static void forget_level(struct btree *t, unsigned height)
{
    t->levels[height].number = 0;
    t->levels[height].changed = false;
}

/* Appends `right`, the child at `at` of the node at `height`, to its left neighbor, which is on the path. */
static void absorb(struct btree *t, unsigned height, unsigned at, const struct btree_node *right)
{
    struct btree_node *parent = &t->levels[height].node;
    struct btree_level *left = &t->levels[height - 1];
    if (height > 1) {
        struct btree_cell separator = btree_node_cell(parent, at);
        struct btree_link first = btree_node_link(right, 0);
        free_overflow(t, right, 0);
        btree_node_insert(&left->node, btree_node_n(&left->node), &first, &separator);
    } else
        free_overflow(t, parent, at);
    btree_node_append(&left->node, right, height > 1 ? 1 : 0);
    left->changed = true;
    parts_delete(t->cx, t->head->id, btree_node_link(parent, at).child);
    btree_node_remove(parent, at, 1);
    btree_node_set_link(parent, at - 1, link_to(left->number, &left->node));
    work_add(&t->cx->work, WORK_NODE_REBUILT);
}

/* Merges the child at `at` of the node at `height` with a neighbor, if it has become small. */
static void merge_if_small(struct btree *t, unsigned height, unsigned at)
{
    const struct btree_node *parent = &t->levels[height].node;
    struct btree_level *child = &t->levels[height - 1];
    if (at >= btree_node_n(parent) || !btree_enter(t, height, at))
        return;
    size_t limit = btree_node_limit(&child->node), len = child->node.len;
    for (unsigned side = 0; side < 2 && len < limit / 4; side++) {
        if (side == 0 ? at == 0 : at + 1 == btree_node_n(parent))
            continue;
        const struct row *row =
            parts_get(t->cx, t->head->id, btree_node_link(parent, side == 0 ? at - 1 : at + 1).child);
        if (row == NULL || len + row->value_len > limit / 4 * 3)
            continue;
        struct btree_node right;
        btree_node_load(&right, side == 0 ? bytes_at(child->node.data, len) : row_bytes(row));
        if (side == 1 || btree_enter(t, height, at - 1))
            absorb(t, height, at + side, &right);
        return;
    }
}

/* Replaces a root that has one child by that child. */
static void shrink(struct btree *t)
{
    while (t->height > 0 && btree_node_n(&t->levels[t->height].node) <= 1) {
        const struct btree_node *root = &t->levels[t->height].node;
        if (btree_node_n(root) == 0) {
            for (; t->height > 0; t->height--)
                forget_level(t, t->height);
            btree_node_init(&t->levels[0].node, 0);
        } else {
            if (!btree_enter(t, t->height, 0))
                return;
            free_overflow(t, root, 0);
            forget_level(t, t->height--);
            parts_delete(t->cx, t->head->id, t->levels[t->height].number);
        }
        t->levels[t->height].number = t->root;
        t->levels[t->height].changed = true;
    }
}

/* ---- Removing ---- */

static bool renews_separators(const struct btree *t)
{
    return t->height > 0 && t->cx->level >= LEVEL_SEVENTH;
}

/* Replaces the separator on the path at that height, unless it begins `first`, the first key below it. The new one is
 * not longer, but may need a larger cell if the old one was long. A full node then keeps the old one. */
static void renew_separator(struct btree *t, unsigned height, struct bytes first)
{
    struct btree_level *level = &t->levels[height];
    struct btree_cell cell = btree_node_cell(&level->node, level->at);
    struct bytes old = btree_whole_key(t, &cell);
    size_t common = 0;
    while (common < old.len && common < first.len && old.base[common] == first.base[common])
        common++;
    size_t len = level->at == 0 ? 0 : common + 1; /* A node's first separator is never compared. */
    bool is_current = level->at == 0 ? old.len == 0 : common == old.len;
    bool fits = cell.overflow == 0 || btree_is_long(len, 0) || level->node.len + len <= BTREE_INNER_BYTES_MAX;
    if (is_current || !fits || !make_cell(t, bytes_at(first.base, len), bytes_at(NULL, 0), &cell))
        return;
    struct btree_link link = btree_node_link(&level->node, level->at);
    free_overflow(t, &level->node, level->at);
    btree_node_remove(&level->node, level->at, 1);
    btree_node_insert(&level->node, level->at, &link, &cell);
    level->changed = true;
}

/* A separator is the beginning of a key, so it must not outlive that key. From feature level 7, every removal ends by
 * taking the separators before the next entry, which now has this rank, from that entry. */
static void renew_separators(struct btree *t, uint64_t rank)
{
    struct btree_entry next;
    if (!renews_separators(t) || !btree_at(t, rank, &next) || rank != t->leaf_rank)
        return;
    uint8_t *copy = op_allocate(t->cx, next.key.len);
    if (copy == NULL)
        return;
    memcpy(copy, next.key.base, next.key.len);
    for (unsigned h = 1; h <= t->height && (h == 1 || t->levels[h - 1].at == 0); h++)
        renew_separator(t, h, bytes_at(copy, next.key.len));
    free(copy);
}

/* Removes n cells of the node at `height` with everything below them. Returns the bytes of their entries. */
static uint64_t remove_cells(struct btree *t, unsigned height, unsigned at, unsigned n)
{
    struct btree_node *node = &t->levels[height].node;
    uint64_t bytes = btree_node_total(node, at, n).bytes;
    for (unsigned h = 0; h < height; h++) {
        btree_write_level(t, h);
        forget_level(t, h);
    }
    if (t->head->id != 0)
        btree_parts_discard_cells(t->cx, t->head->id, node, at, n);
    btree_node_remove(node, at, n);
    return bytes;
}

/* Removes n entries below the node at `height`, after its first `skip`. Returns their bytes. At most two children lose
 * only some of their entries, and both are then at the edge of the range. */
static uint64_t remove_below(struct btree *t, unsigned height, uint64_t skip, uint64_t n) // NOLINT(misc-no-recursion)
{
    struct btree_node *node = &t->levels[height].node;
    uint64_t bytes = 0;
    t->levels[height].changed = true;
    if (height == 0)
        return remove_cells(t, 0, (unsigned)skip, (unsigned)n);
    unsigned first = btree_node_find_rank(node, &skip), at = first;
    for (; n > 0; skip = 0) {
        unsigned whole = 0;
        for (; skip == 0 && n > 0 && btree_node_link(node, at + whole).count <= n; whole++)
            n -= btree_node_link(node, at + whole).count;
        if (whole > 0) {
            bytes += remove_cells(t, height, at, whole);
            continue;
        }
        struct btree_link link = btree_node_link(node, at);
        uint64_t count = link.count - skip < n ? link.count - skip : n;
        if (!btree_enter(t, height, at))
            return bytes;
        uint64_t removed = remove_below(t, height - 1, skip, count);
        link.count -= count;
        link.bytes -= removed;
        btree_node_set_link(node, at++, link);
        bytes += removed;
        n -= count;
    }
    while (at > first)
        merge_if_small(t, height, --at);
    return bytes;
}

void btree_delete_range(struct btree *t, uint64_t rank, uint64_t n)
{
    uint64_t count = btree_count(t);
    if (n == 0 || rank > count || n > count - rank)
        return; /* Only a failed disk makes a caller's range wrong. */
    begin_change(t);
    t->head->bytes -= remove_below(t, t->height, rank, n);
    shrink(t);
    renew_separators(t, rank);
}

/* If the leaf does not become small, no node is merged or dropped, and only the path changes. */
bool btree_delete(struct btree *t, struct bytes key)
{
    struct btree_level *leaf = &t->levels[0];
    bool found;
    if (!btree_seek(t, key, &found) || !found)
        return false;
    bool has_separator = leaf->at == 0 && renews_separators(t);
    if (has_separator || leaf->node.len < BTREE_LEAF_BYTES_MAX / 4 + BTREE_CELL_BYTES_MAX) {
        btree_delete_range(t, btree_rank(t, key, NULL), 1);
        return true;
    }
    begin_change(t);
    uint64_t bytes = btree_node_total(&leaf->node, leaf->at, 1).bytes;
    free_overflow(t, &leaf->node, leaf->at);
    btree_node_remove(&leaf->node, leaf->at, 1);
    add_to_path(t, 0 - (uint64_t)1, 0 - bytes);
    return true;
}
