/* undo.c - notes one behind the other in a buffer, each followed by its length, which is how they are read
 * backwards. */
#include "store/rows/undo.h"
#include "store/base/buf.h"
#include "store/rows/item.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct note {
    struct row row; /* key and value are not pointers to be followed here: their bytes stand behind. */
    bool existed;
    bool is_patch;         /* Only a piece of the value stands behind: */
    uint32_t piece_offset; /* the bytes from here to the end of the note. */
};
static_assert(sizeof(struct note) == 72, "the length of an undo log is replicated behavior");

void undo_begin(struct undo *u, uint64_t revision)
{
    *u = (struct undo){.since = revision};
}

void undo_release(struct undo *u)
{
    free(u->base);
    *u = (struct undo){0};
}

static uint8_t *take(struct undo *u, size_t bytes)
{
    if (!vec_reserve(&u->base, &u->cap, u->len + bytes)) {
        u->failed = true;
        return NULL;
    }
    uint8_t *at = u->base + u->len;
    u->len += bytes;
    return at;
}

/* The bytes of the row that the patch overwrites or cuts off. Its offset is never past its length. */
static struct bytes replaced_by(const struct row *row, const struct row_patch *patch)
{
    size_t end = patch->len < row->value_len ? row->value_len : patch->offset + patch->piece.len;
    end = end < row->value_len ? end : row->value_len;
    size_t from = patch->offset < end ? patch->offset : end;
    return bytes_at(row->value + from, end - from);
}

void undo_note(struct undo *u, enum space space, const void *key, size_t len, const struct item *old,
               const struct row_patch *patch)
{
    struct note n = {
        .row = {.space = (uint8_t)space, .key_len = len}, .existed = old != NULL, .is_patch = patch != NULL};
    struct bytes value = {0};
    if (old != NULL && item_put_version(old) > u->since)
        return;
    if (old != NULL) {
        n.row = old->change.row;
        value = patch != NULL ? replaced_by(&n.row, patch) : bytes_at(n.row.value, n.row.value_len);
        n.piece_offset = (uint32_t)(value.base - n.row.value);
    }
    size_t bytes = sizeof n + len + value.len;
    uint8_t *at = take(u, bytes + sizeof bytes);
    if (at == NULL)
        return;
    memcpy(at, &n, sizeof n);
    if (len > 0)
        memcpy(at + sizeof n, key, len);
    if (value.len > 0)
        memcpy(at + sizeof n + len, value.base, value.len);
    memcpy(at + bytes, &bytes, sizeof bytes);
}

/* A row that has an expiry again must be in `due`; a stale hint there is harmless. */
static int put_back(struct rows *r, struct due *d, const uint8_t *at, size_t bytes)
{
    struct note n;
    memcpy(&n, at, sizeof n);
    const struct row *row = &n.row;
    const uint8_t *key = at + sizeof n, *value = key + row->key_len;
    enum space space = row->space;
    if (!n.existed) {
        rows_delete_in(r, space, key, row->key_len);
        return 0;
    }
    const struct row_patch patch = {row->value_len, n.piece_offset, bytes_at(value, bytes - sizeof n - row->key_len)};
    if (n.is_patch)
        rows_patch_in(r, space, key, row->key_len, &patch, row->version, row->expire_ms, row->wall_ms);
    else
        rows_put_in(r, space, key, row->key_len, row_stored_type(row), value, row->value_len, row->version,
                    row->expire_ms, row->wall_ms);
    return row->expire_ms == ROW_NO_EXPIRY ? 0 : due_note(d, space, key, row->key_len, row->expire_ms);
}

int undo_apply(const struct undo *u, struct rows *r, struct due *d)
{
    int rc = 0;
    struct work work = {.observer = u->observer};
    assert(!u->failed);
    for (size_t end = u->len; end > 0 && rc == 0;) {
        size_t bytes;
        memcpy(&bytes, u->base + end - sizeof bytes, sizeof bytes);
        end -= bytes + sizeof bytes;
        rc = put_back(r, d, u->base + end, bytes);
        work_add(&work, WORK_ROW_CHANGED + bytes / WORK_BYTES_A_UNIT);
    }
    return rc;
}
