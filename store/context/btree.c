/* btree.c - finding entries.
 *
 * levels[h] holds a node of height h. The root is always in levels[height], and the other levels are a cache: a node
 * stays there until another one of its height is needed. A part is missing only if the disk has failed. The node then
 * exits without using the result, so an operation just ends. */
#include "store/context/btree_internal.h"
#include "store/base/little.h"
#include <assert.h>

#define WORK_LEVEL 12 /* To search one node. */

void btree_open(struct op_context *cx, struct parts_head *head, uint64_t root, struct bytes small, struct btree *ret)
{
    ret->cx = cx;
    ret->head = head;
    ret->root = root;
    ret->height = 0;
    ret->changed = false;
    ret->has_leaf_rank = false;
    for (unsigned h = 0; h < BTREE_LEVELS_MAX; h++) {
        ret->levels[h].number = 0;
        ret->levels[h].changed = false;
    }
    if (head->id != 0)
        return;
    btree_node_load(&ret->levels[0].node, small);
    ret->levels[0].number = root;
    ret->levels[0].changed = true; /* It has no part yet, and needs one if the value gets an id. */
}

void btree_write_level(struct btree *t, unsigned height)
{
    struct btree_level *level = &t->levels[height];
    if (level->changed)
        parts_put(t->cx, t->head->id, level->number, bytes_at(level->node.data, level->node.len));
    level->changed = false;
}

void btree_flush(struct btree *t)
{
    assert(t->head->id != 0);
    for (unsigned h = 0; h <= t->height; h++)
        btree_write_level(t, h);
}

struct bytes btree_small(const struct btree *t)
{
    const struct btree_node *root = &t->levels[0].node;
    assert(t->head->id == 0);
    return bytes_at(root->data, btree_node_n(root) == 0 ? 0 : root->len);
}

struct btree_node *btree_root(struct btree *t)
{
    if (t->levels[t->height].number != t->root) {
        const struct row *row = parts_get(t->cx, t->head->id, t->root);
        t->height = row == NULL ? 0 : row->value[0];
        assert(t->height < BTREE_LEVELS_MAX);
        btree_node_load(&t->levels[t->height].node, row == NULL ? bytes_at(NULL, 0) : row_bytes(row));
        t->levels[t->height].number = t->root;
    }
    return &t->levels[t->height].node;
}

bool btree_enter(struct btree *t, unsigned height, unsigned at)
{
    struct btree_level *child = &t->levels[height - 1];
    uint64_t number = btree_node_link(&t->levels[height].node, at).child;
    t->levels[height].at = at;
    work_add(&t->cx->work, WORK_LEVEL);
    if (child->number == number)
        return true;
    t->has_leaf_rank = false;
    btree_write_level(t, height - 1);
    const struct row *row = parts_get(t->cx, t->head->id, number);
    if (row == NULL)
        return false;
    btree_node_load(&child->node, row_bytes(row));
    child->number = number;
    return true;
}

/* ---- Entries ---- */

bool btree_get_overflow(struct btree *t, uint64_t overflow, struct btree_entry *ret)
{
    const struct row *row = parts_get(t->cx, t->head->id, overflow);
    if (row == NULL || row->value[0] != BTREE_OVERFLOW)
        return false;
    const uint8_t *key = row->value + BTREE_OVERFLOW_HEAD_BYTES;
    size_t key_len = little_u32(row->value + 1);
    *ret = (struct btree_entry){.key = bytes_at(key, key_len),
                                .value = bytes_at(key + key_len, row->value_len - BTREE_OVERFLOW_HEAD_BYTES - key_len),
                                .overflow = overflow};
    return true;
}

struct bytes btree_whole_key(struct btree *t, const struct btree_cell *cell)
{
    struct btree_entry entry;
    return cell->key.len < cell->key_len && btree_get_overflow(t, cell->overflow, &entry) ? entry.key : cell->key;
}

static bool leaf_entry(struct btree *t, unsigned at, struct btree_entry *ret)
{
    struct btree_cell cell = btree_node_cell(&t->levels[0].node, at);
    *ret = (struct btree_entry){.key = cell.key, .value = cell.value};
    return cell.overflow == 0 || btree_get_overflow(t, cell.overflow, ret);
}

/* ---- By key ---- */

