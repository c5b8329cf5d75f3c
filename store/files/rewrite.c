/* rewrite.c - the new file gets the schema of the source, so it has the same format version. Rows are inserted in the
 * order of their table, and the indexes by expiry are built last, so that pages are written in order.
 *
 * The totals of the new file are those of the source, corrected for each edited row. The final check therefore notices a
 * row that the source has lost. */
#include "store/files/rewrite.h"
#include "store/files/snapshot_internal.h"
#include "store/rows/rows_internal.h"
#include "store/rows/vfs.h"
#include <stdio.h>
#include <stdlib.h>

constexpr int DIGEST_COLUMN = 7; /* In SCHEMA_ROW. */

struct rewrite {
    struct snapshot_copy copy; /* The first member, so that fill() finds the rest. */
    const struct rewrite_editor *editor;
    struct meta meta;
    struct buf value;
    uint64_t edited_spaces; /* One bit for each. */
};

/* Call it right after a failed call on `db`, because the next call resets SQLite's message. The first error stays. */
static int check(struct rewrite *r, sqlite3 *db, int rc)
{
    if (rc == 0 || r->copy.error[0] != '\0')
        return rc;
    return schema_explain(db, rc, db == r->copy.to ? "writing the copy" : "reading the state", r->copy.error);
}

static bool after_write(void *copy, bool, int len, sqlite3_int64 at)
{
    struct snapshot_copy *c = copy;
    return (uint64_t)(at + len) < c->bytes + COPY_BYTES || snapshot_end_piece(c) == SQLITE_OK;
}

/* Moves to the next result. False: there is none, or *rc is or becomes an error. */
static bool next(struct rewrite *r, sqlite3_stmt *select, int *rc)
{
    int step = *rc == 0 ? sqlite3_step(select) : SQLITE_DONE;
    if (step != SQLITE_ROW && step != SQLITE_DONE)
        *rc = check(r, r->copy.from, schema_err(step));
    return step == SQLITE_ROW;
}

/* ---- The schema and the small tables ---- */

/* Runs each result of the query as one statement in the new file. */
static int run_results(struct rewrite *r, const char *query)
{
    sqlite3_stmt *select = nullptr;
    int rc = check(r, r->copy.from, schema_prepare(r->copy.from, query, &select));
    while (next(r, select, &rc)) {
        sqlite3_stmt *stmt = nullptr;
        const char *sql = (const char *)sqlite3_column_text(select, 0);
        rc = sql != nullptr ? schema_prepare(r->copy.to, sql, &stmt) : STORE_ENOMEM;
        rc = check(r, r->copy.to, rc == 0 ? schema_run_prepared(stmt) : rc);
        sqlite3_finalize(stmt);
    }
    sqlite3_finalize(select);
    return rc;
}

static const char tables_query[] =
    "SELECT 'PRAGMA application_id = ' || application_id FROM pragma_application_id UNION ALL "
    "SELECT 'PRAGMA user_version = ' || user_version FROM pragma_user_version UNION ALL "
    "SELECT sql FROM sqlite_master WHERE type = 'table' AND name NOT GLOB 'sqlite_*'";
static const char rest_query[] =
    "SELECT printf('INSERT INTO origins VALUES (%d, %d, %d)', node, start, seq) FROM origins UNION ALL "
    "SELECT printf('INSERT INTO meta VALUES (%Q, %s)', name, quote(value)) FROM meta UNION ALL "
    "SELECT sql FROM sqlite_master WHERE type IN ('index', 'view') AND sql NOT NULL";

static int save_meta(struct rewrite *r, uint64_t source_hash)
{
    char sql[160];
    struct schema_saver saver;
    int rc = schema_saver_init(&saver, r->copy.to);
    rc = check(r, r->copy.to, rc == 0 ? schema_meta_save(&saver, &r->meta) : rc);
    schema_saver_release(&saver);
    snprintf(sql, sizeof sql,
             "INSERT OR REPLACE INTO meta VALUES ('backup_source_hash', %lld), ('backup_edited_spaces', %lld)",
             (long long)source_hash, (long long)r->edited_spaces);
    return rc != 0 ? rc : check(r, r->copy.to, schema_run(r->copy.to, sql));
}

