/* name_tree.c - a B+ tree whose branches count the names below each child.
 *
 * A branch keeps eight bytes of each separator inline, taken after the prefix that all its separators share. Most
 * comparisons are thus between two integers. Nodes are never merged: a leaf's allocation shrinks with its contents,
 * and an empty node is freed.
 *
 * Invariants: the root is a branch. No node is empty, except the only leaf of an empty tree. */
#include "store/rows/name_tree.h"
#include "store/rows/name_leaf.h"
#include <assert.h>
#include <endian.h>
#include <stdlib.h>

#define BRANCH_SLOTS 32 /* A branch is split when it has so many. */
#define BRANCH_PREFIX_BYTES 48
#define MALLOC_BYTES 16 /* What an allocation costs beside its size. */
#define LEAF_PREFETCH_BYTES 512
#define CACHE_LINE_BYTES 64

struct separator {
    size_t len;
    uint8_t bytes[];
};

struct slot {
    uint64_t n_names;
    union {
        struct name_leaf *leaf;
        struct branch *branch;
    };
    struct separator *low; /* No name of the child is less. NULL in the first slot. */
};

struct branch {
    uint32_t n;
    bool has_leaves;
    size_t shared;                       /* Bytes that all separators have in common. */
    uint8_t prefix[BRANCH_PREFIX_BYTES]; /* A copy of those bytes, if they fit. */
    uint64_t heads[BRANCH_SLOTS];        /* head_of() each separator; 0 in the first slot. */
    struct slot slots[BRANCH_SLOTS];
};

struct name_tree {
    struct branch *root;
    unsigned height; /* Levels of branches below the root. */
    size_t bytes;
    uint8_t *buffer; /* Has space for the longest name that was ever added. */
    size_t buffer_len;
    struct name_tree *joined;
};

enum added { ADD_FAILED, ADD_PRESENT, ADD_DONE };

static struct bytes low_of(const struct slot *s)
{
    return bytes_at(s->low->bytes, s->low->len);
}

static size_t leaf_bytes(const struct name_leaf *leaf)
{
    return sizeof *leaf + leaf->cap + MALLOC_BYTES;
}

/* ---- Branches ---- */

static uint64_t head_of(struct bytes name, size_t skip)
{
    uint64_t head = 0;
    if (name.len - skip >= sizeof head) {
        memcpy(&head, name.base + skip, sizeof head);
        return be64toh(head);
    }
    for (size_t i = skip, shift = 56; i < name.len; i++, shift -= 8)
        head |= (uint64_t)name.base[i] << shift;
    return head;
}

/* Call it after the first or last separator has changed. */
static void refresh_heads(struct branch *b)
{
    size_t shared = b->n < 2 ? 0 : bytes_common(low_of(&b->slots[1]), low_of(&b->slots[b->n - 1]));
    for (uint32_t i = 1; i < b->n && shared != b->shared; i++)
        b->heads[i] = head_of(low_of(&b->slots[i]), shared);
    b->heads[0] = 0;
    b->shared = shared;
    if (shared > 0 && shared <= BRANCH_PREFIX_BYTES)
        memcpy(b->prefix, b->slots[1].low->bytes, shared);
}

/* The child that has the name, or would get it. */
static uint32_t find_slot(const struct branch *b, struct bytes name)
{
    if (b->shared > 0) {
        struct bytes start = bytes_at(name.base, name.len < b->shared ? name.len : b->shared);
        const uint8_t *prefix = b->shared <= BRANCH_PREFIX_BYTES ? b->prefix : b->slots[1].low->bytes;
        int order = bytes_compare(start, bytes_at(prefix, b->shared));
        if (order != 0)
            return order < 0 ? 0 : b->n - 1;
    }
    uint64_t head = head_of(name, b->shared);
    uint32_t i = 0;
    for (uint32_t n = b->n; n > 1; n -= n / 2) /* A binary search without unpredictable jumps. */
        i += b->heads[i + n / 2] <= head ? n / 2 : 0;
    while (i > 0 && b->heads[i] == head && bytes_compare(low_of(&b->slots[i]), name) > 0)
        i--;
    return i;
}

