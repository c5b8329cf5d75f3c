/* scan.c - SQLite ends a query at the first corrupt page, but a query that seeks past that page works. Rows are in the
 * order of their hashes, which are uniform. The scan therefore probes ahead in steps of the mean distance between rows,
 * and then bisects back to the first position that can be read. */
#include "store/salvage/scan.h"
#include "store/rows/schema_internal.h"
#include "store/rows/vfs.h"
#include <stdio.h>

#define POSITION_COLUMN 8
#define POSITION_END ((uint64_t)INT64_MAX + 1)

struct cursor {
    const struct scan *scan;
    sqlite3_stmt *stmt; /* Selects the rows from position ?1 on. */
    bool has_only_names;
    uint64_t next; /* The position after the last intact row. */
};

/* Returns the row's position, or a lower one. */
static uint64_t read_row(const struct cursor *c, struct scanned *ret)
{
    enum space space = c->scan->space;
    if (c->has_only_names) {
        size_t len;
        ret->row = (struct row){.space = (uint8_t)space, .key_hash = (uint64_t)sqlite3_column_int64(c->stmt, 0)};
        ret->row.key = schema_column_bytes(c->stmt, 1, &len);
        ret->row.key_len = (uint32_t)len;
        ret->is_intact = ret->row.key_hash == rows_hash_in(space, ret->row.key, len);
        return ret->row.key_hash;
    }
    uint64_t position = (uint64_t)sqlite3_column_int64(c->stmt, POSITION_COLUMN);
    ret->is_intact = schema_row_read(c->stmt, space, &ret->row) == 0;
    ret->digest = (uint64_t)sqlite3_column_int64(c->stmt, POSITION_COLUMN - 1);
    return position < ret->row.key_hash ? position : ret->row.key_hash;
}

/* Reads from this position to the end. A probe stops at the first intact row, and reports nothing. Returns
 * STORE_ECORRUPT at a corrupt page. */
static int read_from(struct cursor *c, uint64_t from, bool is_probe)
{
    int rc = 0, step = SQLITE_DONE;
    if (from >= POSITION_END)
        return 0;
    sqlite3_bind_int64(c->stmt, 1, (int64_t)from);
    while (rc == 0 && (step = sqlite3_step(c->stmt)) == SQLITE_ROW) {
        struct scanned s = {0};
        uint64_t position = read_row(c, &s);
        if (sqlite3_errcode(c->scan->db) == SQLITE_NOMEM)
            rc = STORE_ENOMEM;
        else if (!is_probe)
            rc = c->scan->each(c->scan->ctx, &s);
        if (!s.is_intact || position < from)
            continue;
        if (is_probe)
            break;
        c->next = position + 1;
    }
    sqlite3_reset(c->stmt);
    if (rc != 0 || step == SQLITE_ROW || step == SQLITE_DONE)
        return rc;
    bool is_temporary = sqlite3_db_filename(c->scan->db, "main")[0] == '\0';
    bool has_failed = is_temporary ? step == SQLITE_IOERR : vfs_has_failed(c->scan->db);
    return has_failed ? STORE_EIO : step == SQLITE_NOMEM ? STORE_ENOMEM : STORE_ECORRUPT;
}

/* Moves c->next past the corrupt page. */
static int skip_damage(struct cursor *c)
{
    uint64_t stride = POSITION_END / (c->scan->n_expected + 2), bad = c->next, good;
    int rc;
    while ((rc = read_from(c, good = bad + stride, true)) == STORE_ECORRUPT)
        bad = good;
    while (rc == 0 && good - bad > 1) {
        uint64_t middle = bad + (good - bad) / 2;
        rc = read_from(c, middle, true);
        *(rc == 0 ? &good : &bad) = middle;
        rc = rc == STORE_ECORRUPT ? 0 : rc;
    }
    c->next = good;
    return rc;
}

static int run(const struct scan *s, bool has_only_names)
{
    struct cursor c = {.scan = s, .has_only_names = has_only_names};
    int rc = has_only_names
                 ? schema_prepare_in(s->db, "SELECT hash, key FROM", s->space, "hash >= ?1 ORDER BY hash", &c.stmt)
                 : schema_prepare_from(s->db, s->space, &c.stmt);
    if (rc != 0)
        return rc == STORE_ECORRUPT ? 0 : rc; /* The file has no such table. */
    while ((rc = read_from(&c, c.next, false)) == STORE_ECORRUPT && (rc = skip_damage(&c)) == 0)
        continue;
    sqlite3_finalize(c.stmt);
    return rc;
}

int scan_rows(const struct scan *s)
{
    return run(s, false);
}

int scan_names(const struct scan *s)
{
    return run(s, true);
}

/* ---- Loose pages ---- */

static int ignore_row(void *ctx, const struct scanned *s)
{
    (void)ctx, (void)s;
    return 0;
}

static bool has_corrupt_page(const struct scan *s)
{
    struct cursor c = {.scan = &(struct scan){.db = s->db, .space = s->space, .each = ignore_row}};
    bool is_corrupt = schema_prepare_from(s->db, s->space, &c.stmt) == 0 && read_from(&c, 0, false) == STORE_ECORRUPT;
    sqlite3_finalize(c.stmt);
    return is_corrupt;
}

/* The copy is a temporary file, which SQLite deletes when it is closed. */
static int copy_pages(sqlite3 *from, sqlite3 **ret, int *ret_n_pages)
{
    int rc = schema_err(sqlite3_open("", ret));
    if (rc == 0)
        rc = schema_run(*ret, "PRAGMA journal_mode = OFF; PRAGMA cache_size = -65536");
    sqlite3_backup *backup = rc == 0 ? sqlite3_backup_init(*ret, "main", from, "main") : NULL;
    if (backup == NULL)
        return rc != 0 ? rc : STORE_ENOMEM;
    sqlite3_backup_step(backup, -1);
    *ret_n_pages = sqlite3_backup_pagecount(backup);
    return schema_err(sqlite3_backup_finish(backup));
}

/* Declares each page of a copy to be the table's root, one after the other, and lets SQLite read what is below it. */
int scan_loose_pages(const struct scan *s)
{
    struct scan page = {.space = s->space, .each = s->each, .ctx = s->ctx};
    char sql[256];
    int n_pages = 0, rc = has_corrupt_page(s) ? copy_pages(s->db, &page.db, &n_pages) : 0;
    for (int root = 2; rc == 0 && root <= n_pages; root++) {
        snprintf(sql, sizeof sql,
                 "PRAGMA writable_schema = ON; DELETE FROM sqlite_schema WHERE tbl_name != '%s';"
                 "UPDATE sqlite_schema SET rootpage = %d WHERE type = 'table'; PRAGMA writable_schema = RESET",
                 schema_table_of(s->space), root);
        rc = schema_run(page.db, sql);
        if (rc == 0)
            rc = scan_rows(&page);
    }
    sqlite3_close(page.db);
    return rc == STORE_ECORRUPT ? 0 : rc;
}
