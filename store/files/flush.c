/* flush.c - how a generation of rows leaves memory: as a run, which the state file takes later (merge.c). That is
 * quick, and does not grow with the state. Afterwards, when asked, what is due in a window of time is read: from runs,
 * then from SQLite. In this order, so that a run that goes into SQLite meanwhile is met in one of them.
 *
 * Failure: a full disk is waited for, with everything kept in memory; anything else is told, and nothing is tried
 * again. */
#include "store/files/flush.h"
#include "store/base/disk.h"
#include "store/files/worker.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FLUSH_FULL_WAIT_MS 200

struct flusher {
    sqlite3 *db; /* Reads only. */
    char *dir;
    struct worker *worker;
};

/* ---- rows due in a window ---- */

static int due_prepare(sqlite3 *db, enum space space, sqlite3_stmt **ret)
{
    return schema_prepare_in(db, "SELECT expire_ms, key FROM", space,
                             "expire_ms > ? AND expire_ms <= ? ORDER BY expire_ms", ret);
}

/* Those behind them are there only where several databases are in use, and the last from feature level 3. */
static int count_spaces(sqlite3 *db, size_t *ret)
{
    bool more = false, jobs = false;
    int rc = schema_has(db, SPACE_MORE_KEYS, &more);
    if (rc == 0)
        rc = schema_has(db, SPACE_JOBS, &jobs);
    *ret = jobs ? SPACE_N : more ? SPACE_JOBS : SPACE_MORE_KEYS;
    return rc;
}

static int due_read_space(sqlite3_stmt *stmt, enum space space, int64_t from, struct due *due)
{
    int rc = 0, step = SQLITE_DONE;
    sqlite3_bind_int64(stmt, 1, from);
    sqlite3_bind_int64(stmt, 2, due_horizon_ms(due));
    while (rc == 0 && (step = sqlite3_step(stmt)) == SQLITE_ROW) {
        int64_t ms = sqlite3_column_int64(stmt, 0);
        if (space_has_keys(space) && ms >= due_dropped_from_ms(due))
            break;
        const void *key = sqlite3_column_blob(stmt, 1);
        rc = due_note(due, space, key != NULL ? key : "", (size_t)sqlite3_column_bytes(stmt, 1), ms);
    }
    if (rc == 0 && step != SQLITE_DONE && step != SQLITE_ROW)
        rc = schema_err(step);
    sqlite3_reset(stmt);
    return rc;
}

int due_read_file(sqlite3 *db, int64_t from, struct due *due)
{
    size_t n = 0;
    int rc = count_spaces(db, &n);
    for (size_t i = 0; rc == 0 && i < n; i++) {
        sqlite3_stmt *stmt = NULL;
        rc = due_prepare(db, (enum space)i, &stmt);
        if (rc == 0)
            rc = due_read_space(stmt, (enum space)i, from, due);
        sqlite3_finalize(stmt);
    }
    return rc;
}

/* ---- due rows of a run ---- */

static int due_read_part(const char *dir, const struct run *r, enum space space, int64_t from, struct due *due)
{
    struct run_cursor c = {.fd = -1};
    bool more = true;
    int rc = run_cursor_open(&c, dir, r, space);
    while (rc == 0 && (rc = run_cursor_next(&c, &more)) == 0 && more) {
        const struct row *row = &c.change.row;
        if (!row->deleted && row->expire_ms != ROW_NO_EXPIRY && row->expire_ms > from)
            rc = due_note(due, space, row->key, row->key_len, row->expire_ms);
    }
    run_cursor_close(&c);
    return rc;
}

int due_read_run(const char *dir, const struct run *r, int64_t from, struct due *due)
{
    int rc = 0;
    if (r->due_from > due_horizon_ms(due) || r->due_to <= from)
        return 0;
    for (size_t i = 0; rc == 0 && i < SPACE_N; i++)
        rc = due_read_part(dir, r, (enum space)i, from, due);
    return rc == STORE_EMISSING ? 0 : rc; /* SQLite has it by now. */
}

static int read_due(struct flusher *f, struct flush *flush)
{
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < flush->n_runs; i++)
        rc = due_read_run(f->dir, &flush->runs[i], flush->due_from, flush->due);
    if (rc == 0 && flush->written)
        rc = due_read_run(f->dir, &flush->run, flush->due_from, flush->due);
    return rc == 0 ? due_read_file(f->db, flush->due_from, flush->due) : rc;
}

/* ---- the whole flush ---- */

static int write_run(struct flusher *f, struct flush *flush)
{
    int rc;
    bool full;
    do {
        rc = run_write(f->dir, &flush->base, &flush->rows, &flush->meta, flush->origins, flush->n_origins, &flush->run);
        full = rc == STORE_EIO && is_no_space(errno);
        worker_note_space(f->worker, full);
    } while (full && worker_rest(f->worker, FLUSH_FULL_WAIT_MS));
    flush->written = rc == 0;
    if (rc != 0)
        snprintf(flush->error, sizeof flush->error, "flushing changes to a run file: %s",
                 rc == STORE_ENOMEM ? "out of memory" : strerror(errno));
    return rc;
}

static void run(void *ctx, void *job)
{
    struct flusher *f = ctx;
    struct flush *flush = job;
    flush->rc = flush->meta.applied == flush->base.applied ? 0 : write_run(f, flush);
    if (flush->rc != 0 || flush->due == NULL)
        return;
    flush->rc = read_due(f, flush);
    if (flush->rc != 0)
        schema_explain(f->db, flush->rc, "reading upcoming expirations", flush->error);
}

void flusher_start(struct flusher *f, struct flush *flush)
{
    worker_start(f->worker, flush);
}

struct flush *flusher_take(struct flusher *f, bool wait)
{
    return worker_take(f->worker, wait);
}

bool flusher_lacks_space(struct flusher *f)
{
    return worker_lacks_space(f->worker);
}

void flusher_discard(struct flusher *f, struct trash trash)
{
    worker_discard(f->worker, trash);
}

/* ---- opening and closing ---- */

int flusher_open(const char *dir, const char *path, bool threaded, void (*notify)(void *ctx), void *ctx,
                 char error[SCHEMA_ERROR_BYTES], struct flusher **ret)
{
    struct flusher *f = calloc(1, sizeof *f);
    if (f == NULL)
        return schema_explain(NULL, STORE_ENOMEM, "starting the flusher", error);
    const struct worker_options o = {.threaded = threaded, .run = run, .ctx = f, .notify = notify, .notify_ctx = ctx};
    f->dir = strdup(dir);
    int rc = f->dir == NULL ? schema_explain(NULL, STORE_ENOMEM, "starting the flusher", error)
                            : schema_open(path, SCHEMA_READ, NULL, error, &f->db);
    if (rc == 0 && worker_open(&o, &f->worker) != 0)
        rc = schema_explain(NULL, STORE_ENOMEM, "starting the flusher's thread", error);
    if (rc != 0) {
        flusher_close(f);
        return rc;
    }
    *ret = f;
    return 0;
}

void flusher_stop(struct flusher *f)
{
    worker_stop(f->worker);
}

void flusher_close(struct flusher *f)
{
    if (f == NULL)
        return;
    worker_close(f->worker);
    sqlite3_close(f->db);
    free(f->dir);
    free(f);
}

void flush_release(struct flush *f)
{
    free(f->meta.conf);
    free(f->origins);
    free(f->runs);
    due_close(f->due);
    run_release(&f->run);
    *f = (struct flush){0};
}
