/* rows.h - the row cache: the rows of the state that are in memory, over the SQLite file.
 *
 * Lookups and changes work in memory; a miss reads SQLite on the loop thread's own connection. Changed rows are dirty:
 * they belong to the current generation and stay pinned until the flusher has committed that generation. While a
 * generation is being flushed its rows are frozen: a change to one makes a new row (copy on write), so that the
 * flusher reads without locks. Clean rows may be evicted whenever the cache is past its bound.
 * Rows are in buckets by the high bits of their key's hash, so that a walk by buckets is a walk in hash order (SCAN).
 * Everything replicated is a row; what kind of thing it is, its space tells. */
#pragma once
#include "store/codec/command.h"
#include <stddef.h>
#include <stdint.h>

struct rows;

/* A space has names, a table and a walk of its own. The numbers count in the state hash: append only. */
enum space : uint8_t {
    SPACE_KEYS = 0,
    SPACE_SESSIONS = 1,
    SPACE_LOCKS = 2,
    SPACE_SCRIPTS = 3,
    SPACE_PARTS = 4,     /* What large lists and hashes consist of. */
    SPACE_TRASH = 5,     /* Large ones that were deleted, and still have parts. */
    SPACE_WAITS = 6,     /* Waiters for lists, the records of large locks, and the index of ephemeral keys. */
    SPACE_MORE_KEYS = 7, /* The first of those that hold the keys of databases beside SPACE_KEYS. */
    SPACE_USERS = SPACE_MORE_KEYS + DATABASES - 1,
    SPACE_JOBS,     /* Queues, workflows and schedules. Feature level 3. */
    SPACE_SETTINGS, /* The cluster's settings. Feature level 7. */
    SPACE_N
};

static inline bool space_has_keys(enum space space)
{
    return space == SPACE_KEYS || (space >= SPACE_MORE_KEYS && space < SPACE_USERS);
}

/* In SPACE_WAITS, the first bytes of the names of the queues of awaited keys. Only these rows are in its key index. */
#define WAITS_MARK_WAKEUPS 'g'
#define WAITS_MARK_LIST 'k'        /* In database 0. */
#define WAITS_MARK_OTHER_LISTS 128 /* Plus the database. */

/* Which space holds the keys of a database: databases change places (SWAPDB). In four bits for each, the lowest first,
 * it stands which of the spaces with keys it is; 0: nobody has ever used another database than 0. */
#define DATABASES_IN_ORDER 0xfedcba9876543210u
static inline enum space space_of_database(uint64_t places, unsigned database)
{
    unsigned place = places == 0 ? database : (unsigned)(places >> 4 * database) % DATABASES;
    return place == 0 ? SPACE_KEYS : (enum space)(SPACE_MORE_KEYS + place - 1);
}

static inline unsigned database_of_space(uint64_t places, enum space space)
{
    unsigned database = 0;
    while (database < DATABASES - 1 && space_of_database(places, database) != space)
        database++;
    return database;
}

#define ROW_NO_EXPIRY INT64_MAX

/* A row as its readers see it; borrowed until the next change or lookup of any row. */
struct row {
    uint64_t key_hash; /* rows_hash_in(), 63 bits: the order of SCAN */
    const uint8_t *key;
    uint32_t key_len;
    enum space space;
    enum value_type type; /* 0 in other spaces than that of keys */
    bool ephemeral : 1;   /* The key belongs to a session. */
    bool patchable : 1;   /* The value is hashed in blocks: see struct row_patch. Feature level 4. */
    bool deleted;         /* A tombstone, which readers never get. Only its key and hash mean anything. */
    const uint8_t *value;
    size_t value_len;
    uint64_t version;  /* Revision of the last change. */
    int64_t expire_ms; /* On the replicated clock; ROW_NO_EXPIRY: none. */
    int64_t wall_ms;   /* Keys: the unix time asked for, told back by EXPIRETIME; meaningless without expiry. */
};

/* In runs and digests, the type and the flags share one byte: the stored type. */
#define ROW_EPHEMERAL 0x80
#define ROW_PATCHABLE 0x40