static struct branch *branch_new(struct name_tree *t, bool has_leaves)
{
    struct branch *b = calloc(1, sizeof *b);
    if (b == NULL)
        return NULL;
    b->has_leaves = has_leaves;
    t->bytes += sizeof *b + MALLOC_BYTES;
    return b;
}

static void drop_separator(struct name_tree *t, struct slot *s)
{
    if (s->low != NULL)
        t->bytes -= sizeof *s->low + s->low->len + MALLOC_BYTES;
    free(s->low);
    s->low = NULL;
}

static void branch_free(struct name_tree *t, struct branch *b);

static void slot_release(struct name_tree *t, struct slot *s, bool is_leaf)
{
    drop_separator(t, s);
    if (is_leaf) {
        t->bytes -= leaf_bytes(s->leaf);
        free(s->leaf);
    } else {
        branch_free(t, s->branch);
    }
}

static void branch_free(struct name_tree *t, struct branch *b)
{
    for (uint32_t i = 0; i < b->n; i++)
        slot_release(t, &b->slots[i], b->has_leaves);
    t->bytes -= sizeof *b + MALLOC_BYTES;
    free(b);
}

/* ---- Adding ---- */

/* `right` was split off the child in slot i. */
static void insert_slot(struct branch *b, uint32_t i, struct slot right)
{
    b->slots[i].n_names -= right.n_names;
    memmove(&b->slots[i + 2], &b->slots[i + 1], (b->n - i - 1) * sizeof right);
    memmove(&b->heads[i + 2], &b->heads[i + 1], (b->n - i - 1) * sizeof *b->heads);
    b->heads[i + 1] = right.low->len < b->shared ? 0 : head_of(low_of(&right), b->shared);
    b->slots[i + 1] = right;
    b->n++;
    if (i == 0 || i + 2 == b->n)
        refresh_heads(b);
}

/* If names are added in rising order, the left leaf gets no more of them. It is then left nearly full. */
static bool split_leaf(struct name_tree *t, struct branch *b, uint32_t i, bool was_appended)
{
    struct name_leaf **left = &b->slots[i].leaf;
    struct bytes low;
    size_t bytes_before = leaf_bytes(*left);
    struct name_leaf *right = name_leaf_split(left, was_appended ? (*left)->n * 7 / 8 : (*left)->n / 2, &low);
    struct separator *separator = right == NULL ? NULL : malloc(sizeof *separator + low.len);
    if (separator == NULL) {
        free(right);
        return false;
    }
    separator->len = low.len;
    memcpy(separator->bytes, low.base, low.len);
    t->bytes += leaf_bytes(*left) + leaf_bytes(right) + sizeof *separator + low.len + MALLOC_BYTES - bytes_before;
    insert_slot(b, i, (struct slot){.n_names = right->n, .leaf = right, .low = separator});
    return true;
}

static bool split_branch(struct name_tree *t, struct branch *b, uint32_t i)
{
    struct branch *left = b->slots[i].branch, *right = branch_new(t, left->has_leaves);
    if (right == NULL)
        return false;
    left->n = right->n = BRANCH_SLOTS / 2;
    right->shared = left->shared;
    memcpy(right->slots, &left->slots[left->n], right->n * sizeof *right->slots);
    memcpy(right->heads, &left->heads[left->n], right->n * sizeof *right->heads);
    struct slot slot = {.branch = right, .low = right->slots[0].low};
    right->slots[0].low = NULL;
    for (uint32_t k = 0; k < right->n; k++)
        slot.n_names += right->slots[k].n_names;
    refresh_heads(left);
    refresh_heads(right);
    insert_slot(b, i, slot);
    return true;
}

static enum added add_to_leaf(struct name_tree *t, struct branch *b, uint32_t i, struct bytes name)
{
    struct slot *s = &b->slots[i];
    struct name_position at = name_leaf_find(s->leaf, name);
    if (at.found)
        return ADD_PRESENT;
    size_t bytes_before = leaf_bytes(s->leaf);
    if (!name_leaf_insert(&s->leaf, &at, name))
        return ADD_FAILED;
    t->bytes += leaf_bytes(s->leaf) - bytes_before;
    s->n_names++;
    return !name_leaf_is_overfull(s->leaf) || split_leaf(t, b, i, at.rank + 1 == s->leaf->n) ? ADD_DONE : ADD_FAILED;
}

