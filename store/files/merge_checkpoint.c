/* merge_checkpoint.c - moves what merges committed from SQLite's WAL into the state file, and frees unused pages.
 *
 * SQLite does all syncs. The connection runs with synchronous = FULL, so a commit is durable in the WAL. A checkpoint
 * that cannot finish therefore loses nothing: it is tried again later if a reader with an old view (a snapshot being
 * made) blocked it, or if a write found the disk full. Every other error stops the store. */
#include "store/base/disk.h"
#include "store/files/merge_internal.h"
#include <string.h>
#include <sys/stat.h>

#define MERGE_PAGE_BYTES 4096
#define MERGE_WAL_OVERGROWN 4 /* Times checkpoint_bytes at which readers are waited for. */
#define MERGE_WAL_KEPT_BYTES ((uint64_t)16 << 20)
#define MERGE_COPY_TRIES 10
#define MERGE_COPY_REST_MS 20
#define MERGE_WAIT_READERS_MS 200
#define MERGE_BUSY_MS 10000
#define MERGE_UNUSED_PAGES 256
#define MERGE_GIVE_BACK_PAGES "1024"
#define MERGE_GIVE_BACK_ROUNDS 256

/* ---- checkpoints ---- */

static int wal_grew(void *ctx, sqlite3 *db, const char *name, int pages)
{
    struct merger *f = ctx;
    (void)db;
    (void)name;
    f->wal_bytes = (uint64_t)pages * MERGE_PAGE_BYTES;
    return SQLITE_OK;
}

static uint64_t bytes_of(const char *path)
{
    struct stat st;
    if (stat(path, &st) == 0)
        return (uint64_t)st.st_size;
    disk_report_eio("look up", path);
    return 0;
}

void merger_watch_wal(struct merger *f)
{
    sqlite3_wal_hook(f->db, wal_grew, f);
    f->wal_bytes = bytes_of(f->wal_path);
}

/* Runs one checkpoint. Readers and a full disk are not errors: they leave wal_bytes above 0. */
static int run_checkpoint(struct merger *f, int mode)
{
    int pages = 0, copied = 0;
    int result = sqlite3_wal_checkpoint_v2(f->db, "main", mode, &pages, &copied);
    f->waits_for_space = false;
    if (result == SQLITE_OK && pages == copied)
        f->wal_bytes = 0;
    if (result == SQLITE_OK || result == SQLITE_BUSY)
        return 0;
    int rc = merger_explain(f, schema_err(result), "checkpointing the state file");
    f->waits_for_space = f->is_full;
    return f->is_full ? 0 : rc;
}

int merger_empty_wal(struct merger *f)
{
    sqlite3_busy_timeout(f->db, MERGE_WAIT_READERS_MS);
    int rc = run_checkpoint(f, SQLITE_CHECKPOINT_TRUNCATE);
    sqlite3_busy_timeout(f->db, MERGE_BUSY_MS);
    return rc;
}

static bool is_blocked_by_reader(const struct merger *f)
{
    return f->wal_bytes > 0 && !f->waits_for_space;
}

void merger_piece_copied(void *ctx)
{
    struct merger *f = ctx;
    struct merge_progress *p = &f->progress;
    if (p->bytes_copied >= p->bytes_to_copy)
        return;
    p->bytes_copied += TRICKLE_BYTES;
    unsigned part = pacer_part(p->bytes_copied, p->bytes_to_copy);
    merger_pace(f, MERGE_ROWS_PART + part * (PACER_WHOLE - MERGE_ROWS_PART) / PACER_WHOLE);
}

static int run_paced_checkpoint(struct merger *f)
{
    f->progress.bytes_to_copy = f->wal_bytes;
    int rc = run_checkpoint(f, SQLITE_CHECKPOINT_PASSIVE);
    f->progress.bytes_to_copy = 0;
    return rc;
}

