/* set.c - the head of a set holds the seed of its hashes in `first`, and in `flags` the encoding that Redis would have
 * converted it to. As in Redis, a set never returns to a more compact encoding. */
#include "store/types/set.h"
#include "store/text/number.h"
#include "store/types/hash_order.h"
#include "store/context/footprint.h"
#include <stdlib.h>

#define SORTED_CHANGES_MIN 8 /* Fewer changes are made in the order given. */
#define WORK_SORTED 30       /* For each element that is sorted. */

static struct btree *tree_of(struct set *s)
{
    return &s->value.trees[0];
}

static uint64_t hash_of(struct set *s, struct bytes member)
{
    return hash_order_hash(s->value.cx, s->value.head.first, member);
}

static struct bytes key_of(struct set *s, struct bytes member)
{
    return hash_order_key(s->value.cx, hash_of(s, member), member);
}

static struct bytes member_of(struct bytes key)
{
    if (key.len < HASH_ORDER_BYTES) /* Memory ran out, or a part could not be read. The store stops the node. */
        return bytes_at("", 0);
    return bytes_at(key.base + HASH_ORDER_BYTES, key.len - HASH_ORDER_BYTES);
}

void set_open(struct op_context *cx, struct bytes key, const struct row *row, struct set *ret)
{
    tree_value_open(cx, key, row, VALUE_SET, &ret->value);
    if (row == NULL)
        ret->value.head.first = hash_order_seed(cx);
}

void set_close(struct set *s)
{
    if (set_count(s) > 0)
        tree_value_close(&s->value);
    else
        tree_value_delete(&s->value);
}

/* ---- Reading ---- */

bool set_contains(struct set *s, struct bytes member)
{
    struct btree_entry entry;
    return set_count(s) > 0 && btree_get(tree_of(s), key_of(s, member), &entry);
}

struct bytes set_at(struct set *s, uint64_t rank)
{
    struct btree_entry entry;
    return btree_at(tree_of(s), rank, &entry) ? member_of(entry.key) : bytes_at("", 0);
}

static int compare_integers(const void *a, const void *b)
{
    int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

void set_order_integers(struct op_context *cx, struct outcome_buf *out, size_t at, uint64_t n)
{
    int64_t integers[SET_INTSET_MEMBERS_MAX];
    char text[NUMBER_INT_BYTES_MAX];
    if (n < 2 || n > SET_INTSET_MEMBERS_MAX || out->full || out->failed || cx->work.stopped)
        return;
    for (size_t i = 0, next = at; i < n; i++) {
        struct outcome o = {.len = 0};
        next += outcome_next(out->base + next, out->len - next, &o);
        if (!number_read_int(o.bytes, o.len, &integers[i]))
            return;
    }
    work_add(&cx->work, n * WORK_SORTED);
    qsort(integers, n, sizeof *integers, compare_integers);
    out->len = at;
    for (size_t i = 0; i < n; i++)
        outcome_bulk(out, text, number_write_int(text, integers[i]));
}

/* Returns the number of members that match. */
static uint32_t write_matches(struct set *s, struct bytes glob, struct outcome_buf *out)
{
    struct op_context *cx = s->value.cx;
    size_t at = out->len;
    uint32_t n = 0;
    for (uint64_t rank = 0; rank < set_count(s) && !out->full && op_step(cx, WORK_ELEMENT); rank++) {
        struct bytes member = set_at(s, rank);
        if (glob.len > 0 && !op_matches(cx, glob, member))
            continue;
        outcome_bulk(out, member.base, member.len);
        n++;
    }
    set_order_integers(cx, out, at, n);
    return n;
}

void set_write_members(struct set *s, struct outcome_buf *out)
{
    write_matches(s, bytes_at("", 0), out);
}

struct scan {
    struct op_context *cx;
    struct bytes glob;
};

static uint32_t scan_visit(void *ctx, const struct btree_entry *entry, struct outcome_buf *out)
{
    const struct scan *scan = ctx;
    struct bytes member = member_of(entry->key);
    if (scan->glob.len > 0 && !op_matches(scan->cx, scan->glob, member))
        return 0;
    outcome_bulk(out, member.base, member.len);
    return 1;
}

/* Like Redis, return a compact set in one page, whatever the cursor and the count are. */
void set_scan(struct set *s, uint64_t cursor, uint64_t count, struct bytes glob)
{
    struct outcome_buf *out = s->value.cx->out;
    if ((s->value.head.flags & PARTS_LARGE) != 0) {
        hash_order_scan(tree_of(s), cursor, count, scan_visit, &(struct scan){s->value.cx, glob});
        return;
    }
    outcome_array(out, 2);
    outcome_bulk(out, "0", 1);
    size_t at = out->len;
    outcome_array(out, 0);
    outcome_array_recount(out, at, write_matches(s, glob, out));
}

/* ---- Writing ---- */

static void note_encoding(struct parts_head *head, struct bytes member)
{
    int64_t ignored;
    if (!number_read_int(member.base, member.len, &ignored))
        head->flags |= PARTS_NOT_INTEGERS;
    uint64_t max = (head->flags & PARTS_NOT_INTEGERS) != 0 ? SET_LISTPACK_MEMBERS_MAX : SET_INTSET_MEMBERS_MAX;
    if (head->n > max || member.len > SET_LISTPACK_MEMBER_BYTES_MAX)
        head->flags |= PARTS_LARGE;
}

bool set_add(struct set *s, struct bytes member)
{
    struct btree_entry entry;
    struct bytes key = key_of(s, member);
    if (btree_get(tree_of(s), key, &entry)) /* btree_put() would count as a change. */
        return false;
    btree_put(tree_of(s), key, bytes_at("", 0), NULL);
    s->value.head.n++;
    note_encoding(&s->value.head, member_of(key));
    return true;
}

bool set_remove(struct set *s, struct bytes member)
{
    if (set_count(s) == 0 || !btree_delete(tree_of(s), key_of(s, member)))
        return false;
    s->value.head.n--;
    return true;
}

void set_remove_at(struct set *s, uint64_t rank, uint64_t n)
{
    btree_delete_range(tree_of(s), rank, n);
    s->value.head.n -= n;
}

struct change {
    uint64_t hash;
    size_t index;
};

/* The index makes the order total, so that it does not depend on the C library. */
static int compare_changes(const void *a, const void *b)
{
    const struct change *left = a, *right = b;
    if (left->hash != right->hash)
        return left->hash < right->hash ? -1 : 1;
    return (left->index > right->index) - (left->index < right->index);
}

uint64_t set_change_many(struct set *s, bool (*change)(struct set *s, struct bytes member), const struct bytes *members,
                         size_t n)
{
    uint64_t changed = 0;
    if (n < SORTED_CHANGES_MIN) {
        for (size_t i = 0; i < n; i++)
            changed += change(s, members[i]);
        return changed;
    }
    struct change *order = op_allocate(s->value.cx, n * sizeof *order);
    if (order == NULL)
        return 0;
    for (size_t i = 0; i < n; i++)
        order[i] = (struct change){hash_of(s, members[i]), i};
    work_add(&s->value.cx->work, n * WORK_SORTED);
    qsort(order, n, sizeof *order, compare_changes);
    for (size_t i = 0; i < n && footprint_may_continue(s->value.cx); i++)
        changed += change(s, members[order[i].index]);
    free(order);
    return changed;
}