/* The caller splits the branch if this fills it. */
static enum added add_below(struct name_tree *t, struct branch *b, struct bytes name)
{
    uint32_t i = find_slot(b, name);
    if (b->has_leaves)
        return add_to_leaf(t, b, i, name);
    enum added added = add_below(t, b->slots[i].branch, name);
    if (added != ADD_DONE)
        return added;
    b->slots[i].n_names++;
    return b->slots[i].branch->n < BRANCH_SLOTS || split_branch(t, b, i) ? ADD_DONE : ADD_FAILED;
}

static uint64_t count_all(const struct name_tree *t)
{
    uint64_t n = 0;
    for (uint32_t i = 0; i < t->root->n; i++)
        n += t->root->slots[i].n_names;
    return n;
}

static bool split_root(struct name_tree *t)
{
    struct branch *root = branch_new(t, false);
    if (root == NULL)
        return false;
    root->slots[root->n++] = (struct slot){.n_names = count_all(t), .branch = t->root};
    t->root = root;
    t->height++;
    return split_branch(t, root, 0);
}

static bool reserve_buffer(struct name_tree *t, size_t len)
{
    if (len <= t->buffer_len)
        return true;
    uint8_t *grown = realloc(t->buffer, len);
    if (grown == NULL)
        return false;
    t->buffer = grown;
    t->buffer_len = len;
    return true;
}

bool name_tree_add(struct name_tree *t, struct bytes name)
{
    if (!reserve_buffer(t, name.len) || add_below(t, t->root, name) == ADD_FAILED)
        return false;
    return t->root->n < BRANCH_SLOTS || split_root(t);
}

/* ---- Removing ---- */

static void remove_slot(struct name_tree *t, struct branch *b, uint32_t i)
{
    slot_release(t, &b->slots[i], b->has_leaves);
    b->n--;
    memmove(&b->slots[i], &b->slots[i + 1], (b->n - i) * sizeof *b->slots);
    memmove(&b->heads[i], &b->heads[i + 1], (b->n - i) * sizeof *b->heads);
    drop_separator(t, &b->slots[0]);
    refresh_heads(b);
}

static bool remove_from_leaf(struct name_tree *t, struct name_leaf **leaf, struct bytes name)
{
    struct name_position at = name_leaf_find(*leaf, name);
    if (!at.found)
        return false;
    t->bytes -= leaf_bytes(*leaf);
    name_leaf_remove(leaf, &at);
    t->bytes += leaf_bytes(*leaf);
    return true;
}

/* An only child that becomes empty is freed with its parent. */
static bool remove_below(struct name_tree *t, struct branch *b, struct bytes name)
{
    uint32_t i = find_slot(b, name);
    struct slot *s = &b->slots[i];
    bool removed = b->has_leaves ? remove_from_leaf(t, &s->leaf, name) : remove_below(t, s->branch, name);
    if (removed && --s->n_names == 0 && b->n > 1)
        remove_slot(t, b, i);
    return removed;
}

void name_tree_remove(struct name_tree *t, struct bytes name)
{
    remove_below(t, t->root, name);
    while (t->root->n == 1 && !t->root->has_leaves) {
        struct branch *old = t->root;
        t->root = old->slots[0].branch;
        t->height--;
        old->n = 0;
        branch_free(t, old);
    }
}

/* ---- Reading ---- */

static void prefetch(const void *base, size_t len)
{
    for (size_t at = 0; at < len; at += CACHE_LINE_BYTES)
        __builtin_prefetch((const char *)base + at);
}

static const struct branch *lowest_branch(const struct name_tree *t, struct bytes name)
{
    const struct branch *b = t->root;
    for (unsigned level = 0; level < t->height; level++)
        b = b->slots[find_slot(b, name)].branch;
    return b;
}

