/* area.h - the rows of one space in memory: a hash table by the high bits of the key's hash, and its totals.
 * Inside the row cache only. */
#pragma once
#include "store/rows/item.h"

#define ROWS_HASH_BITS 63
#define ROWS_HASHES ((uint64_t)1 << ROWS_HASH_BITS)

struct table {
    struct table *next; /* In the trash. */
    unsigned bits;
    struct item *buckets[];
};

/* What is not in SQLite yet, by how far it has come. */
enum held {
    HELD_CHANGED, /* Since the last freeze. */
    HELD_FROZEN,  /* On its way into a run. */
    HELD_IN_RUNS,
    HELD_MERGING, /* In runs that are being taken into SQLite. */
    HELD_N
};

/* The rows of one space. */
struct area {
    sqlite3 *db;
    sqlite3_stmt *get, *walk; /* Prepared when they are first needed: then there is such a table. */
    enum space space;
    struct table *table;
    struct table *older; /* While growing: its buckets from `migrated` on are still in use. */
    size_t migrated;
    size_t items;      /* In memory, tombstones included. */
    uint64_t resident; /* In memory and alive. */
    struct rows_total total;
    struct changes dirty;
    size_t bytes, held[HELD_N];    /* held: bytes of those that must stay in memory. */
    uint64_t hand;                 /* The clock hand of eviction: a key hash. */
    uint64_t sweep_at, sweep_left; /* The next hash to sweep for tombstones, and how many hashes are left. */
};

/* 0 or STORE_ENOMEM. area_close() undoes a half-open one, too. */
int area_open(struct area *a, sqlite3 *db, enum space space, const struct rows_total *total);
/* The statement that reads a row of SQLite, ready to be bound. Errors: schema_err()'s. */
int area_prepare_get(struct area *a, sqlite3_stmt **ret);
/* Its tables go into the trash. */
void area_close(struct area *a, struct trash *trash);
/* Forget every row, of SQLite, too, which the next flush wipes. False: no memory, nothing is changed. */
bool area_clear(struct area *a, struct trash *trash);
/* Hang a new item into its bucket, and let the table grow a step if it must. */
void area_link(struct area *a, struct item *it, struct trash *trash);
/* What the buckets themselves take. */
size_t area_table_bytes(const struct area *a);

static inline size_t table_bucket(const struct table *t, uint64_t hash)
{
    return (size_t)(hash >> (ROWS_HASH_BITS - t->bits));
}

/* The number of hashes from this one to the first of the next bucket. */
static inline uint64_t table_step(const struct table *t, uint64_t hash)
{
    uint64_t width = (uint64_t)1 << (ROWS_HASH_BITS - t->bits);
    return width - hash % width;
}

/* The table that holds this hash now. */
static inline struct table *table_of(const struct area *a, uint64_t hash)
{
    if (a->older != NULL && table_bucket(a->older, hash) >= a->migrated)
        return a->older;
    return a->table;
}

static inline struct item **bucket_of(const struct area *a, uint64_t hash)
{
    struct table *t = table_of(a, hash);
    return &t->buckets[table_bucket(t, hash)];
}

/* Are all rows of the space in memory? Then a miss needs no SQLite. */
static inline bool all_resident(const struct area *a)
{
    return a->resident == a->total.count;
}

/* rows_walk_in() for one area. fetch (NULL: nobody needs it) is called before the items with these hashes are looked
 * at. Errors: its own, STORE_ENOMEM, or SQLite's as schema_err() has them. */
struct walk_fetch {
    int (*fetch)(void *ctx, enum space space, uint64_t from, uint64_t to);
    void *ctx;
};
int area_walk(struct area *a, uint64_t from, const struct walk_fetch *fetch,
              bool (*each)(void *ctx, const struct row *row), void *ctx);
/* As area_walk(), but reads no values. Only the space, the key and its hash are valid in each row. */
int area_walk_keys(struct area *a, uint64_t from, const struct walk_fetch *fetch,
                   bool (*each)(void *ctx, const struct row *row), void *ctx);
int area_walk_some(struct area *a, struct rows_filter filter, const struct walk_fetch *fetch,
                   bool (*each)(void *ctx, const struct row *row), void *ctx);
