/* merge.c - how runs get into the state file.
 *
 * One transaction: the rows of all runs in the order of the table, of each key what the newest run says; meta, origins.
 * The commit syncs the WAL; merge_checkpoint.c moves the pages into the file.
 * Failure: the transaction is rolled back and the merge says why; nothing is tried again, but a full disk is waited for. */
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/files/merge_internal.h"
#include "store/rows/streams.h"
#include "store/rows/vfs.h"
#include "store/base/thread.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MERGE_CACHE_KIB 8192 /* SQLite pages the writing connection keeps, beside index_bytes. */
#define MERGE_FULL_WAIT_MS 200
#define MERGE_PACE_ROWS 128 /* Written between two looks at the clock. */

int merger_explain(struct merger *f, int rc, const char *what)
{
    int code = sqlite3_errcode(f->db) & 0xff;
    bool no_space = code == SQLITE_FULL || (code == SQLITE_IOERR && is_no_space(sqlite3_system_errno(f->db)));
    schema_explain(f->db, rc, what, f->error);
    f->is_full = no_space && !vfs_has_failed(f->db);
    return rc;
}

/* ---- one row ---- */

/* What a space's rows take, once it has some; so it does not have to be read each time. */
static int prepare_space(struct merger *f, enum space space)
{
    int rc = 0;
    if (f->change[space] == NULL)
        rc = schema_prepare_change(f->db, space, &f->change[space]);
    if (rc == 0 && f->insert[space] == NULL)
        rc = schema_prepare_insert(f->db, space, &f->insert[space]);
    if (rc == 0 && f->remove[space] == NULL)
        rc = schema_prepare_in(f->db, "DELETE FROM", space, "hash = ? AND key = ?", &f->remove[space]);
    return rc;
}

static int remove_row(struct merger *f, const struct row *row)
{
    sqlite3_stmt *remove = f->remove[row->space];
    int rc = schema_err(sqlite3_bind_int64(remove, 1, (int64_t)row->key_hash));
    if (rc == 0)
        rc = schema_bind_bytes(remove, 2, row->key, row->key_len);
    return rc == 0 ? schema_run_prepared(remove) : rc;
}

static int insert_row(struct merger *f, const struct change *c)
{
    sqlite3_stmt *insert = f->insert[c->row.space];
    bool elsewhere = false;
    int rc = schema_row_bind(insert, &c->row, c->digest);
    if (rc == 0)
        rc = schema_run_insert(insert, &elsewhere);
    if (rc != 0 || !elsewhere)
        return rc;
    rc = remove_row(f, &c->row);
    return rc == 0 ? schema_run_prepared(insert) : rc;
}

/* A row that stands in its place is changed there, which costs one page and no index. */
static int write_change(struct merger *f, const struct change *c)
{
    if (c->row.deleted)
        return remove_row(f, &c->row);
    sqlite3_stmt *change = f->change[c->row.space];
    int rc = schema_row_bind(change, &c->row, c->digest);
    if (rc == 0)
        rc = schema_run_prepared(change);
    return rc != 0 || sqlite3_changes(f->db) > 0 ? rc : insert_row(f, c);
}

/* A statement without conditions empties a table without a walk. */
static int wipe(struct merger *f, enum space space)
{
    sqlite3_stmt *stmt = NULL;
    int rc = schema_prepare_in(f->db, "DELETE FROM", space, NULL, &stmt);
    int step = rc == 0 ? sqlite3_step(stmt) : SQLITE_DONE;
    sqlite3_finalize(stmt);
    return rc == 0 && step != SQLITE_DONE ? schema_err(step) : rc;
}

/* ---- all rows ---- */

void merger_pace(struct merger *f, unsigned done)
{
    uint64_t rest_ms = pacer_rest_ms(&f->pacer, clock_monotonic_ms(), done);
    if (rest_ms == 0)
        return;
    worker_rest(f->worker, rest_ms);
    pacer_resume(&f->pacer, clock_monotonic_ms());
}

static void count_rows(struct merger *f, uint64_t rows)
{
    struct merge_progress *p = &f->progress;
    uint64_t before = p->rows_done / MERGE_PACE_ROWS;
    p->rows_done += rows;
    if (p->rows_done / MERGE_PACE_ROWS != before)
        merger_pace(f, pacer_part(p->rows_done, p->rows) * MERGE_ROWS_PART / PACER_WHOLE);
}