static inline uint8_t row_stored_type(const struct row *row)
{
    return (uint8_t)(row->type | (row->ephemeral ? ROW_EPHEMERAL : 0) | (row->patchable ? ROW_PATCHABLE : 0));
}

static inline void row_set_stored_type(struct row *row, uint8_t stored_type)
{
    row->type = stored_type & (ROW_PATCHABLE - 1);
    row->ephemeral = (stored_type & ROW_EPHEMERAL) != 0;
    row->patchable = (stored_type & ROW_PATCHABLE) != 0;
}

/* A change of a part of a value. The hash of a patchable value is the sum of the hashes of its blocks, so a patch has
 * to hash only the blocks that it touches. */
struct row_patch {
    size_t len;         /* First the value is cut, or extended with zeros, to this length. */
    size_t offset;      /* Then the bytes from here on */
    struct bytes piece; /* are replaced by these, which must not point into a row. */
};
#define ROW_BLOCK_BYTES 512
#define ROW_PATCHABLE_BYTES_MIN 4096 /* A shorter value is as cheap to replace. */

static inline bool row_is_patchable(const struct row *row)
{
    return row->patchable && row->value_len >= ROW_PATCHABLE_BYTES_MIN;
}

static inline bool row_is_due(const struct row *row, uint64_t clock_ms)
{
    return row->expire_ms != ROW_NO_EXPIRY && (row->expire_ms < 0 || (uint64_t)row->expire_ms <= clock_ms);
}

/* 63-bit xxh3 of a key, seeded with its space: stable across versions and machines. */
uint64_t rows_hash_in(enum space space, const void *key, size_t len);

/* The row, whatever its expiry (the caller compares expire_ms with the clock), or NULL when there is none. On a failed
 * read of SQLite NULL too, and rows_error() is set: check it once per batch, before answers leave. */
const struct row *rows_get_in(struct rows *r, enum space space, const void *key, size_t len);
/* These keys are about to be looked up: have the processor fetch their rows side by side, not one after another. */
#define ROWS_PREFETCH_MAX 16
void rows_prefetch(const struct rows *r, enum space space, const struct bytes *keys, size_t n);
/* Insert or replace. The bytes are copied; value may point into a borrowed row. `type` is the stored type. Sets
 * rows_error() when out of memory. */
void rows_put_in(struct rows *r, enum space space, const void *key, size_t len, uint8_t type, const void *value,
                 size_t value_len, uint64_t version, int64_t expire_ms, int64_t wall_ms);
/* Change expiry and version only, value kept (no copy of the value). */
void rows_set_expiry_in(struct rows *r, enum space space, const void *key, size_t len, uint64_t version,
                        int64_t expire_ms, int64_t wall_ms);
/* Changes a patchable row, which must remain so, and returns it. NULL: rows_error() is set, and the value that was
 * borrowed before is still valid. */
const struct row *rows_patch_in(struct rows *r, enum space space, const void *key, size_t len,
                                const struct row_patch *patch, uint64_t version, int64_t expire_ms, int64_t wall_ms);
/* Delete; false when there was none. */
bool rows_delete_in(struct rows *r, enum space space, const void *key, size_t len);
/* All rows of a space at once, without walking them (FLUSHALL). */
void rows_clear_in(struct rows *r, enum space space);
/* Note rows in the undo log before they change, until it is set to NULL. Clearing a space is not noted. */
struct undo;
void rows_set_undo(struct rows *r, struct undo *u);
const struct undo *rows_undo(const struct rows *r);
/* The length of that undo log, plus that of a dry run. */
size_t rows_undo_bytes(const struct rows *r);
/* All changes between these calls are taken back, even those of rows_clear_in(), and no observer sees them. The undo log
 * is independent of the one above. Errors: STORE_ENOMEM. */
void rows_begin_dry_run(struct rows *r, struct undo *u);
int rows_end_dry_run(struct rows *r);

/* The footprint estimates the memory of the rows that have changed since the state was at `revision`. It does not depend
 * on the cache, and is replicated behavior (store/context/footprint.h). A patch counts the whole value only if the row
 * has not changed since `entry_revision`, when the log entry began. Otherwise an earlier command has counted it. */
