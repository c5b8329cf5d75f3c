/* merge_checkpoint.c - how what a merge committed becomes durable.
 *
 * In SQLite's WAL it survives the end of the process, but only a synced WAL survives a power loss. So when the WAL has
 * grown enough, or when told, a checkpoint follows, which syncs the WAL, copies its pages into the file and syncs that.
 * The syncs are ours, not SQLite's: they go piece by piece, as the log waits for the same disk. A reader with an old view
 * (a snapshot being made) can keep a checkpoint from finishing; then the WAL alone is synced, which is as good, and
 * grows for a while. A start need not read a long one that is synced (wal_index.h). */
#include "store/files/merge_internal.h"
#include "store/files/trickle.h"
#include "store/files/wal_index.h"
#include "store/rows/writeout.h"
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MERGE_WAL_OVERGROWN 4             /* Times checkpoint_bytes at which readers are waited for. */
#define MERGE_SYNC_BYTES ((off_t)1 << 20) /* Of a file, handed to the disk at a time. */
#define MERGE_WAL_KEPT_BYTES ((uint64_t)16 << 20)
#define MERGE_COPY_TRIES 10
#define MERGE_COPY_REST_MS 20
#define MERGE_WAIT_READERS_MS 200
#define MERGE_BUSY_MS 10000
#define MERGE_SYNCING "syncing the state file"
#define MERGE_UNUSED_PAGES 256
#define MERGE_GIVE_BACK_PAGES "1024"
#define MERGE_GIVE_BACK_ROUNDS 256

static int explain_errno(struct merger *f, const char *what)
{
    f->is_full = is_no_space(errno);
    snprintf(f->error, SCHEMA_ERROR_BYTES, "%s: %s", what, strerror(errno));
    return STORE_EIO;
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

void merger_watch_wal(struct merger *f)
{
    sqlite3_wal_hook(f->db, wal_grew, f);
    f->wal_frames = bytes_of(f->wal_path) / WAL_FRAME_BYTES;
}

void merger_doubt_wal(struct merger *f, uint32_t frames)
{
    f->unread_frames = frames;
}

int merger_check_wal(struct merger *f)
{
    if (f->unread_frames == 0)
        return 0;
    int fd = open(f->wal_path, O_RDONLY | O_CLOEXEC);
    int rc = fd == -1 ? STORE_EIO : wal_check(fd, f->unread_frames);
    if (rc != 0)
        snprintf(f->error, SCHEMA_ERROR_BYTES, "reading the state file's journal: %s",
                 rc == STORE_ECORRUPT ? "a frame of it is damaged" : strerror(errno));
    if (fd != -1)
        close(fd);
    if (rc != 0)
        return rc;
    f->unread_frames = 0;
    wal_index_save(f->dir, f->db);
    return 0;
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

bool merger_empty_wal(struct merger *f)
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
        return merger_explain(f, rc, MERGE_SYNCING);
    struct trickle trickle;
    trickle_begin(&trickle, f->db, SQLITE_FCNTL_FILE_POINTER, f->file);
    int copy = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_PASSIVE, &frames, &copied);
    trickle_end(&trickle);
    *ret_all = copy == SQLITE_OK && frames == copied && frames >= 0;
    if (copy != SQLITE_OK && copy != SQLITE_BUSY)
        rc = merger_explain(f, schema_err(copy), MERGE_SYNCING);
    int back = schema_run(f->db, "PRAGMA synchronous = NORMAL");
    return rc == 0 && back != 0 ? merger_explain(f, back, MERGE_SYNCING) : rc;
}

/* Readers that look at an older view, as the loop thread does for a moment, are waited for. */
static int copy_whole_wal(struct merger *f, bool *ret_all)
{
    int rc = copy_wal(f, ret_all);
    for (int i = 0; rc == 0 && !*ret_all && i < MERGE_COPY_TRIES && worker_rest(f->worker, MERGE_COPY_REST_MS); i++)
        rc = copy_wal(f, ret_all);
    return rc;
}

/* Would a start take long to read it? */
static bool wal_is_long(const struct merger *f)
{
    return wal_bytes(f) > MERGE_WAL_KEPT_BYTES || wal_bytes(f) >= f->checkpoint_bytes;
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
    if (wal_is_long(f))
        wal_index_save(f->dir, f->db);
    rc = copy_whole_wal(f, &all);
    f->waits_for_space = rc != 0 && f->is_full;
    if (f->waits_for_space)
        return 0;
    if (rc == 0 && all)
        rc = sync_in_pieces(f, f->file, f->path);
    if (rc == 0 &&
        (all ? bytes_of(f->wal_path) > MERGE_WAL_KEPT_BYTES : wal_bytes(f) > MERGE_WAL_OVERGROWN * f->checkpoint_bytes))
        merger_empty_wal(f);
    if (rc == 0 && all)
        f->wal_frames = 0;
    return rc;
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

/* ---- space ---- */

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
            schema_run(f->db, "PRAGMA incremental_vacuum(" MERGE_GIVE_BACK_PAGES ")") != 0 || !merger_empty_wal(f))
            return false;
    return true;
}

/* ---- the end of a merge, and of all ---- */

/* Space goes back last: its transactions would outdate the WAL's saved index for the time of the copy. */
void merger_finish(struct merger *f, struct merge *m)
{
    if (m->checkpoint || f->waits_for_space || wal_bytes(f) >= f->checkpoint_bytes)
        make_durable(f, m);
    m->space_left = m->rc == 0 && (!give_back(f) || f->waits_for_space);
    m->file_bytes = bytes_of(f->path) + bytes_of(f->wal_path);
}

bool merger_is_settled(const struct merger *f)
{
    return f->wal_frames == 0;
}

/* A reader that does not go away (a snapshot being made) leaves a WAL behind, synced. */
int merger_settle(struct merger *f, char error[SCHEMA_ERROR_BYTES])
{
    int frames = 0, rc = merger_check_wal(f);
    if (rc != 0) {
        memcpy(error, f->error, SCHEMA_ERROR_BYTES);
        return rc;
    }
    sqlite3_busy_timeout(f->db, MERGE_WAIT_READERS_MS);
    rc = sqlite3_wal_checkpoint_v2(f->db, "main", SQLITE_CHECKPOINT_TRUNCATE, &frames, NULL);
    sqlite3_busy_timeout(f->db, MERGE_BUSY_MS);
    if (rc != SQLITE_OK || frames < 0) /* Below 0: the file is not in WAL mode. */
        merger_explain(f, schema_err(rc), MERGE_SYNCING);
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
