/* merge.c - how runs get into the state file.
 *
 * One transaction: the rows of all runs in the order of the table, of each key what the newest run says; meta, origins.
 * Committed to SQLite's WAL it survives the end of the process, but only a synced WAL survives a power loss. So when
 * the WAL has grown enough, or when told, a checkpoint follows, which syncs the WAL, copies its pages into the file and
 * syncs that. The syncs are ours, not SQLite's: they go piece by piece, as the log waits for the same disk. A reader
 * with an old view (a snapshot being made) can keep a checkpoint from finishing; then the WAL alone is synced, which is
 * as good, and grows for a while. A start has to read neither a transaction under way (veil.h) nor a long WAL that is
 * synced (wal_index.h). Failure: the transaction is rolled back and the merge says why; nothing is tried
 * again, but a full disk is waited for. */
#include "store/files/merge.h"
#include "store/files/trickle.h"
#include "store/files/wal_index.h"
#include "store/files/worker.h"
#include "store/rows/streams.h"
#include "store/rows/writeout.h"
#include "store/thread/thread.h"
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MERGE_CACHE_KIB 8192              /* SQLite pages the writing connection keeps, beside index_bytes. */
#define MERGE_WAL_OVERGROWN 4             /* Times checkpoint_bytes at which readers are waited for. */
#define MERGE_SYNC_BYTES ((off_t)1 << 20) /* Of a file, handed to the disk at a time. */
#define MERGE_WAL_KEPT_BYTES ((uint64_t)16 << 20)
#define MERGE_COPY_TRIES 10
#define MERGE_COPY_REST_MS 20
#define MERGE_WAIT_READERS_MS 200
#define MERGE_BUSY_MS 10000
#define MERGE_FULL_WAIT_MS 200
#define MERGE_PACE_ROWS 128 /* Written between two looks at the clock. */
#define MERGE_SYNCING "syncing the state file"
#define MERGE_UNUSED_PAGES 256
#define MERGE_GIVE_BACK_PAGES "1024"
#define MERGE_GIVE_BACK_ROUNDS 256

/* Of the merge under way. */
struct pace {
    uint64_t began_ms, spread_ms, rows, done;
};

struct merger {
    sqlite3 *db;
    sqlite3_stmt *change[SPACE_N], *insert[SPACE_N], *remove[SPACE_N];
    sqlite3_stmt *begin, *commit, *count_unused;
    struct schema_saver saver;
    char *dir, *path, *wal_path;
    int file; /* The state file, to sync it. Open as long as db is: closing it drops SQLite's locks. */
    size_t checkpoint_bytes;
    size_t wal_frames; /* As of the last commit. */
    struct pace pace;
    struct worker *worker;
    bool waits_for_space; /* The WAL is synced, and the file has yet to take it. */
    bool is_full;         /* What failed last did so for want of space; */
    char error[SCHEMA_ERROR_BYTES];
};

/* ---- what went wrong ---- */

/* Right behind the call that failed: the next one on this connection would make it "not an error". */
static int explain(struct merger *f, int rc, const char *what)
{
    int code = sqlite3_errcode(f->db) & 0xff;
    f->is_full = code == SQLITE_FULL || (code == SQLITE_IOERR && is_no_space(sqlite3_system_errno(f->db)));
    return schema_explain(f->db, rc, what, f->error);
}