/* What was there before a space was emptied does not count any more. */
static int write_space(struct merger *f, struct streams *streams, const struct merge *m, enum space space)
{
    const struct change *next = NULL;
    uint64_t passed = 0;
    bool wiped = false;
    int rc = streams_open(streams, f->dir, m->runs, m->n_runs, space, &wiped);
    if (rc == 0 && wiped)
        rc = wipe(f, space);
    while (rc == 0 && (rc = streams_next(streams, &next, &passed)) == 0 && next != NULL) {
        rc = prepare_space(f, space);
        if (rc == 0)
            rc = write_change(f, next);
        count_rows(f, passed);
    }
    streams_close(streams);
    return rc;
}

static int write_rows(struct merger *f, const struct merge *m)
{
    struct streams *streams = calloc(1, sizeof *streams);
    int rc = streams == NULL ? STORE_ENOMEM : 0;
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = write_space(f, streams, m, (enum space)i);
    free(streams);
    return rc;
}

/* Where the last run leads, with the last configuration that one of them has. */
static int write_meta(struct merger *f, const struct merge *m)
{
    int rc = 0;
    if (m->n_runs == 0)
        return 0;
    struct meta meta = m->runs[m->n_runs - 1].meta;
    for (size_t i = m->n_runs; meta.conf == NULL && i-- > 0;) {
        meta.conf = m->runs[i].meta.conf;
        meta.conf_len = m->runs[i].meta.conf_len;
    }
    for (size_t i = 0; rc == 0 && i < m->n_runs; i++)
        rc = schema_origins_save(&f->saver, m->runs[i].origins, m->runs[i].n_origins);
    return rc == 0 ? schema_meta_save(&f->saver, &meta) : rc;
}

/* Before the first row of another database than 0 there is no table for it. */
static int add_databases(struct merger *f, const struct merge *m)
{
    bool there = false, wanted = m->n_runs > 0 && m->runs[m->n_runs - 1].meta.databases != 0;
    int rc = wanted ? schema_has(f->db, SPACE_MORE_KEYS, &there) : 0;
    return rc == 0 && wanted && !there ? schema_add_databases(f->db) : rc;
}

static int add_jobs(struct merger *f, const struct merge *m)
{
    bool there = false, wanted = m->n_runs > 0 && m->runs[m->n_runs - 1].meta.level >= LEVEL_THIRD;
    int rc = wanted ? schema_has(f->db, SPACE_JOBS, &there) : 0;
    return rc == 0 && wanted && !there ? schema_add_jobs(f->db) : rc;
}

static int write_all(struct merger *f, const struct merge *m)
{
    int rc = add_databases(f, m);
    if (rc == 0)
        rc = add_jobs(f, m);
    if (rc == 0)
        rc = write_rows(f, m);
    if (rc == 0)
        rc = write_meta(f, m);
    return rc == 0 ? schema_run_prepared(f->commit) : rc;
}

/* It was not SQLite that failed. The next start replays the log instead. */
static int explain_runs(struct merger *f, int rc)
{
    f->is_full = false;
    snprintf(f->error, SCHEMA_ERROR_BYTES, "writing the state file: %s",
             rc == STORE_ENOMEM ? "out of memory" : "cannot read a run file (run-*) for the merge");
    return rc == STORE_EMISSING ? STORE_EIO : rc;
}

static int size_cache(struct merger *f, const struct merge *m)
{
    char pragma[64];
    snprintf(pragma, sizeof pragma, "PRAGMA cache_size = -%zu", MERGE_CACHE_KIB + m->index_bytes / 1024);
    return schema_run(f->db, pragma);
}

static int transact(struct merger *f, const struct merge *m)
{
    int rc = size_cache(f, m);
    if (rc == 0)
        rc = schema_run_prepared(f->begin);
    if (rc == 0)
        rc = write_all(f, m);
    if (rc == 0)
        return 0;
    if (rc == STORE_EMISSING || sqlite3_errcode(f->db) == SQLITE_OK)
        rc = explain_runs(f, rc);
    else
        rc = merger_explain(f, rc, "writing the state file");
    schema_saver_forget(&f->saver);
    if (sqlite3_get_autocommit(f->db) == 0 && schema_run(f->db, "ROLLBACK") != 0)
        f->is_full = false; /* The transaction cannot be retried. */
    return rc;
}

/* ---- the whole merge ---- */

static void begin_progress(struct merger *f, const struct merge *m)
{
    pacer_begin(&f->pacer, clock_monotonic_ms());
    f->progress = (struct merge_progress){0};
    for (size_t i = 0; i < m->n_runs; i++)
        f->progress.rows += m->runs[i].rows;
}

/* A full disk is waited for, with everything kept in memory: writes are refused long before, so that it can be told
 * apart from a broken one. */
