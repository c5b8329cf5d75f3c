/* item.h - one row in memory: an item, with its key and its value, or its value in a blob that items may share.
 * Inside the row cache only. Of the loop thread, but for new ones that it does not have yet, and for item_free() of
 * what it has given away. */
#pragma once
#include "store/rows/rows_internal.h"
#include <stdatomic.h>

#define ROWS_INLINE_MIN 24   /* Room for a counter to grow in place. */
#define ROWS_MALLOC_BYTES 16 /* What an allocation costs beside its size. */

struct blob {
    atomic_uint refs; /* Above 1: shared with a frozen item, not to be changed. */
    uint64_t hash;
    uint64_t put_version; /* Of a patchable row: see item_put_version(). */
    size_t cap;
    uint8_t bytes[];
};

struct item {
    struct change change; /* First: the flusher's list leads here. Untouched while frozen. */
    struct item *next;    /* In its bucket, or among the superseded. */
    uint64_t generation : 48;
    uint64_t inline_cap : 14;
    uint64_t has_blob : 1;   /* The row's value points into a blob. Otherwise it is in bytes, after the key. */
    uint64_t referenced : 1; /* Looked up since the clock hand passed. */
    uint8_t bytes[];
};

static_assert(sizeof(struct item) <= 96, "every key in memory has an item");

/* NULL: the value is in the item. */
static inline struct blob *item_blob(const struct item *it)
{
    return it->has_blob ? (struct blob *)(it->change.row.value - offsetof(struct blob, bytes)) : NULL;
}

/* Which row it is about, before there is one. */
struct place {
    enum space space;
    const void *key;
    size_t len;
    uint64_t hash;
};

static inline struct place place_of(enum space space, const void *key, size_t len)
{
    return (struct place){.space = space, .key = key, .len = len, .hash = rows_hash_in(space, key, len)};
}

static inline size_t item_bytes(const struct item *it)
{
    size_t bytes = sizeof *it + it->change.row.key_len + it->inline_cap + ROWS_MALLOC_BYTES;
    return it->has_blob ? bytes + sizeof(struct blob) + item_blob(it)->cap + ROWS_MALLOC_BYTES : bytes;
}

/* An item for a key with inline_cap bytes for its value; its row is empty and deleted yet. NULL: no memory. */
struct item *item_new(const struct place *at, size_t inline_cap);
/* A new item with a copy of this value; item_set_type() must follow. NULL: no memory. */
struct item *item_with(const struct place *at, const void *value, size_t value_len);
/* A new item with all that this row has; its digest is yet to be noted. NULL: no memory. */
struct item *item_of(const struct row *row);
/* A new item for old's key and type, with its value; a blob is shared. NULL: no memory. */
struct item *item_copy(const struct item *old);
/* Replace the value of an item that nobody else reads. `value` may lie in the item's present value. False: no memory,
 * and the old value stays. Otherwise item_set_type() must follow. */
bool item_assign(struct item *it, const void *value, size_t len);
/* As item_assign(), but over the present value, so that item_bytes() stays the same. False: the new value needs another
 * place, and the old value stays. */
bool item_overwrite(struct item *it, const void *value, size_t len);
/* Completes a new value, which is put at this version, and hashes it as its stored type demands. */
void item_set_type(struct item *it, uint8_t stored_type, uint64_t version);
/* Patches an item that nobody else reads, for this version. False: no memory, and the old value stays. */
bool item_patch(struct item *it, const struct row_patch *patch, uint64_t version);
/* The version of the row's last change, not counting patches and expiry changes of a patchable row. For a row that was
 * read from disk since, it is the version that the row had then. */
uint64_t item_put_version(const struct item *it);
/* Note the digest of the row as it is now. */
void item_digest(struct item *it);
void item_free(struct item *it);
