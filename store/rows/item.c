/* item.c - items and blobs. A short value lies behind the key in the item's one allocation; a longer one is a blob
 * with a count of the items that have it, so that a new expiry copies no value while the flusher reads the old item. */
#include "store/rows/item.h"
#include <assert.h>
#include <endian.h>
#include <stdlib.h>
#include <string.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#define ROWS_INLINE_MAX 512 /* Longer values are blobs. */
static_assert(ROW_PATCHABLE_BYTES_MIN > ROWS_INLINE_MAX, "a patchable value is a blob");

uint64_t rows_hash_in(enum space space, const void *key, size_t len)
{
    return XXH3_64bits_withSeed(key, len, (uint64_t)space) >> 1; /* Seed 0 is no seed. */
}

static uint64_t digest_with(const struct row *row, uint64_t value_hash)
{
    uint64_t parts[6] = {htole64(row->key_hash),
                         htole64(value_hash),
                         htole64(row_stored_type(row)),
                         htole64(row->version),
                         htole64((uint64_t)row->expire_ms),
                         htole64((uint64_t)row->wall_ms)};
    return XXH3_64bits(parts, sizeof parts);
}

/* XXH3_64bits() with the widest vector instructions of this processor. Not every build of libxxhash exports it. */
[[gnu::weak]] extern uint64_t XXH3_64bits_dispatch(const void *input, size_t len);

static uint64_t blob_hash(const void *value, size_t len)
{
    return XXH3_64bits_dispatch != NULL ? XXH3_64bits_dispatch(value, len) : XXH3_64bits(value, len);
}

/* The sum for the blocks that have any of the bytes in [from, to). Each block's hash is seeded with its number. */
static uint64_t blocks_hash(const uint8_t *value, size_t len, size_t from, size_t to)
{
    uint64_t sum = 0;
    for (size_t at = from - from % ROW_BLOCK_BYTES; at < to && at < len; at += ROW_BLOCK_BYTES) {
        uint64_t hash = htole64(blob_hash(value + at, len - at < ROW_BLOCK_BYTES ? len - at : ROW_BLOCK_BYTES));
        sum += XXH3_64bits_withSeed(&hash, sizeof hash, at / ROW_BLOCK_BYTES);
    }
    return sum;
}

static uint64_t long_value_hash(const struct row *row)
{
    size_t len = row->value_len;
    return row_is_patchable(row) ? blocks_hash(row->value, len, 0, len) : blob_hash(row->value, len);
}

uint64_t row_digest(const struct row *row)
{
    bool is_long = row->value_len > ROWS_INLINE_MAX;
    return digest_with(row, is_long ? long_value_hash(row) : XXH3_64bits(row->value, row->value_len));
}

/* The caller sets the hash. */
static struct blob *blob_new(const void *value, size_t len, size_t cap)
{
    struct blob *b = malloc(sizeof *b + cap);
    if (b == NULL)
        return NULL;
    atomic_init(&b->refs, 1);
    b->cap = cap;
    memcpy(b->bytes, value, len);
    return b;
}

static void blob_unref(struct blob *b)
{
    if (b != NULL && atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel) == 1)
        free(b);
}

void item_free(struct item *it)
{
    blob_unref(item_blob(it));
    free(it);
}

static void point_to_blob(struct item *it, const struct blob *b)
{
    it->has_blob = true;
    it->change.row.value = b->bytes;
}

static uint8_t *item_inline(struct item *it)
{
    return it->bytes + it->change.row.key_len;
}

struct item *item_new(const struct place *at, size_t inline_cap)
{
    struct item *it = malloc(sizeof *it + at->len + inline_cap);
    if (it == NULL)
        return NULL;
    memset(it, 0, sizeof *it);
    memcpy(it->bytes, at->key, at->len);
    it->inline_cap = inline_cap;
    it->change.row = (struct row){
        .space = at->space, .key = it->bytes, .key_len = at->len, .key_hash = at->hash, .expire_ms = ROW_NO_EXPIRY};
    it->change.row.value = item_inline(it);
    it->change.row.deleted = true;
    return it;
}

static size_t inline_cap_for(size_t value_len)
{
    if (value_len > ROWS_INLINE_MAX)
        return 0;
    return value_len < ROWS_INLINE_MIN ? ROWS_INLINE_MIN : (value_len + 7) & ~(size_t)7;
}

struct item *item_with(const struct place *at, const void *value, size_t value_len)
{
    struct item *it = item_new(at, inline_cap_for(value_len));
    if (it == NULL)
        return NULL;
    if (value_len <= it->inline_cap) {
        memcpy(item_inline(it), value, value_len);
    } else {
        const struct blob *b = blob_new(value, value_len, value_len);
        if (b == NULL) {
            free(it);
            return NULL;
        }
        point_to_blob(it, b);
    }
    it->change.row.value_len = value_len;
    return it;
}

