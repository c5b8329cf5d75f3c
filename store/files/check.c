/* check.c - see check.h. A damaged row is found by whoever reads it, but a row that an index has lost only looks
 * missing, and what nobody reads is damaged unseen: so both ways are gone, the pages and the rows. */
#include "store/files/check.h"
#include "store/rows/vfs.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void say_found(const char *subject, const char *what, const char *found, char error[SCHEMA_ERROR_BYTES])
{
    snprintf(error, SCHEMA_ERROR_BYTES, "%s %s: %s", subject, what, found == NULL ? "out of memory" : found);
    schema_flatten(error);
}

/* A quick check would not ask whether each index leads to each row, and a key missing in an index reads as nil. */
int check_pages(sqlite3 *db, const char *subject, char error[SCHEMA_ERROR_BYTES])
{
    sqlite3_stmt *stmt = NULL;
    bool whole = false, unreadable = false;
    int rc = sqlite3_prepare_v2(db, "PRAGMA integrity_check(1)", -1, &stmt, NULL);
    if (rc == SQLITE_OK)
        rc = sqlite3_step(stmt);
    if (rc == SQLITE_ROW) {
        const char *found = (const char *)sqlite3_column_text(stmt, 0);
        whole = found != NULL && strcmp(found, "ok") == 0;
        unreadable = vfs_has_failed(db); /* The check reports an unreadable page like a corrupt one. */
        if (unreadable)
            say_found(subject, "cannot be read", "disk I/O error", error);
        else if (!whole)
            say_found(subject, "is corrupt", found, error);
    }
    sqlite3_finalize(stmt);
    if (rc != SQLITE_ROW)
        return schema_explain(db, schema_err(rc), "verifying the pages", error);
    return unreadable ? STORE_EIO : whole ? 0 : STORE_ECORRUPT;
}

static int sum_rows(sqlite3 *db, enum space space, atomic_uint_least64_t *seen, struct rows_total *ret)
{
    sqlite3_stmt *stmt = NULL;
    struct row row;
    bool there = false;
    int rc = schema_has(db, space, &there);
    if (rc != 0 || !there)
        return rc;
    rc = schema_prepare_in(db, "SELECT " SCHEMA_ROW " FROM", space, NULL, &stmt);
    int step = SQLITE_DONE;
    while (rc == 0 && (step = sqlite3_step(stmt)) == SQLITE_ROW) {
        rc = schema_row_read(stmt, space, &row);
        if (rc != 0)
            break;
        ret->count++;
        ret->expiring += row.expire_ms != ROW_NO_EXPIRY;
        ret->hash += row_digest(&row);
        if (seen != NULL)
            atomic_fetch_add(seen, 1);
    }
    if (rc == 0)
        rc = step == SQLITE_DONE ? 0 : schema_err(step);
    sqlite3_finalize(stmt);
    return rc;
}

static int check_space(sqlite3 *db, const struct meta *m, enum space space, const char *subject,
                       atomic_uint_least64_t *seen, char error[SCHEMA_ERROR_BYTES])
{
    struct rows_total sum = {0}, want = m->totals[space];
    int rc = sum_rows(db, space, seen, &sum);
    if (rc == STORE_ECORRUPT)
        snprintf(error, SCHEMA_ERROR_BYTES, "%s is corrupt: row %" PRIu64 " does not match its checksum", subject,
                 sum.count + 1);
    else if (rc != 0)
        schema_explain(db, rc, "verifying the rows", error);
    if (rc != 0)
        return rc;
    if (sum.hash == want.hash && sum.count == want.count && sum.expiring == want.expiring)
        return 0;
    snprintf(error, SCHEMA_ERROR_BYTES,
             "%s is corrupt: its rows (%" PRIu64 ", hash %016" PRIx64 ") do not match the recorded totals (%" PRIu64
             ", hash %016" PRIx64 ")",
             subject, sum.count, sum.hash, want.count, want.hash);
    return STORE_ECORRUPT;
}

int check_rows(sqlite3 *db, const struct meta *m, const char *subject, atomic_uint_least64_t *seen,
               char error[SCHEMA_ERROR_BYTES])
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = check_space(db, m, (enum space)i, subject, seen, error);
    return rc;
}

/* A file whose origins cannot be read would be accepted and then never open. */
int check_origins(sqlite3 *db, const char *subject, char error[SCHEMA_ERROR_BYTES])
{
    struct origin *origins = NULL;
    size_t n = 0;
    int rc = schema_origins_load(db, &origins, &n);
    free(origins);
    if (rc == STORE_ECORRUPT)
        snprintf(error, SCHEMA_ERROR_BYTES, "%s is corrupt: the origins table cannot be read", subject);
    return rc == 0 || rc == STORE_ECORRUPT ? rc : schema_explain(db, rc, "verifying the origins table", error);
}
