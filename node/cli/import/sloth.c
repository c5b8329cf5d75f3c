/* sloth.c - reads the SQLite file of Sloth Runner's module `state`.
 * Its table `state` has a key and a value, both as text, and no types or TTLs. Each row becomes a string in database 0.
 * The other tables, which hold Sloth Runner's own locks and workflow history, are not read. */
#include "node/cli/import/sources.h"
#include <sqlite3.h>

#define BUSY_MS 5000

static struct bytes column_bytes(sqlite3_stmt *rows, int column)
{
    const void *base = sqlite3_column_blob(rows, column);
    return bytes_at(base != NULL ? base : "", (size_t)sqlite3_column_bytes(rows, column));
}

static bool put_row(sqlite3_stmt *rows, struct sink *s)
{
    struct bytes key = column_bytes(rows, 0);
    if (!sink_select(s, 0, key))
        return true;
    record_begin(&s->record, 0, key, VALUE_RAW, 0);
    pieces_add(&s->record.pieces, column_bytes(rows, 1));
    return sink_put(s);
}

static bool fail_sqlite(const struct source *source, sqlite3 *db, struct job *j)
{
    return job_fail(j, JOB_INPUT, "%s: %s", source->name, sqlite3_errmsg(db));
}

/* One statement is one read transaction, so the rows are a consistent snapshot even while Sloth Runner writes. */
static bool read_rows(const struct source *source, sqlite3 *db, struct sink *s)
{
    sqlite3_stmt *rows = NULL;
    int rc = sqlite3_prepare_v2(db, "SELECT key, value FROM state WHERE key IS NOT NULL", -1, &rows, NULL);
    if (rc == SQLITE_ERROR)
        return job_fail(s->job, JOB_INPUT,
                        "%s is an SQLite file without Sloth Runner's table 'state': use 'holdfast restore' for "
                        "backups, and copy Sloth Runner's state.db together with state.db-wal",
                        source->name);
    if (rc != SQLITE_OK)
        return fail_sqlite(source, db, s->job);
    bool ok = true;
    while (ok && (rc = sqlite3_step(rows)) == SQLITE_ROW)
        ok = put_row(rows, s);
    ok = ok && (rc == SQLITE_DONE || fail_sqlite(source, db, s->job));
    sqlite3_finalize(rows);
    return ok;
}

bool source_read_sloth(const struct source *source, const struct source_file *file, struct sink *s)
{
    if (!source_check_options(source, SOURCE_SLOTH, s->job))
        return false;
    if (!file->has_path)
        return job_fail(s->job, JOB_INPUT,
                        "an SQLite file cannot be read from standard input or a pipe: pass the path of Sloth Runner's "
                        "state.db, or use 'holdfast restore' for backups");
    sqlite3 *db = NULL;
    bool ok = sqlite3_open_v2(source->name, &db, SQLITE_OPEN_READONLY, NULL) == SQLITE_OK &&
              sqlite3_busy_timeout(db, BUSY_MS) == SQLITE_OK;
    ok = ok ? read_rows(source, db, s) : fail_sqlite(source, db, s->job);
    sqlite3_close(db);
    return ok;
}