/* What a search looks for: a key, or the position after all keys that begin with it. */
struct target {
    struct bytes key;
    bool is_prefix;
};

static int compare_common(struct bytes a, struct bytes b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    return len == 0 ? 0 : memcmp(a.base, b.base, len);
}

/* Less than 0 if the cell comes before the target. A long key is read only if its first bytes do not decide. */
static int compare(struct btree *t, const struct btree_node *node, unsigned at, const struct target *target)
{
    struct btree_cell cell = btree_node_cell(node, at);
    int order = compare_common(cell.key, target->key);
    if (order == 0 && cell.key.len < cell.key_len && cell.key.len < target->key.len)
        order = compare_common(btree_whole_key(t, &cell), target->key);
    if (order != 0)
        return order;
    return target->is_prefix || cell.key_len < target->key.len ? -1 : cell.key_len > target->key.len;
}

/* The first cell from `low` on that is not before the target. */
static unsigned search(struct btree *t, const struct btree_node *node, unsigned low, const struct target *target,
                       bool *ret_found)
{
    unsigned high = btree_node_n(node);
    *ret_found = false;
    btree_node_narrow(node, target->key, &low, &high);
    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        int order = compare(t, node, middle, target);
        *ret_found = order == 0;
        if (order == 0)
            return middle;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool seek(struct btree *t, const struct target *target, bool *ret_found)
{
    btree_root(t);
    for (unsigned h = t->height; h > 0; h--) {
        bool is_equal;
        unsigned at = search(t, &t->levels[h].node, 1, target, &is_equal);
        if (!btree_enter(t, h, is_equal ? at : at - 1)) {
            *ret_found = false;
            return false;
        }
    }
    work_add(&t->cx->work, WORK_LEVEL);
    t->levels[0].at = search(t, &t->levels[0].node, 0, target, ret_found);
    return true;
}

bool btree_seek(struct btree *t, struct bytes key, bool *ret_found)
{
    return seek(t, &(struct target){.key = key}, ret_found);
}

bool btree_get(struct btree *t, struct bytes key, struct btree_entry *ret)
{
    bool found;
    return btree_seek(t, key, &found) && found && leaf_entry(t, t->levels[0].at, ret);
}

static uint64_t rank_of(struct btree *t, const struct target *target, bool *ret_found)
{
    if (!seek(t, target, ret_found))
        return 0;
    t->leaf_rank = 0;
    for (unsigned h = t->height; h > 0; h--)
        t->leaf_rank += btree_node_count_before(&t->levels[h].node, t->levels[h].at);
    t->has_leaf_rank = true;
    return t->leaf_rank + t->levels[0].at;
}

uint64_t btree_rank(struct btree *t, struct bytes key, bool *ret_found)
{
    bool found;
    return rank_of(t, &(struct target){.key = key}, ret_found != NULL ? ret_found : &found);
}

uint64_t btree_rank_after_prefix(struct btree *t, struct bytes prefix)
{
    bool found;
    return rank_of(t, &(struct target){.key = prefix, .is_prefix = true}, &found);
}

/* ---- By rank ---- */

uint64_t btree_count(struct btree *t)
{
    const struct btree_node *root = btree_root(t);
    return t->height == 0 ? btree_node_n(root) : btree_node_count_before(root, btree_node_n(root));
}

static bool leaf_has_rank(const struct btree *t, uint64_t rank)
{
    return t->has_leaf_rank && rank >= t->leaf_rank && rank - t->leaf_rank < btree_node_n(&t->levels[0].node);
}

static void seek_rank(struct btree *t, uint64_t rank)
{
    uint64_t in_child = rank;
    btree_root(t);
    t->has_leaf_rank = false;
    for (unsigned h = t->height; h > 0; h--)
        if (!btree_enter(t, h, btree_node_find_rank(&t->levels[h].node, &in_child)))
            return;
    t->leaf_rank = rank - in_child;
    t->has_leaf_rank = true;
}

bool btree_at(struct btree *t, uint64_t rank, struct btree_entry *ret)
{
    work_add(&t->cx->work, 1);
    if (!leaf_has_rank(t, rank))
        seek_rank(t, rank);
    return leaf_has_rank(t, rank) && leaf_entry(t, (unsigned)(rank - t->leaf_rank), ret);
}