static int explain_errno(struct merger *f, const char *what)
{
    f->is_full = is_no_space(errno);
    snprintf(f->error, SCHEMA_ERROR_BYTES, "%s: %s", what, strerror(errno));
    return STORE_EIO;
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
    if (c->deleted)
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

/* A merge that is ahead of its time rests. */
static void keep_pace(struct merger *f, uint64_t rows)
{
    struct pace *p = &f->pace;
    uint64_t before = p->done / MERGE_PACE_ROWS;
    p->done += rows;
    if (p->spread_ms == 0 || p->done / MERGE_PACE_ROWS == before)
        return;
    uint64_t due_ms = p->began_ms + p->spread_ms * p->done / p->rows, now = thread_now_ms();
    if (due_ms > now && !worker_rest(f->worker, due_ms - now))
        p->spread_ms = 0;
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
        keep_pace(f, passed);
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

static int write_all(struct merger *f, const struct merge *m)
{
    struct trickle trickle;
    struct veil veil = {0};
    int wal = open(f->wal_path, O_RDONLY | O_CLOEXEC);
    trickle_begin(&trickle, f->db, SQLITE_FCNTL_JOURNAL_POINTER, wal);
    trickle.veil = &veil;
    int rc = add_databases(f, m);
    if (rc == 0)
        rc = write_rows(f, m);
    if (rc == 0)
        rc = write_meta(f, m);
    if (rc == 0)
        rc = schema_run_prepared(f->commit);
    assert(rc != 0 || veil.state != VEIL_DRAWN);
    trickle_end(&trickle);
    if (wal != -1)
        close(wal);
    return rc;
}

/* It was not SQLite that failed. The next start replays the log instead. */
static int explain_runs(struct merger *f, int rc)
{
    f->is_full = false;
    snprintf(f->error, SCHEMA_ERROR_BYTES, "writing the state file: %s",
             rc == STORE_ENOMEM ? "out of memory" : "a file run-... that it is to take cannot be read");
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
        rc = explain(f, rc, "writing the state file");
    schema_saver_forget(&f->saver);
    if (sqlite3_get_autocommit(f->db) == 0)
        schema_run(f->db, "ROLLBACK");
    return rc;
}

/* ---- checkpoints ---- */

static int wal_grew(void *ctx, sqlite3 *db, const char *name, int frames)
{
    struct merger *f = ctx;
    (void)db;
    (void)name;
    f->wal_frames = (size_t)frames;
    return SQLITE_OK;
}

static size_t wal_bytes(const struct merger *f)
{
    return f->wal_frames * WAL_FRAME_BYTES;
}

static uint64_t bytes_of(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 ? (uint64_t)st.st_size : 0;
}

static int sync_in_pieces(struct merger *f, int fd, const char *path)
{
    off_t bytes = (off_t)bytes_of(path);
    for (off_t at = 0; at < bytes; at += MERGE_SYNC_BYTES)
        if (!write_out(fd, at, MERGE_SYNC_BYTES))
            return explain_errno(f, MERGE_SYNCING);
    return fdatasync(fd) == 0 ? 0 : explain_errno(f, MERGE_SYNCING);
}

/* SQLite keeps no lock on this file that closing it would drop. */
static int wal_sync(struct merger *f)
{
    int fd = open(f->wal_path, O_RDWR | O_CLOEXEC);
    if (fd == -1)
        return explain_errno(f, "opening the state file's journal");
    int rc = sync_in_pieces(f, fd, f->wal_path);
    close(fd);
    return rc;
}

/* Checkpoint, and give the WAL's space back; false when a reader with an old view does not let it. */
static bool empty_wal(struct merger *f)
{
    sqlite3_busy_timeout(f->db, MERGE_WAIT_READERS_MS);
    int rc = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_TRUNCATE, NULL, NULL);
    sqlite3_busy_timeout(f->db, MERGE_BUSY_MS);
    if (rc == SQLITE_OK)
        wal_index_remove(f->dir);
    return rc == SQLITE_OK;
}

/* Copy what readers allow from the WAL into the file, without SQLite's own syncs; whether that was all of it. */
static int copy_wal(struct merger *f, bool *ret_all)
{
    int frames = 0, copied = 0, rc = schema_run(f->db, "PRAGMA synchronous = OFF");
    if (rc != 0)
        return explain(f, rc, MERGE_SYNCING);
    struct trickle trickle;
    trickle_begin(&trickle, f->db, SQLITE_FCNTL_FILE_POINTER, f->file);
    int copy = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
    trickle_end(&trickle);
    *ret_all = copy == SQLITE_OK && frames == copied && frames >= 0;
    if (copy != SQLITE_OK && copy != SQLITE_BUSY)
        rc = explain(f, schema_err(copy), MERGE_SYNCING);
    int back = schema_run(f->db, "PRAGMA synchronous = NORMAL");
    return rc == 0 && back != 0 ? explain(f, back, MERGE_SYNCING) : rc;
}

/* Readers that look at an older view, as the loop thread does for a moment, are waited for. */
static int copy_whole_wal(struct merger *f, bool *ret_all)
{
    int rc = copy_wal(f, ret_all);
    for (int i = 0; rc == 0 && !*ret_all && i < MERGE_COPY_TRIES && worker_rest(f->worker, MERGE_COPY_REST_MS); i++)
        rc = copy_wal(f, ret_all);
    return rc;
}

/* Would a start take long to read so much of it? */
static bool is_long(const struct merger *f, uint64_t bytes)
{
    return bytes > MERGE_WAL_KEPT_BYTES || bytes >= f->checkpoint_bytes;
}

/* The WAL is synced before a page of it takes the place of an older one, and the file before the next transaction may
 * begin the WAL anew: nobody else writes. A long one is cut off then: the next start would read it all. On a disk that
 * is too full for the copy it stays until there is space: the runs that are in it can go, and leave some. */
static int checkpoint(struct merger *f)
{
    bool all = false;
    int rc = wal_sync(f);
    if (rc != 0)
        return rc;
    if (is_long(f, wal_bytes(f)))
        wal_index_save(f->dir, f->db);
    rc = copy_whole_wal(f, &all);
    f->waits_for_space = rc != 0 && f->is_full;
    if (f->waits_for_space)
        return 0;
    if (rc == 0 && all)
        rc = sync_in_pieces(f, f->file, f->path);
    if (rc == 0 &&
        (all ? bytes_of(f->wal_path) > MERGE_WAL_KEPT_BYTES : wal_bytes(f) > MERGE_WAL_OVERGROWN * f->checkpoint_bytes))
        empty_wal(f);
    if (rc == 0 && all)
        f->wal_frames = 0;
    return rc;
}

/* Pages of the file that hold nothing; 0, too, when that cannot be read. */
static int64_t unused_pages(const struct merger *f)
{
    int64_t unused = sqlite3_step(f->count_unused) == SQLITE_ROW ? sqlite3_column_int64(f->count_unused, 0) : 0;
    sqlite3_reset(f->count_unused);
    return unused;
}

static bool much_unused(const struct merger *f)
{
    int64_t unused = unused_pages(f), pages = 0;
    return unused >= MERGE_UNUSED_PAGES && schema_number(f->db, "PRAGMA page_count", &pages) == 0 &&
           unused >= pages / 4;
}

/* Pages that deleted rows left are given back to the file system once they are a good part of the file: on a full disk
 * that is what lets writes go on. Piece by piece, as the journal needs space itself. False: not all of it, yet. */
static bool give_back(struct merger *f)
{
    for (int i = 0; much_unused(f); i++)
        if (i == MERGE_GIVE_BACK_ROUNDS ||
            schema_run(f->db, "PRAGMA incremental_vacuum(" MERGE_GIVE_BACK_PAGES ")") != 0 || !empty_wal(f))
            return false;
    return true;
}

/* ---- the whole merge ---- */

static void set_pace(struct merger *f, const struct merge *m)
{
    f->pace = (struct pace){.began_ms = thread_now_ms(), .spread_ms = m->spread_ms};
    for (size_t i = 0; i < m->n_runs; i++)
        f->pace.rows += m->runs[i].rows;
}

static void make_durable(struct merger *f, struct merge *m)
{
    m->rc = checkpoint(f);
    m->synced = m->rc == 0;
    if (m->synced)
        run_remove_before(f->dir, m->applied);
    if (m->rc != 0 && f->is_full) { /* Only the log stays longer. */
        m->rc = 0;
        f->waits_for_space = true;
    }
    worker_note_space(f->worker, f->waits_for_space);
    if (m->rc != 0)
        memcpy(m->error, f->error, sizeof m->error);
}

/* The rows are SQLite's once the transaction is in: what fails after it is told, but does not undo it. A full disk is
 * waited for, with everything kept in memory: writes are refused long before, so that it can be told apart from a
 * broken one. */
static void run(void *ctx, void *job)
{
    struct merger *f = ctx;
    struct merge *m = job;
    set_pace(f, m);
    worker_note_space(f->worker, false);
    while (m->n_runs > 0 && (m->rc = transact(f, m)) != 0 && f->is_full) {
        worker_note_space(f->worker, true);
        empty_wal(f); /* The journal takes the most, and most of it stands in the file already. */
        if (!worker_rest(f->worker, MERGE_FULL_WAIT_MS))
            break;
    }
    if (m->rc != 0) {
        memcpy(m->error, f->error, sizeof m->error);
        return;
    }
    worker_note_space(f->worker, false);
    if (m->checkpoint || f->waits_for_space || wal_bytes(f) >= f->checkpoint_bytes)
        make_durable(f, m);
    m->space_left = m->rc == 0 && (!give_back(f) || f->waits_for_space);
    m->file_bytes = bytes_of(f->path) + bytes_of(f->wal_path);
}

void merger_start(struct merger *f, struct merge *merge)
{
    worker_start(f->worker, merge);
}

struct merge *merger_take(struct merger *f, bool wait)
{
    return worker_take(f->worker, wait);
}

bool merger_lacks_space(struct merger *f)
{
    return worker_lacks_space(f->worker);
}

bool merger_is_settled(const struct merger *f)
{
    return f->wal_frames == 0;
}

/* A reader that does not go away (a snapshot being made) leaves a WAL behind, synced. */
int merger_settle(struct merger *f, char error[SCHEMA_ERROR_BYTES])
{
    int frames = 0;
    sqlite3_busy_timeout(f->db, MERGE_WAIT_READERS_MS);
    int rc = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_TRUNCATE, &frames, NULL);
    sqlite3_busy_timeout(f->db, MERGE_BUSY_MS);
    if (rc != SQLITE_OK || frames < 0) /* Below 0: the file is not in WAL mode. */
        explain(f, schema_err(rc), MERGE_SYNCING);
    f->waits_for_space = rc != SQLITE_OK && f->is_full;
    if ((rc == SQLITE_BUSY || f->waits_for_space) && wal_sync(f) == 0)
        return 0;
    if (rc != SQLITE_OK || frames < 0) {
        memcpy(error, f->error, SCHEMA_ERROR_BYTES);
        return rc == SQLITE_OK ? STORE_EIO : schema_err(rc);
    }
    f->wal_frames = 0;
    wal_index_remove(f->dir);
    return 0;
}