struct item *item_of(const struct row *row)
{
    const struct place at = {row->space, row->key, row->key_len, row->key_hash};
    struct item *it = item_with(&at, row->value, row->value_len);
    if (it == NULL)
        return NULL;
    item_set_type(it, row_stored_type(row), row->version);
    it->change.row.version = row->version;
    it->change.row.expire_ms = row->expire_ms;
    it->change.row.wall_ms = row->wall_ms;
    it->change.row.deleted = false;
    return it;
}

struct item *item_copy(const struct item *old)
{
    const struct row *row = &old->change.row;
    const struct place at = {row->space, row->key, row->key_len, row->key_hash};
    struct blob *shared = item_blob(old);
    struct item *it = shared != NULL ? item_new(&at, 0) : item_with(&at, row->value, row->value_len);
    if (it == NULL)
        return NULL;
    if (shared != NULL) {
        atomic_fetch_add_explicit(&shared->refs, 1, memory_order_relaxed);
        point_to_blob(it, shared);
        it->change.row.value_len = row->value_len;
    }
    row_set_stored_type(&it->change.row, row_stored_type(row));
    return it;
}

/* Nobody shares the blob, and the value fills at least half of it. */
static bool is_reusable(struct blob *b, size_t len)
{
    return b != NULL && b->cap >= len && b->cap / 2 <= len && atomic_load_explicit(&b->refs, memory_order_acquire) == 1;
}

bool item_overwrite(struct item *it, const void *value, size_t len)
{
    struct blob *b = item_blob(it);
    if (len <= it->inline_cap ? b != NULL : !is_reusable(b, len))
        return false;
    memmove(b != NULL ? b->bytes : item_inline(it), value, len);
    it->change.row.value_len = len;
    return true;
}

/* A blob that replaces another has space to grow. */
static bool assign_to_blob(struct item *it, const void *value, size_t len)
{
    struct blob *old = item_blob(it);
    struct blob *b = blob_new(value, len, old == NULL ? len : len + len / 8);
    if (b == NULL)
        return false;
    point_to_blob(it, b);
    blob_unref(old);
    return true;
}

bool item_assign(struct item *it, const void *value, size_t len)
{
    if (len <= it->inline_cap) {
        memmove(item_inline(it), value, len);
        blob_unref(item_blob(it));
        it->has_blob = false;
        it->change.row.value = item_inline(it);
    } else if (!assign_to_blob(it, value, len)) {
        return false;
    }
    it->change.row.value_len = len;
    return true;
}

void item_set_type(struct item *it, uint8_t stored_type, uint64_t version)
{
    struct blob *b = item_blob(it);
    row_set_stored_type(&it->change.row, stored_type);
    if (b == NULL)
        return;
    b->hash = long_value_hash(&it->change.row);
    b->put_version = version;
}

/* Gives the item a blob of its own, with the value cut or extended to len bytes. NULL: no memory. */
static struct blob *resize_blob(struct item *it, size_t len)
{
    struct blob *old = item_blob(it);
    size_t old_len = it->change.row.value_len, kept = len < old_len ? len : old_len;
    struct blob *b = is_reusable(old, len) ? old : blob_new(old->bytes, kept, len > old_len ? len + len / 8 : len);
    if (b == NULL)
        return NULL;
    b->hash = old->hash;
    b->put_version = old->put_version;
    if (len != old_len) {
        b->hash -= blocks_hash(old->bytes, old_len, kept, old_len);
        memset(b->bytes + kept, 0, len - kept);
        b->hash += blocks_hash(b->bytes, len, kept, len);
    }
    point_to_blob(it, b);
    it->change.row.value_len = len;
    if (b != old)
        blob_unref(old);
    return b;
}

bool item_patch(struct item *it, const struct row_patch *patch, uint64_t version)
{
    size_t end = patch->offset + patch->piece.len;
    assert(row_is_patchable(&it->change.row));
    assert(patch->len >= ROW_PATCHABLE_BYTES_MIN);
    assert(end <= patch->len);
    bool changes_bytes = patch->piece.len > 0 || patch->len != it->change.row.value_len;
    struct blob *b = changes_bytes ? resize_blob(it, patch->len) : item_blob(it);
    if (b == NULL)
        return false;
    if (patch->piece.len > 0) {
        b->hash -= blocks_hash(b->bytes, patch->len, patch->offset, end);
        memcpy(b->bytes + patch->offset, patch->piece.base, patch->piece.len);
        b->hash += blocks_hash(b->bytes, patch->len, patch->offset, end);
    }
    if (b->put_version > version) /* A rollback. */
        b->put_version = version;
    return true;
}

uint64_t item_put_version(const struct item *it)
{
    return row_is_patchable(&it->change.row) ? item_blob(it)->put_version : it->change.row.version;
}

void item_digest(struct item *it)
{
    struct row *row = &it->change.row;
    uint64_t value_hash = it->has_blob ? item_blob(it)->hash : XXH3_64bits(row->value, row->value_len);
    it->change.digest = digest_with(row, value_hash);
}
