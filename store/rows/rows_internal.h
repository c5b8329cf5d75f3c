/* rows_internal.h - the row cache as its keepers see it: store.c, which owns it, and the flusher, which carries its
 * changes to SQLite. The ops see rows.h only. */
#pragma once
#include "store/rows/rows.h"
#include "store/codec/key_index_status.h"
#include <sqlite3.h>
#include <string.h>

/* One changed row on its way to SQLite. Frozen from rows_freeze() on: the flusher thread reads it without a lock. */
struct change {
    struct row row;
    uint64_t digest; /* row_digest(&row) */
    struct change *next;
};

/* With what follows it in memory: its key, and its value if that is short. */
static inline void change_prefetch(const struct change *c)
{
    enum { LINE_BYTES = 64, LINES = 5 };
    for (size_t i = 0; i < LINES; i++)
        __builtin_prefetch((const char *)c + i * LINE_BYTES);
}

/* What changed in one space between two freezes. Change number i is on list i % CHANGES_LISTS. A reader that takes the
 * lists in turn waits for several cache misses at once. */
#define CHANGES_LISTS 8
struct changes {
    struct change *first[CHANGES_LISTS];
    size_t n;
    bool wipe; /* Every row of SQLite goes first (FLUSHALL); the changes come on top. */
};

/* All that changed between two freezes. */
struct generation {
    struct changes spaces[SPACE_N];
};

/* db: the loop thread's connection, borrowed, its schema checked. */
int rows_open(sqlite3 *db, size_t cache_bytes, const struct rows_total totals[SPACE_N], struct rows **ret);
/* No generation may be frozen by then (its changes would still be read). NULL is fine. */
void rows_close(struct rows *r);

/* What is read from SQLite is of one view until this is called. It must be before rows_merged(), and before anybody
 * waits for a checkpoint, which cannot pass an older view. */
void rows_end_reads(struct rows *r);

/* Begin to flush: hand out what changed since the last call, in O(1). At most one generation is frozen at a time. */
void rows_freeze(struct rows *r, struct generation *ret);
/* The frozen generation stands in a run. */
void rows_thaw(struct rows *r);
/* SQLite begins to take what stands in runs now; only one such merge at a time. */
void rows_merge(struct rows *r);
/* It has it: these rows need not stay in memory any more. */
void rows_merged(struct rows *r);
/* For a start: what runs have that SQLite lacks, and what the spaces hold with it. Takes k over, also on an error:
 * STORE_ENOMEM, STORE_EIO. */
struct recall;
int rows_recall(struct rows *r, struct recall *k, const struct rows_total totals[SPACE_N]);
/* Are there rows that only those runs have? */
bool rows_recalls(const struct rows *r);

/* Another one whenever SQLite may have other rows than before, or a space was emptied. */
uint64_t rows_view(const struct rows *r);
/* Are all rows of the space in memory? */
bool rows_all_read(const struct rows *r, enum space space);
struct item;
struct trash;
/* Keep rows that were read from SQLite's present view on another thread: those of which memory knows nothing yet. The
 * others, or if the view is not `sound` any more all, go into unused. */
void rows_add_read(struct rows *r, struct item *items, bool sound, struct trash *unused);

/* Memory that is no longer needed but may hold frozen rows, or takes long to free: the flusher frees it between
 * flushes. */
struct table;
struct trash {
    struct item *items, *items_last;
    struct table *tables;
    struct recall *recall;
    struct name_tree *names;
};

static inline bool trash_is_empty(const struct trash *t)
{
    return t->items == NULL && t->tables == NULL && t->recall == NULL && t->names == NULL;
}

struct trash rows_take_trash(struct rows *r);
/* Move what is in `from` into `to`. */
void trash_join(struct trash *to, struct trash *from);
/* Any thread, after the generation that was frozen when it was taken has been committed or given up. */
void trash_free(struct trash *t);

/* Adds about n keys to a key index that is not ready. False: there was nothing to do. */
bool rows_build_key_index(struct rows *r, size_t n);
struct key_index_status rows_key_index_status(const struct rows *r);

/* Evict clean rows while the cache is over its bound: a bounded bit of work. */
void rows_trim(struct rows *r);
/* Memory of unmerged rows that were cleared or replaced, and that cannot be freed until a flush has ended. */
size_t rows_discarded_bytes(const struct rows *r);
size_t rows_cache_bytes(const struct rows *r);
size_t rows_dirty_bytes(const struct rows *r); /* Of all that SQLite does not have yet. */
/* The part of those bytes that the running merge will release. */
size_t rows_merging_bytes(const struct rows *r);
size_t rows_dirty(const struct rows *r); /* Changed since the last freeze. */

/* A row's share of the state hash: xxh3 over its numbers and the xxh3 of its key and value. */
uint64_t row_digest(const struct row *row);

/* The order of SQLite's tables, of walks and of runs: by hash, then by key. */
static inline int row_order(const struct row *a, const struct row *b)
{
    if (a->key_hash != b->key_hash)
        return a->key_hash < b->key_hash ? -1 : 1;
    size_t len = a->key_len < b->key_len ? a->key_len : b->key_len;
    int order = memcmp(a->key, b->key, len);
    if (order != 0)
        return order;
    return a->key_len < b->key_len ? -1 : a->key_len > b->key_len;
}
