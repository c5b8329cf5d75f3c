/* btree_parts.c - a depth-first walk over the parts of trees, with a stack of the parts still to visit.
 *
 * The stack holds at most one node's links for each level, so it fits into a row of SPACE_TRASH: u64 0, u64 the value's
 * id, u64 2, then the part numbers. The row's key is a new id, because one value can have many such rows. Part numbers
 * are never used again, so the value can change or be deleted while its old subtrees wait there. */
#include "store/context/btree_parts.h"
#include "store/base/buf.h"
#include "store/base/little.h"
#include "store/context/parts.h"
#include "store/context/footprint.h"
#include <stdlib.h>

#define TRASH_HEAD_BYTES 24
#define TRASH_OF_TREE 2
#define BYTES_A_PART 4096 /* A long entry counts as one more part for so many bytes. */

/* Its bytes are the value of the trash row, once the head is filled in. */
struct walk {
    struct op_context *cx;
    uint64_t id;
    uint8_t *base;
    size_t len, cap;
};

static struct walk walk_of(struct op_context *cx, uint64_t id)
{
    return (struct walk){.cx = cx, .id = id, .len = TRASH_HEAD_BYTES};
}

static void push(struct walk *w, uint64_t number)
{
    if (!vec_reserve(&w->base, &w->cap, w->len + 8)) {
        w->cx->out->failed = true;
        return;
    }
    little_put_u64(w->base + w->len, number);
    w->len += 8;
}

static void push_cells(struct walk *w, const struct btree_node *node, unsigned at, unsigned n)
{
    for (unsigned i = at; i < at + n; i++) {
        uint64_t overflow = btree_node_cell(node, i).overflow;
        if (overflow != 0)
            push(w, overflow);
        if (btree_node_height(node) > 0)
            push(w, btree_node_link(node, i).child);
    }
    work_add(&w->cx->work, n);
}

static void push_roots(struct walk *w)
{
    for (uint64_t root = 1; root <= PARTS_TREES_MAX; root++)
        push(w, root);
}

/* The next part, or NULL at the end. */
static const struct row *walk_next(struct walk *w, uint64_t *ret_number)
{
    const struct row *row = NULL;
    while (row == NULL && w->len > TRASH_HEAD_BYTES) {
        w->len -= 8;
        *ret_number = little_u64(w->base + w->len);
        row = parts_get(w->cx, w->id, *ret_number);
    }
    if (row != NULL && row->value[0] != BTREE_OVERFLOW) {
        struct btree_node node;
        btree_node_load(&node, row_bytes(row));
        push_cells(w, &node, 0, btree_node_n(&node));
    }
    return row;
}

/* True: none is left. */
static bool delete_some(struct walk *w, size_t max)
{
    const struct row *row;
    uint64_t number;
    for (size_t n = 0; n < max && (row = walk_next(w, &number)) != NULL;) {
        n += 1 + row->value_len / BYTES_A_PART;
        parts_delete(w->cx, w->id, number);
    }
    return w->len == TRASH_HEAD_BYTES;
}

static void save(struct walk *w, struct bytes key)
{
    little_put_u64(w->base, 0);
    little_put_u64(w->base + 8, w->id);
    little_put_u64(w->base + 16, TRASH_OF_TREE);
    space_put(w->cx, parts_space(w->id, SPACE_TRASH), key, NULL, VALUE_RAW, bytes_at(w->base, w->len),
              expiry_from_now(w->cx, 1, 0));
}

static void discard(struct walk *w)
{
    uint8_t key[8];
    if (!delete_some(w, footprint_is_tight(w->cx) ? 0 : PARTS_AT_ONCE)) {
        little_put_u64(key, parts_new_id(w->cx));
        save(w, bytes_at(key, sizeof key));
    }
    free(w->base);
}

void btree_parts_discard(struct op_context *cx, uint64_t id)
{
    struct walk w = walk_of(cx, id);
    push_roots(&w);
    discard(&w);
}

void btree_parts_discard_cells(struct op_context *cx, uint64_t id, const struct btree_node *node, unsigned at,
                               unsigned n)
{
    struct walk w = walk_of(cx, id);
    push_cells(&w, node, at, n);
    discard(&w);
}

bool btree_parts_is_trash(struct bytes value)
{
    return little_u64(value.base + 16) == TRASH_OF_TREE;
}

static struct walk walk_of_trash(struct op_context *cx, struct bytes value)
{
    struct walk w = walk_of(cx, little_u64(value.base + 8));
    for (size_t at = TRASH_HEAD_BYTES; at < value.len; at += 8)
        push(&w, little_u64(value.base + at));
    return w;
}

static void visit(struct walk w, const struct parts_visitor *v)
{
    for (uint64_t number; walk_next(&w, &number) != NULL;)
        v->each(v->ctx, w.id, number, PARTS_FORM_TREE);
    free(w.base);
}

void btree_parts_visit(struct op_context *cx, uint64_t id, const struct parts_visitor *v)
{
    struct walk w = walk_of(cx, id);
    push_roots(&w);
    visit(w, v);
}

void btree_parts_visit_trash(struct op_context *cx, struct bytes value, const struct parts_visitor *v)
{
    visit(walk_of_trash(cx, value), v);
}

void btree_parts_blank(uint8_t *part, size_t len)
{
    struct btree_node node;
    if (part[0] == BTREE_OVERFLOW) {
        memset(part + BTREE_OVERFLOW_HEAD_BYTES, 0, len - BTREE_OVERFLOW_HEAD_BYTES);
        return;
    }
    btree_node_load(&node, bytes_at(part, len));
    for (unsigned i = 0; i < btree_node_n(&node); i++) {
        struct btree_cell cell = btree_node_cell(&node, i);
        memset(part + (cell.key.base - node.data), 0, cell.key.len + cell.value.len); /* The value follows the key. */
    }
}

void btree_parts_collect(struct op_context *cx, struct bytes key, struct bytes value)
{
    struct walk w = walk_of_trash(cx, value);
    enum space space = parts_space(w.id, SPACE_TRASH);
    if (delete_some(&w, PARTS_A_TURN))
        space_delete(cx, space, key, rows_get_in(cx->rows, space, key.base, key.len));
    else
        save(&w, key);
    free(w.base);
}

void btree_parts_copy(struct op_context *cx, uint64_t id, uint64_t to)
{
    struct walk w = walk_of(cx, id);
    uint64_t number;
    push_roots(&w);
    for (const struct row *row; footprint_may_continue(cx) && (row = walk_next(&w, &number)) != NULL;)
        parts_put(cx, to, number, row_bytes(row));
    free(w.base);
}