static int transact_when_there_is_space(struct merger *f, const struct merge *m)
{
    int rc;
    while ((rc = transact(f, m)) != 0 && f->is_full) {
        worker_note_space(f->worker, true);
        int emptied = merger_empty_wal(f); /* The WAL takes the most space, and the file has most of it already. */
        if (emptied != 0)
            return emptied;
        if (!worker_rest(f->worker, MERGE_FULL_WAIT_MS))
            break;
    }
    return rc;
}

/* The rows are SQLite's once the transaction is in: what fails after it is told, but does not undo it. */
static void run(void *ctx, void *job)
{
    struct merger *f = ctx;
    struct merge *m = job;
    begin_progress(f, m);
    worker_note_space(f->worker, false);
    m->rc = m->n_runs > 0 ? transact_when_there_is_space(f, m) : 0;
    if (m->rc == 0) {
        worker_note_space(f->worker, false);
        merger_finish(f, m);
    }
    if (m->rc != 0)
        memcpy(m->error, f->error, sizeof m->error);
    sqlite3_db_release_memory(f->db);
}

void merger_start(struct merger *f, struct merge *merge)
{
    worker_start(f->worker, merge);
}

void merger_set_pace(struct merger *f, bool is_busy, unsigned due)
{
    pacer_set(&f->pacer, is_busy, due);
}

struct merge *merger_take(struct merger *f, bool wait)
{
    return worker_take(f->worker, wait);
}

bool merger_lacks_space(struct merger *f)
{
    return worker_lacks_space(f->worker);
}

/* ---- opening and closing ---- */

static int prepare(struct merger *f)
{
    int rc = schema_run(f->db, "PRAGMA synchronous = FULL");
    if (rc == 0)
        rc = schema_prepare(f->db, "BEGIN IMMEDIATE", &f->begin);
    if (rc == 0)
        rc = schema_prepare(f->db, "COMMIT", &f->commit);
    if (rc == 0)
        rc = schema_saver_init(&f->saver, f->db);
    return rc;
}

static int set_up(struct merger *f, char error[SCHEMA_ERROR_BYTES])
{
    int rc = schema_open(f->path, SCHEMA_WRITE, NULL, error, &f->db);
    if (rc != 0)
        return rc;
    if (!trickle_open(&f->trickle, f->db, f->path, f->wal_path)) {
        snprintf(error, SCHEMA_ERROR_BYTES, "opening the state file and its WAL: %s", strerror(errno));
        return STORE_EIO;
    }
    f->trickle.piece_copied = merger_piece_copied;
    f->trickle.ctx = f;
    merger_watch_wal(f);
    rc = prepare(f);
    return rc == 0 ? 0 : schema_explain(f->db, rc, "preparing to write the state file", error);
}

static bool set_paths(struct merger *f, const char *dir)
{
    f->dir = strdup(dir);
    if (asprintf(&f->path, "%s/" STORE_FILE, dir) == -1)
        f->path = NULL;
    if (asprintf(&f->wal_path, "%s/" STORE_FILE "-wal", dir) == -1)
        f->wal_path = NULL;
    return f->dir != NULL && f->path != NULL && f->wal_path != NULL;
}

int merger_open(const char *dir, size_t checkpoint_bytes, bool threaded, void (*notify)(void *ctx), void *ctx,
                char error[SCHEMA_ERROR_BYTES], struct merger **ret)
{
    struct merger *f = calloc(1, sizeof *f);
    if (f == NULL)
        return schema_explain(NULL, STORE_ENOMEM, "preparing to write the state file", error);
    const struct worker_options o = {.threaded = threaded, .run = run, .ctx = f, .notify = notify, .notify_ctx = ctx};
    f->checkpoint_bytes = checkpoint_bytes;
    int rc = set_paths(f, dir) ? set_up(f, error)
                               : schema_explain(NULL, STORE_ENOMEM, "preparing to write the state file", error);
    if (rc == 0 && worker_open(&o, &f->worker) != 0)
        rc = schema_explain(NULL, STORE_ENOMEM, "starting a thread for the state file", error);
    if (rc != 0) {
        merger_close(f);
        return rc;
    }
    *ret = f;
    return 0;
}

void merger_stop(struct merger *f)
{
    worker_stop(f->worker);
}

void merger_close(struct merger *f)
{
    if (f == NULL)
        return;
    worker_close(f->worker);
    for (size_t i = 0; i < SPACE_N; i++) {
        sqlite3_finalize(f->change[i]);
        sqlite3_finalize(f->insert[i]);
        sqlite3_finalize(f->remove[i]);
    }
    sqlite3_finalize(f->begin);
    sqlite3_finalize(f->commit);
    schema_saver_release(&f->saver);
    sqlite3_close(f->db);
    trickle_close(&f->trickle);
    free(f->dir);
    free(f->path);
    free(f->wal_path);
    free(f);
}
