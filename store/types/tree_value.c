/* tree_value.c - reads and writes the key's row of a value with trees. */
#include "store/types/tree_value.h"
#include "store/base/little.h"
#include "store/context/btree_parts.h"
#include <assert.h>

#define LENGTH_BYTES 2
#define ROW_BYTES_MAX                                                                                                  \
    (PARTS_HEAD_BYTES + LENGTH_BYTES + TREE_VALUE_META_BYTES_MAX +                                                     \
     PARTS_TREES_MAX * (LENGTH_BYTES + BTREE_LEAF_BYTES_MAX))

/* Empty at the end of the row. */
static struct bytes take_piece(struct bytes *rest)
{
    if (rest->len == 0)
        return *rest;
    struct bytes piece = bytes_at(rest->base + LENGTH_BYTES, little_u16(rest->base));
    assert(LENGTH_BYTES + piece.len <= rest->len);
    *rest = bytes_at(piece.base + piece.len, rest->len - LENGTH_BYTES - piece.len);
    return piece;
}

static size_t put_piece(uint8_t *to, struct bytes piece)
{
    little_put_u16(to, (uint16_t)piece.len);
    memcpy(to + LENGTH_BYTES, piece.base, piece.len);
    return LENGTH_BYTES + piece.len;
}

void tree_value_open(struct op_context *cx, struct bytes key, const struct row *row, enum value_type type,
                     struct tree_value *ret)
{
    struct bytes rest = {.len = 0};
    assert(value_has_trees(type) && (row == NULL || row->type == type));
    ret->cx = cx;
    ret->key = key;
    ret->type = type;
    ret->exists = row != NULL;
    ret->changed = false;
    ret->expiry = row != NULL ? expiry_of_row(row) : EXPIRY_NEVER;
    ret->head = row != NULL ? parts_head_read(row->value) : (struct parts_head){.id = 0};
    if (row != NULL)
        rest = bytes_at(row->value + PARTS_HEAD_BYTES, row->value_len - PARTS_HEAD_BYTES);
    work_add(&cx->work, WORK_ELEMENT + rest.len / WORK_PART_BYTES_A_UNIT);
    struct bytes meta = take_piece(&rest);
    assert(meta.len <= sizeof ret->meta);
    ret->meta_len = meta.len;
    if (meta.len > 0)
        memcpy(ret->meta, meta.base, meta.len);
    ret->n_trees = type == VALUE_SET ? 1 : PARTS_TREES_MAX;
    for (unsigned i = 0; i < ret->n_trees; i++)
        btree_open(cx, &ret->head, i + 1, take_piece(&rest), &ret->trees[i]);
}

static void flush(struct tree_value *v)
{
    for (unsigned i = 0; i < v->n_trees && v->head.id != 0; i++)
        btree_flush(&v->trees[i]);
}

static bool has_changed(const struct tree_value *v)
{
    bool changed = v->changed;
    for (unsigned i = 0; i < v->n_trees; i++)
        changed = changed || v->trees[i].changed;
    return changed;
}

void tree_value_close(struct tree_value *v)
{
    uint8_t value[ROW_BYTES_MAX];
    size_t len = PARTS_HEAD_BYTES;
    if (!has_changed(v))
        return;
    flush(v);
    assert(v->meta_len <= sizeof v->meta);
    parts_head_write(value, &v->head);
    len += put_piece(value + len, bytes_at(v->meta, v->meta_len));
    for (unsigned i = 0; i < v->n_trees && v->head.id == 0; i++)
        len += put_piece(value + len, btree_small(&v->trees[i]));
    const struct row *old = key_find_for_write(v->cx, v->key);
    if (v->exists)
        key_put(v->cx, v->key, old, v->type, bytes_at(value, len), v->expiry);
    else
        key_overwrite(v->cx, v->key, old, v->type, bytes_at(value, len), v->expiry, 0);
}

void tree_value_abandon(struct tree_value *v)
{
    flush(v);
    if (v->head.id != 0)
        btree_parts_discard(v->cx, v->head.id);
}

void tree_value_delete(struct tree_value *v)
{
    if (parts_of(key_find_for_write(v->cx, v->key)).id == v->head.id)
        flush(v);
    else
        tree_value_abandon(v);
    const struct row *old = key_find(v->cx, v->key);
    if (old != NULL)
        key_delete(v->cx, v->key, old);
}