#define ROWS_FOOTPRINT_BYTES 128 /* For a row, without its key and value. */
void rows_footprint_begin(struct rows *r, uint64_t revision, uint64_t entry_revision);
void rows_footprint_add(struct rows *r, size_t bytes);
void rows_footprint_set(struct rows *r, size_t bytes);
size_t rows_footprint(const struct rows *r);

/* `changing` is called with each existing row of a space before that row is changed or deleted, and `created` with the
 * key of each new row. Either may be NULL. They must not use the rows. */
struct rows_observer {
    enum space space;
    void (*changing)(void *ctx, const struct row *old);
    void (*created)(void *ctx, struct bytes key);
    void *ctx;
    struct rows *rows; /* NULL: not registered. Clearing the space or closing the rows unregisters the observer. */
    struct rows_observer *next;
};
void rows_observe(struct rows *r, struct rows_observer *o);
/* Does nothing if the observer is not registered. */
void rows_unobserve(struct rows_observer *o);

/* Sees every change of every row, including rollbacks, but no dry run. A row that is replaced is first removed and then
 * added. The calls must not use the rows. */
struct rows_meter {
    void (*row_changed)(void *ctx, const struct row *row, bool is_added);
    void (*space_cleared)(void *ctx, enum space space);
    void *ctx;
    struct rows_meter *next;
};
void rows_add_meter(struct rows *r, struct rows_meter *m);
void rows_remove_meter(struct rows *r, struct rows_meter *m);

/* Watches the lookups that read SQLite. If `before` returns false, the lookup fails with ROWS_ESTOPPED. `after` gets
 * the memory that the row takes. */
#define ROWS_ESTOPPED 1
struct rows_disk_watch {
    bool (*before)(void *ctx);
    void (*after)(void *ctx, size_t bytes);
    void *ctx;
};
void rows_watch_disk(struct rows *r, struct rows_disk_watch watch);
/* Lets the cache exceed its bound by so many more bytes, or so many fewer. */
void rows_hold(struct rows *r, size_t bytes);
void rows_release_held(struct rows *r, size_t bytes);

/* 0 or a store_err since the last call of this function. */
int rows_error(struct rows *r);
/* True when rows_error() has an error to return. Changes are dropped until then. */
bool rows_failed(const struct rows *r);

/* Walk a space in key_hash order from the first row with key_hash >= from: calls each until it returns false or the
 * end. Merges memory and SQLite. each must neither change rows nor look any up. Rows of one key_hash come together. */
void rows_walk_in(struct rows *r, enum space space, uint64_t from, bool (*each)(void *ctx, const struct row *row),
                  void *ctx);

/* Rows that have one of these types, or this length. Skipped rows are not verified, so a row that is wanted should meet
 * both conditions: then one damaged column cannot hide it. */
struct rows_filter {
    uint32_t types; /* A bit for each. */
    uint32_t value_len;
    struct work *work; /* Its observer is called while rows are skipped. */
};
/* As rows_walk_in() from the start, but faster, because it may skip rows that the filter excludes. Which of those it
 * skips depends on the cache. */
void rows_walk_some(struct rows *r, enum space space, struct rows_filter filter,
                    bool (*each)(void *ctx, const struct row *row), void *ctx);

/* The names of all rows of a space with keys, including those that have expired. NULL while this node's index is not
 * ready. Borrowed until the next change of any row; lookups do not affect it. SPACE_WAITS has an index too. */
struct name_tree;
struct name_tree *rows_key_index(struct rows *r, enum space space);
/* Walks about n more rows for the index of the space. False: the index is ready, or is dropped. */
bool rows_advance_key_index(struct rows *r, enum space space, size_t n);

/* What a space holds, in memory or not. */
struct rows_total {
    uint64_t count;
    uint64_t expiring; /* of them with an expiry */
    uint64_t hash;     /* sum of row_digest() */
};
struct rows_total rows_total(const struct rows *r, enum space space);
uint64_t rows_state_hash(const struct rows *r);   /* of all spaces */
uint64_t rows_all_keys(const struct rows *r);     /* of all databases */
uint64_t rows_all_expiring(const struct rows *r); /* in all spaces */

static inline uint64_t rows_hash(const void *key, size_t len)
{
    return rows_hash_in(SPACE_KEYS, key, len);
}