/* ---- Rows ---- */

static int copy_row(struct rewrite *r, enum space space, sqlite3_stmt *select, sqlite3_stmt *insert)
{
    struct row row;
    r->value.len = 0;
    int rc = schema_row_read(select, space, &row);
    if (rc == 0)
        rc = r->editor->edit(r->editor->ctx, &row, &r->value);
    if (rc == STORE_ECORRUPT)
        snprintf(r->copy.error, SCHEMA_ERROR_BYTES, "the state is corrupt: a row does not match its checksum");
    if (rc != 0)
        return check(r, r->copy.from, rc);
    uint64_t digest = (uint64_t)sqlite3_column_int64(select, DIGEST_COLUMN);
    if (r->value.len > 0) {
        row.value = r->value.base;
        row.value_len = r->value.len;
        uint64_t change = row_digest(&row) - digest;
        digest += change;
        r->meta.totals[space].hash += change;
        r->meta.hash += change;
        r->edited_spaces |= (uint64_t)(change != 0) << space;
    }
    rc = schema_row_bind(insert, &row, digest);
    return check(r, r->copy.to, rc == 0 ? schema_run_prepared(insert) : rc);
}

static int copy_space(struct rewrite *r, enum space space)
{
    sqlite3_stmt *select = nullptr, *insert = nullptr;
    if (r->meta.totals[space].count == 0)
        return 0; /* Its table may not exist. */
    int rc = check(r, r->copy.from, schema_prepare_from(r->copy.from, space, &select));
    if (rc == 0)
        rc = schema_err(sqlite3_bind_int64(select, 1, INT64_MIN));
    if (rc == 0)
        rc = check(r, r->copy.to, schema_prepare_insert(r->copy.to, space, &insert));
    while (next(r, select, &rc))
        rc = copy_row(r, space, select, insert);
    sqlite3_finalize(select);
    sqlite3_finalize(insert);
    return rc;
}

static int fill(struct snapshot_copy *c)
{
    struct rewrite *r = (struct rewrite *)c;
    vfs_set_hooks(c->to, (struct vfs_hooks){.after_write = after_write, .ctx = c});
    int rc = check(r, c->from, schema_meta_load(c->from, &r->meta));
    const uint64_t source_hash = r->meta.hash;
    if (rc == 0)
        rc = check(r, c->from, r->editor->begin(r->editor->ctx, c->from, &r->meta));
    if (rc == 0)
        rc = check(r, c->to,
                   schema_run(c->to, "PRAGMA page_size = 4096; PRAGMA auto_vacuum = INCREMENTAL;"
                                     "PRAGMA temp_store = MEMORY; BEGIN"));
    if (rc == 0)
        rc = run_results(r, tables_query);
    for (enum space space = 0; rc == 0 && space < SPACE_N; space++)
        rc = copy_space(r, space);
    r->editor->end(r->editor->ctx);
    if (rc == 0)
        rc = run_results(r, rest_query);
    if (rc == 0)
        rc = save_meta(r, source_hash);
    return rc != 0 ? rc : check(r, c->to, schema_run(c->to, "COMMIT"));
}

int rewrite_state(sqlite3 *from, const char *dest, const struct rewrite_editor *editor,
                  const struct snapshot_pace *pace, char error[256])
{
    struct snapshot_info info;
    struct rewrite r = {.copy = {.from = from, .pace = pace, .error = error, .fill = fill}, .editor = editor};
    error[0] = '\0';
    int rc = snapshot_write(&r.copy, dest, &info);
    free(r.meta.conf);
    buf_release(&r.value);
    return rc;
}
