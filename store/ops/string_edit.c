/* string_edit.c - whether an edit is made in place depends only on the replicated state, because it decides the work
 * that is charged. */
#include "store/ops/string_edit.h"
#include "store/context/notify.h"
#include "store/context/version_notes.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

static size_t stored_len(const struct string_edit *e)
{
    return e->row == NULL ? 0 : e->row->value_len;
}

/* Each patch looks up the key, and hashes a block before and after the change. Many patches cost more than a copy. */
static bool is_patch_cheaper(const struct string_edit *e, size_t n_writes)
{
    return e->row != NULL && row_is_patchable(e->row) && n_writes <= e->len / (2 * ROW_BLOCK_BYTES + e->key.len);
}

bool string_edit_begin(struct string_edit *e, struct op_context *cx, struct bytes key, const struct row *row,
                       size_t len, size_t n_writes)
{
    struct bytes old = row == NULL ? bytes_at("", 0) : row_bytes(row);
    assert(len >= old.len);
    *e = (struct string_edit){.value = old, .cx = cx, .key = key, .row = row, .len = len};
    if (is_patch_cheaper(e, n_writes))
        return true;
    e->copy = op_allocate(cx, len);
    if (e->copy == NULL)
        return false;
    memcpy(e->copy, old.base, old.len);
    memset(e->copy + old.len, 0, len - old.len);
    e->value = bytes_at(e->copy, len);
    return true;
}

/* All patches of an edit share one revision. */
static void patch_row(struct string_edit *e, size_t offset, struct bytes piece)
{
    struct op_context *cx = e->cx;
    if (!e->is_written && version_rule_of(cx, e->key) != NULL) {
        version_note_before(cx, e->key);
        const struct row *again = key_find(cx, e->key);
        cx->out->failed |= again == NULL; /* The disk has failed, and the store stops. */
        e->row = again != NULL ? again : e->row;
    }
    const struct row_patch patch = {.len = e->len, .offset = offset, .piece = piece};
    size_t hashed = e->key.len + piece.len + e->len - e->row->value_len;
    work_add(&cx->work, row_patch_work(cx, e->row) + hashed / WORK_BYTES_A_UNIT);
    *cx->revision += !e->is_written;
    const struct row *row = rows_patch_in(cx->rows, cx->keys, e->key.base, e->key.len, &patch, *cx->revision,
                                          e->row->expire_ms, e->row->wall_ms);
    if (row == NULL) {
        cx->out->failed = true;
        return;
    }
    e->row = row;
    e->value = row_bytes(row);
}

void string_edit_write(struct string_edit *e, size_t offset, struct bytes piece)
{
    assert(offset + piece.len <= e->len);
    if (e->copy == NULL)
        patch_row(e, offset, piece);
    else if (piece.len > 0)
        memcpy(e->copy + offset, piece.base, piece.len);
    e->is_written = true;
}

static void store_copy(const struct string_edit *e)
{
    struct expiry expiry = e->row == NULL ? EXPIRY_NEVER : expiry_of_row(e->row);
    if (e->cx->level >= LEVEL_FOURTH && e->len >= ROW_PATCHABLE_BYTES_MIN)
        key_put_patchable(e->cx, e->key, e->row, e->value, expiry);
    else
        key_put(e->cx, e->key, e->row, VALUE_RAW, e->value, expiry);
}

void string_edit_end(struct string_edit *e)
{
    if (!e->is_written && e->len > stored_len(e))
        string_edit_write(e, 0, bytes_at("", 0));
    if (e->is_written && e->copy != NULL) {
        store_copy(e);
    } else if (e->is_written) {
        notify_value(e->cx, VALUE_RAW, e->value);
        notify_put(e->cx, e->key, e->row->expire_ms != ROW_NO_EXPIRY);
        if (version_rule_of(e->cx, e->key) != NULL)
            version_note_after(e->cx, e->key, NULL);
    }
    free(e->copy);
}