/* Waits a little for readers with an older view, such as the loop thread. A long WAL is truncated, because the next
 * startup would read all of it. */
static int checkpoint(struct merger *f)
{
    int rc = run_paced_checkpoint(f);
    for (int i = 0; rc == 0 && is_blocked_by_reader(f) && i < MERGE_COPY_TRIES; i++)
        if (worker_rest(f->worker, MERGE_COPY_REST_MS))
            rc = run_paced_checkpoint(f);
    if (rc != 0 || f->waits_for_space)
        return rc;
    bool is_long = f->wal_bytes == 0 ? bytes_of(f->wal_path) > MERGE_WAL_KEPT_BYTES
                                     : f->wal_bytes > MERGE_WAL_OVERGROWN * f->checkpoint_bytes;
    return is_long ? merger_empty_wal(f) : 0;
}

/* The runs are removed even if the disk is too full for the checkpoint: the WAL has their rows, and they free space. */
static void make_durable(struct merger *f, struct merge *m)
{
    m->rc = checkpoint(f);
    m->synced = m->rc == 0;
    if (m->synced)
        run_remove_before(f->dir, m->applied);
    worker_note_space(f->worker, f->waits_for_space);
}

/* ---- space ---- */

static int has_much_unused(struct merger *f, bool *ret)
{
    int64_t unused = 0, pages = 0;
    int rc = schema_number(f->db, "PRAGMA freelist_count", &unused);
    if (rc == 0 && unused >= MERGE_UNUSED_PAGES)
        rc = schema_number(f->db, "PRAGMA page_count", &pages);
    *ret = unused >= MERGE_UNUSED_PAGES && unused >= pages / 4;
    return rc == 0 ? 0 : merger_explain(f, rc, "counting the free pages of the state file");
}

/* *ret_blocked: a reader or a full disk prevents the next round. */
static int give_back_some(struct merger *f, bool *ret_blocked)
{
    int rc = schema_run(f->db, "PRAGMA incremental_vacuum(" MERGE_GIVE_BACK_PAGES ")");
    if (rc != 0) {
        bool is_busy = sqlite3_errcode(f->db) == SQLITE_BUSY;
        merger_explain(f, rc, "freeing pages of the state file");
        *ret_blocked = is_busy || f->is_full;
        return *ret_blocked ? 0 : rc;
    }
    rc = merger_empty_wal(f);
    *ret_blocked = f->wal_bytes > 0;
    return rc;
}

/* Returns the pages of deleted rows to the file system once they are a quarter of the file. On a full disk this lets
 * writes resume. It works incrementally, because the WAL needs space too. *ret_left: more remains to be freed. */
static int give_back(struct merger *f, bool *ret_left)
{
    bool blocked = false;
    int rc = has_much_unused(f, ret_left);
    for (int i = 0; rc == 0 && *ret_left && !blocked && i < MERGE_GIVE_BACK_ROUNDS; i++) {
        rc = give_back_some(f, &blocked);
        if (rc == 0 && !blocked)
            rc = has_much_unused(f, ret_left);
    }
    return rc;
}

/* ---- the end of a merge, and of all ---- */

void merger_finish(struct merger *f, struct merge *m)
{
    if (m->checkpoint || f->waits_for_space || f->wal_bytes >= f->checkpoint_bytes)
        make_durable(f, m);
    if (m->rc == 0)
        m->rc = give_back(f, &m->space_left);
    m->space_left = m->space_left || f->waits_for_space;
    m->file_bytes = bytes_of(f->path) + bytes_of(f->wal_path);
}

bool merger_is_settled(const struct merger *f)
{
    return f->wal_bytes == 0;
}

int merger_settle(struct merger *f, char error[SCHEMA_ERROR_BYTES])
{
    int rc = merger_empty_wal(f);
    if (rc != 0)
        memcpy(error, f->error, SCHEMA_ERROR_BYTES);
    return rc;
}
