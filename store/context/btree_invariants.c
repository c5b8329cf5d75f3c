/* btree_invariants.c - checks a B+ tree by a depth-first walk, which passes down the range of keys of each node. */
#include "store/context/btree_internal.h"
#include "store/context/invariants.h"

struct range {
    struct bytes low;
    const struct bytes *high; /* Excluded. NULL: unbounded. */
};

/* Returns the whole key. */
static struct bytes check_cell(struct invariants *c, struct btree *t, const struct btree_node *node, unsigned at)
{
    struct btree_cell cell = btree_node_cell(node, at);
    struct btree_entry whole = {.key = cell.key, .value = cell.value};
    invariant(c, (cell.overflow != 0) == btree_is_long(cell.key_len, cell.value_len),
              "tree: exactly the long entries have an overflow part");
    if (cell.overflow != 0)
        invariant(c, cell.overflow < t->head->next && btree_get_overflow(t, cell.overflow, &whole),
                  "tree: every overflow part exists");
    invariant(
        c, whole.key.len == cell.key_len && whole.value.len == cell.value_len && bytes_have_prefix(whole.key, cell.key),
        "tree: an overflow part matches its cell");
    return whole.key;
}

static bool load_child(struct invariants *c, struct btree *t, struct btree_link link, unsigned height,
                       struct btree_node *ret)
{
    const struct row *row = parts_get(c->cx, t->head->id, link.child);
    if (!invariant(c, row != NULL && link.child < t->head->next, "tree: every child exists") ||
        !invariant(c, row->value[0] == height, "tree: all leaves have the same depth"))
        return false;
    btree_node_load(ret, row_bytes(row));
    struct btree_link total = btree_node_total(ret, 0, btree_node_n(ret));
    invariant(c, total.count > 0, "tree: only the root may be empty");
    return invariant(c, total.count == link.count && total.bytes == link.bytes,
                     "tree: a link has the totals of its child");
}

/* Goes from right to left, so that each key is the upper bound for the cell before it. */
static void check_node(struct invariants *c, struct btree *t, const struct btree_node *node, struct range range)
{
    unsigned height = btree_node_height(node);
    struct btree_node child;
    struct bytes next_key;
    invariant(c, node->len <= btree_node_limit(node), "tree: a node is within its size limit");
    for (unsigned at = btree_node_n(node); at-- > 0 && c->violated == NULL;) {
        struct bytes key = check_cell(c, t, node, at);
        if (height > 0 && at == 0)
            key = range.low;
        invariant(c, bytes_compare(range.low, key) <= 0 && (range.high == NULL || bytes_compare(key, *range.high) < 0),
                  "tree: keys and separators are in order");
        if (height > 0 && load_child(c, t, btree_node_link(node, at), height - 1, &child))
            check_node(c, t, &child, (struct range){key, range.high});
        next_key = key;
        range.high = &next_key;
    }
}

uint64_t btree_check_invariants(struct invariants *c, struct btree *t)
{
    const struct btree_node *root = btree_root(t);
    invariant(c, t->height == 0 || btree_node_n(root) > 1, "tree: an inner root has at least two children");
    check_node(c, t, root, (struct range){.high = NULL});
    return btree_node_total(root, 0, btree_node_n(root)).bytes;
}