/* The upper levels are in the processor's cache anyway. So are all nodes if the names lie close together. */
void name_tree_prefetch(const struct name_tree *t, const struct bytes *names, size_t n)
{
    const struct branch *branches[NAME_TREE_PREFETCH_MAX];
    const struct slot *slots[NAME_TREE_PREFETCH_MAX];
    assert(n <= NAME_TREE_PREFETCH_MAX);
    if (n < 2 || lowest_branch(t, names[0]) == lowest_branch(t, names[n - 1]))
        return;
    for (size_t i = 0; i < n; i++) {
        branches[i] = lowest_branch(t, names[i]);
        prefetch(branches[i], offsetof(struct branch, slots));
    }
    for (size_t i = 0; i < n; i++) {
        slots[i] = &branches[i]->slots[find_slot(branches[i], names[i])];
        __builtin_prefetch(slots[i]);
    }
    for (size_t i = 0; i < n; i++)
        prefetch(slots[i]->leaf, LEAF_PREFETCH_BYTES);
}

static uint64_t count_less(const struct branch *b, struct bytes name)
{
    uint32_t i = find_slot(b, name);
    uint64_t n = b->has_leaves ? name_leaf_find(b->slots[i].leaf, name).rank : count_less(b->slots[i].branch, name);
    while (i > 0)
        n += b->slots[--i].n_names;
    return n;
}

uint64_t name_tree_count(struct name_tree *t, struct bytes prefix)
{
    if (prefix.len > t->buffer_len)
        return 0;
    uint64_t before = count_less(t->root, prefix);
    size_t len = prefix.len;
    while (len > 0 && prefix.base[len - 1] == UINT8_MAX)
        len--;
    if (len == 0)
        return count_all(t) - before;
    memcpy(t->buffer, prefix.base, len);
    t->buffer[len - 1]++; /* The least string after all that have the prefix. */
    return count_less(t->root, bytes_at(t->buffer, len)) - before;
}

struct walk {
    struct bytes prefix;
    uint8_t *buffer;
    bool (*each)(void *ctx, struct bytes name);
    void *ctx;
};

static bool walk_name(void *ctx, struct bytes name)
{
    const struct walk *w = ctx;
    return bytes_have_prefix(name, w->prefix) && w->each(w->ctx, name);
}

static bool walk_below(struct walk *w, const struct branch *b, struct bytes from)
{
    for (uint32_t i = find_slot(b, from); i < b->n; i++, from.len = 0) {
        const struct slot *s = &b->slots[i];
        if (!(b->has_leaves ? name_leaf_walk(s->leaf, from, w->buffer, walk_name, w) : walk_below(w, s->branch, from)))
            return false;
    }
    return true;
}

void name_tree_walk(struct name_tree *t, struct bytes prefix, struct bytes from,
                    bool (*each)(void *ctx, struct bytes name), void *ctx)
{
    struct walk w = {.prefix = prefix, .buffer = t->buffer, .each = each, .ctx = ctx};
    walk_below(&w, t->root, bytes_compare(from, prefix) > 0 ? from : prefix);
}

size_t name_tree_bytes(const struct name_tree *t)
{
    return sizeof *t + t->bytes + t->buffer_len;
}

/* ---- Creating and freeing ---- */

struct name_tree *name_tree_new(void)
{
    struct name_tree *t = calloc(1, sizeof *t);
    if (t == NULL)
        return NULL;
    t->root = reserve_buffer(t, 1) ? branch_new(t, true) : NULL;
    struct name_leaf *leaf = t->root == NULL ? NULL : name_leaf_new();
    if (leaf == NULL) {
        name_tree_free(t);
        return NULL;
    }
    t->root->slots[t->root->n++].leaf = leaf;
    t->bytes += leaf_bytes(leaf);
    return t;
}

void name_tree_free(struct name_tree *t)
{
    for (struct name_tree *next; t != NULL; t = next) {
        next = t->joined;
        if (t->root != NULL)
            branch_free(t, t->root);
        free(t->buffer);
        free(t);
    }
}

struct name_tree *name_tree_join(struct name_tree *a, struct name_tree *b)
{
    struct name_tree **end = &b;
    while (*end != NULL)
        end = &(*end)->joined;
    *end = a;
    return b;
}