/* ---- opening and closing ---- */

static int prepare(struct merger *f)
{
    int rc = schema_prepare(f->db, "BEGIN IMMEDIATE", &f->begin);
    if (rc == 0)
        rc = schema_prepare(f->db, "COMMIT", &f->commit);
    if (rc == 0)
        rc = schema_prepare(f->db, "PRAGMA freelist_count", &f->count_unused);
    if (rc == 0)
        rc = schema_saver_init(&f->saver, f->db);
    return rc;
}

static int set_up(struct merger *f, char error[SCHEMA_ERROR_BYTES])
{
    int rc = schema_open(f->path, SCHEMA_WRITE, NULL, error, &f->db);
    if (rc != 0)
        return rc;
    f->file = open(f->path, O_RDONLY | O_CLOEXEC);
    if (f->file == -1)
        return schema_explain(NULL, STORE_EIO, "opening the state file to sync it", error);
    sqlite3_wal_hook(f->db, wal_grew, f);
    f->wal_frames = bytes_of(f->wal_path) / WAL_FRAME_BYTES;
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
    f->file = -1;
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
    sqlite3_finalize(f->count_unused);
    schema_saver_release(&f->saver);
    sqlite3_close(f->db);
    if (f->file != -1)
        close(f->file);
    free(f->dir);
    free(f->path);
    free(f->wal_path);
    free(f);
}
