/* walk.c - all rows of a space in the order of (hash, key): two ordered streams merged, memory's and SQLite's.
 * Where both have a row, memory's counts. */
#include "store/base/buf.h"
#include "store/base/work.h"
#include "store/rows/area.h"
#include "store/rows/schema_internal.h"
#include "store/rows/state_file.h"
#include <stdlib.h>
#include <string.h>

#define SCAN_REPORT_STEPS 10000 /* Instructions of SQLite. */

struct walk {
    const struct area *area;
    const struct walk_fetch *fetch;
    sqlite3_stmt *rows;
    uint64_t from;
    uint64_t next;              /* Where the next bucket begins; past 63 bits: memory is at its end. */
    const struct item **bucket; /* The items of the bucket under the walk, in order. */
    size_t i, n, cap;
    struct row file;
    bool file_left; /* `file` is the row SQLite stands at. */
    bool keys_only;
    int error;
};

static int item_order(const void *a, const void *b)
{
    const struct item *const *left = a, *const *right = b;
    return row_order(&(*left)->change.row, &(*right)->change.row);
}

static bool walk_collect(struct walk *w, const struct item *it)
{
    if (!vec_reserve(&w->bucket, &w->cap, w->n + 1))
        return false;
    w->bucket[w->n++] = it;
    return true;
}

/* How many hashes share the bucket that comes next. */
static uint64_t bucket_width(const struct walk *w)
{
    return (uint64_t)1 << (ROWS_HASH_BITS - table_of(w->area, w->next)->bits);
}

/* What is fetched may make the table grow: then the bucket is but a part of that. */
static void walk_bucket(struct walk *w)
{
    uint64_t width = bucket_width(w), begin = w->next & ~(width - 1);
    if (w->fetch != NULL)
        w->error = w->fetch->fetch(w->fetch->ctx, w->area->space, begin, begin + width);
    struct table *t = table_of(w->area, w->next);
    width = bucket_width(w);
    w->i = w->n = 0;
    for (const struct item *it = t->buckets[table_bucket(t, w->next)]; it != NULL; it = it->next)
        if (it->change.row.key_hash >= w->from && !walk_collect(w, it))
            w->error = STORE_ENOMEM;
    if (w->n > 1)
        qsort(w->bucket, w->n, sizeof w->bucket[0], item_order);
    w->next = (w->next & ~(width - 1)) + width;
}

/* The item memory stands at, or NULL at its end. */
static const struct item *walk_memory(struct walk *w)
{
    while (w->i == w->n && w->next >> ROWS_HASH_BITS == 0 && w->error == 0)
        walk_bucket(w);
    return w->i < w->n ? w->bucket[w->i] : NULL;
}

static int read_key(struct walk *w)
{
    struct row *row = &w->file;
    row->space = (uint8_t)w->area->space;
    row->key_hash = (uint64_t)sqlite3_column_int64(w->rows, 0);
    size_t key_len;
    row->key = schema_column_bytes(w->rows, 1, &key_len);
    row->key_len = (uint32_t)key_len;
    return row->key_hash == rows_hash_in(w->area->space, row->key, row->key_len) ? 0 : STORE_ECORRUPT;
}

static void walk_file(struct walk *w)
{
    int rc = sqlite3_step(w->rows);
    w->file_left = rc == SQLITE_ROW;
    if (rc == SQLITE_ROW)
        w->error = w->keys_only ? read_key(w) : schema_row_read(w->rows, w->area->space, &w->file);
    else if (rc != SQLITE_DONE)
        w->error = schema_err(rc);
}

/* Show the next row and step past it; false at the end, or when the caller has seen enough. */
static bool walk_step(struct walk *w, bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    const struct item *it = walk_memory(w);
    if (w->error != 0 || (it == NULL && !w->file_left))
        return false;
    int order = it == NULL ? 1 : !w->file_left ? -1 : row_order(&it->change.row, &w->file);
    bool go_on = true;
    if (order > 0)
        go_on = each(ctx, &w->file);
    else if (!it->change.row.deleted)
        go_on = each(ctx, &it->change.row);
    if (!go_on)
        return false;
    w->i += order <= 0;
    if (order >= 0)
        walk_file(w);
    return w->error == 0;
}

static int walk_to_end(struct walk *w, bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    if (w->rows != NULL && w->error == 0)
        walk_file(w);
    while (w->error == 0 && walk_step(w, each, ctx))
        ;
    free(w->bucket);
    return w->error;
}

int area_walk(struct area *a, uint64_t from, const struct walk_fetch *fetch,
              bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    if (from >> ROWS_HASH_BITS != 0)
        return 0;
    struct walk w = {.area = a, .fetch = fetch, .from = from, .next = from};
    bool file = !all_resident(a);
    if (file && a->walk == NULL)
        w.error =
            schema_prepare_in(a->db, "SELECT " SCHEMA_ROW " FROM", a->space, "hash >= ? ORDER BY hash, key", &a->walk);
    if (file && w.error == 0) {
        w.rows = a->walk;
        sqlite3_bind_int64(w.rows, 1, (int64_t)from);
    }
    int rc = walk_to_end(&w, each, ctx);
    sqlite3_reset(w.rows);
    return rc;
}

int area_walk_keys(struct area *a, uint64_t from, const struct walk_fetch *fetch,
                   bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    if (from >> ROWS_HASH_BITS != 0)
        return 0;
    struct walk w = {.area = a, .fetch = fetch, .from = from, .next = from, .keys_only = true};
    if (!all_resident(a))
        w.error = schema_prepare_in(a->db, "SELECT hash, key FROM", a->space, "hash >= ? ORDER BY hash, key", &w.rows);
    if (w.rows != NULL)
        sqlite3_bind_int64(w.rows, 1, (int64_t)from);
    int rc = walk_to_end(&w, each, ctx);
    sqlite3_finalize(w.rows);
    return rc;
}

static int report_scan(void *ctx)
{
    work_report(ctx);
    return 0;
}

int area_walk_some(struct area *a, struct rows_filter filter, const struct walk_fetch *fetch,
                   bool (*each)(void *ctx, const struct row *row), void *ctx)
{
    struct walk w = {.area = a, .fetch = fetch};
    if (!all_resident(a))
        w.error = schema_prepare_filter(a->db, a->space, &w.rows);
    if (w.rows != NULL) {
        sqlite3_bind_int64(w.rows, 1, filter.types);
        sqlite3_bind_int64(w.rows, 2, filter.value_len);
        sqlite3_progress_handler(a->db, SCAN_REPORT_STEPS, report_scan, filter.work);
    }
    int rc = walk_to_end(&w, each, ctx);
    if (w.rows != NULL)
        sqlite3_progress_handler(a->db, 0, NULL, NULL);
    sqlite3_finalize(w.rows);
    return rc;
}
