/* snapshot.c - the whole state as one file: made beside a running store, and judged before it is believed.
 * Making reads one view of the file on a connection of its own, so flushes go on meanwhile. The copy is page by page,
 * written under another name, synced, judged and renamed, so that what is called dest is whole. What was copied is sent
 * to the disk at once, piece by piece: gigabytes left to one sync at the end would hold up that of the log, and every
 * write with it. Judging is check.c's. */
#include "store/files/snapshot_internal.h"
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include "store/files/check.h"
#include "store/rows/schema.h"
#include "store/rows/vfs.h"
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define COPY_NAP_NS 20000000L /* Between two looks at whether to stop. */

static int explain_errno(const char *what, const char *path, char error[SCHEMA_ERROR_BYTES])
{
    disk_report_eio("access", path);
    int rc = errno == ENOENT ? STORE_EMISSING : STORE_EIO;
    snprintf(error, SCHEMA_ERROR_BYTES, "%s %s: %s", what, path, strerror(errno));
    return rc;
}

static int sync_path(const char *path, char error[SCHEMA_ERROR_BYTES])
{
    return disk_sync_path(path) ? 0 : explain_errno("cannot fsync", path, error);
}

/* ---- checking ---- */

static int fill_info(sqlite3 *db, const char *path, char error[SCHEMA_ERROR_BYTES], struct meta *ret_meta,
                     struct snapshot_info *ret)
{
    struct stat st;
    int rc = schema_meta_load(db, ret_meta);
    if (rc != 0)
        return schema_explain(db, rc, "reading the meta table of the snapshot", error);
    size_t conf_len = ret_meta->conf_len;
    bool fits = conf_len <= sizeof ret->conf;
    if (fits && conf_len > 0)
        memcpy(ret->conf, ret_meta->conf, conf_len);
    free(ret_meta->conf);
    ret_meta->conf = NULL;
    if (!fits) {
        snprintf(error, SCHEMA_ERROR_BYTES, "the snapshot is corrupt: its member list has an invalid size (%zu bytes)",
                 conf_len);
        return STORE_ECORRUPT;
    }
    if (stat(path, &st) == -1)
        return explain_errno("cannot read", path, error);
    ret->applied = ret_meta->applied;
    ret->applied_term = ret_meta->applied_term;
    ret->conf_index = ret_meta->conf_index;
    ret->conf_len = conf_len;
    ret->bytes = (uint64_t)st.st_size;
    ret->revision = ret_meta->revision;
    ret->hash = ret_meta->hash;
    return 0;
}

/* SQLite reads what is missing at the end of a file as zeros. */
static int check_length(sqlite3 *db, uint64_t bytes, char error[SCHEMA_ERROR_BYTES])
{
    int64_t pages = 0, page_bytes = 0;
    int rc = schema_number(db, "PRAGMA page_count", &pages);
    if (rc == 0)
        rc = schema_number(db, "PRAGMA page_size", &page_bytes);
    if (rc != 0)
        return schema_explain(db, rc, "verifying a snapshot", error);
    if ((uint64_t)pages * (uint64_t)page_bytes == bytes)
        return 0;
    snprintf(error, SCHEMA_ERROR_BYTES,
             "the snapshot is corrupt: the file has %" PRIu64 " bytes, but its header declares %" PRId64
             " pages of %" PRId64,
             bytes, pages, page_bytes);
    return STORE_ECORRUPT;
}

static int check(sqlite3 *db, const char *path, bool has_journal, char error[SCHEMA_ERROR_BYTES],
                 struct snapshot_info *ret)
{
    struct snapshot_info info = {0};
    struct meta m = {0};
    int rc = check_pages(db, "the snapshot", error);
    if (rc == 0)
        rc = fill_info(db, path, error, &m, &info);
    if (rc == 0 && !has_journal)
        rc = check_length(db, info.bytes, error);
    if (rc == 0)
        rc = check_rows(db, &m, "the snapshot", NULL, error);
    if (rc == 0)
        rc = check_origins(db, "the snapshot", error);
    if (rc == 0)
        *ret = info;
    return rc;
}

int snapshot_check_open(sqlite3 *db, bool has_journal, char error[256], struct snapshot_info *ret)
{
    return check(db, sqlite3_db_filename(db, "main"), has_journal, error, ret);
}

#define CHECK_STOP_STEPS 10000 /* Of SQLite's machine, between two looks at whether to stop. */

static int stop_wanted(void *ctx)
{
    const atomic_bool *stop = ctx;
    return atomic_load(stop);
}

static void heed_stop(sqlite3 *db, const atomic_bool *stop)
{
    sqlite3_progress_handler(db, CHECK_STOP_STEPS, stop_wanted, (void *)(uintptr_t)stop);
}

int snapshot_check(const char *path, const uint8_t *cluster_id, const struct snapshot_pace *pace, char error[256],
                   struct snapshot_info *ret)
{
    sqlite3 *db;
    if (access(path, R_OK) == -1)
        return explain_errno("cannot open", path, error);
    int rc = schema_open(path, SCHEMA_SNAPSHOT, cluster_id, error, &db);
    if (rc != 0)
        return rc;
    if (pace != NULL)
        heed_stop(db, pace->stop);
    rc = check(db, path, false, error, ret);
    sqlite3_close(db);
    return rc;
}

/* ---- making ---- */

static bool is_stopped(const struct snapshot_pace *pace)
{
    return pace != NULL && atomic_load(pace->stop);
}

/* Ahead of its time: wait. A slow pace makes that long, and who is told to stop is waited for. */
static void keep_pace(const struct snapshot_pace *pace, uint64_t bytes, uint64_t began_us)
{
    if (pace == NULL || pace->bytes_per_s == 0)
        return;
    double due_s = (double)bytes / (double)pace->bytes_per_s, left_s;
    while (!is_stopped(pace) && (left_s = due_s - (double)(clock_monotonic_us() - began_us) / 1e6) > 0) {
        double ns = left_s * 1e9;
        const struct timespec nap = {.tv_nsec = ns < COPY_NAP_NS ? (long)ns : COPY_NAP_NS};
        clock_nanosleep(CLOCK_MONOTONIC, 0, &nap, NULL);
    }
}

/* Hand a piece to the disk, and the one before it again: SQLite still had its last pages then. Left alone they add up
 * to a quarter of the copy, and the sync at the end holds up that of the log for as long as they take. */
static bool write_out_copied(int fd, uint64_t at)
{
    uint64_t from = at < COPY_BYTES ? 0 : at - COPY_BYTES;
    return disk_write_out(fd, (off_t)from, 2 * COPY_BYTES, "a copy of the state file");
}

int snapshot_end_piece(struct snapshot_copy *c)
{
    if (!write_out_copied(c->fd, c->bytes))
        return SQLITE_IOERR_WRITE;
    c->bytes += COPY_BYTES;
    keep_pace(c->pace, c->bytes, c->began_us);
    return is_stopped(c->pace) ? SQLITE_INTERRUPT : SQLITE_OK;
}

static int copy_pages(struct snapshot_copy *c)
{
    sqlite3_backup *b = sqlite3_backup_init(c->to, "main", c->from, "main");
    if (b == NULL)
        return schema_explain(c->to, schema_err(sqlite3_errcode(c->to)), "creating a snapshot", c->error);
    int rc = SQLITE_OK;
    while (rc == SQLITE_OK && (rc = sqlite3_backup_step(b, COPY_PAGES)) == SQLITE_OK)
        rc = snapshot_end_piece(c);
    int end = sqlite3_backup_finish(b);
    if (rc == SQLITE_DONE)
        rc = end;
    return rc == SQLITE_OK ? 0 : schema_explain(c->to, schema_err(rc), "creating a snapshot", c->error);
}

/* What becomes of a copy when its writer crashes is nobody's concern: no journal, no syncs but our own. */
static int open_copy(const char *dest, char error[SCHEMA_ERROR_BYTES], sqlite3 **ret)
{
    int flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX;
    int rc = schema_err(sqlite3_open_v2(dest, ret, flags, vfs_name()));
    if (rc == 0)
        rc = schema_run(*ret, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = 64;");
    return rc == 0 ? 0 : schema_explain(*ret, rc, "creating a snapshot", error);
}

static int copy_to(struct snapshot_copy *c, const char *dest)
{
    c->fd = -1;
    c->began_us = clock_monotonic_us();
    int rc = open_copy(dest, c->error, &c->to);
    if (rc == 0 && (c->fd = open(dest, O_RDWR | O_CLOEXEC)) == -1) {
        explain_errno("cannot open", dest, c->error);
        rc = STORE_EIO;
    }
    if (rc == 0 && c->pace != NULL)
        heed_stop(c->to, c->pace->stop);
    if (rc == 0)
        rc = c->fill(c);
    sqlite3_close(c->to);
    if (c->fd != -1)
        close(c->fd); /* Not before: it would take SQLite's locks with it. */
    return rc;
}

/* A copy must not take the space that the log lives on. */
static int check_space_for_copy(sqlite3 *db, const char *dest, const struct snapshot_pace *pace,
                                char error[SCHEMA_ERROR_BYTES])
{
    struct statvfs fs;
    int64_t pages = 0;
    int rc = schema_number(db, "PRAGMA page_count", &pages);
    if (rc != 0)
        return schema_explain(db, rc, "creating a snapshot", error);
    char *copy = strdup(dest); /* dirname() may write into it. */
    if (copy == NULL)
        return schema_explain(NULL, STORE_ENOMEM, "creating a snapshot", error);
    bool known = statvfs(dirname(copy), &fs) == 0;
    free(copy);
    uint64_t bytes = (uint64_t)pages * 4096, space = known ? (uint64_t)fs.f_bavail * fs.f_frsize : UINT64_MAX;
    uint64_t reserve = pace == NULL ? 0 : pace->reserve_bytes;
    if (space >= reserve && space - reserve >= bytes)
        return 0;
    snprintf(error, SCHEMA_ERROR_BYTES,
             "not enough disk space: a snapshot needs %" PRIu64 " bytes; the disk has %" PRIu64
             " bytes free, and disk_reserve_bytes is %" PRIu64,
             bytes, space, reserve);
    return STORE_EIO;
}

/* A statement that has not ended keeps one view from the first page to the last, whatever transactions the copy begins. */
static int copy_view(struct snapshot_copy *c, const char *dest)
{
    sqlite3_stmt *view = nullptr;
    int rc = schema_prepare(c->from, "SELECT 1 FROM sqlite_master", &view);
    int step = rc == 0 ? sqlite3_step(view) : SQLITE_ROW;
    if (step != SQLITE_ROW)
        rc = schema_err(step);
    if (rc != 0)
        schema_explain(c->from, rc, "creating a snapshot", c->error);
    if (rc == 0)
        rc = check_space_for_copy(c->from, dest, c->pace, c->error);
    if (rc == 0)
        rc = copy_to(c, dest);
    sqlite3_finalize(view);
    return rc;
}

int snapshot_write(struct snapshot_copy *c, const char *dest, struct snapshot_info *ret)
{
    int rc = copy_view(c, dest);
    if (rc == 0)
        rc = sync_path(dest, c->error);
    return rc != 0 ? rc : snapshot_check(dest, NULL, c->pace, c->error, ret);
}

static int copy_state(const char *state, const char *dest, const struct snapshot_pace *pace,
                      char error[SCHEMA_ERROR_BYTES], struct snapshot_info *ret)
{
    struct snapshot_copy c = {.pace = pace, .error = error, .fill = copy_pages};
    int rc = schema_open(state, SCHEMA_READ, NULL, error, &c.from);
    if (rc == 0)
        rc = snapshot_write(&c, dest, ret);
    sqlite3_close(c.from);
    return rc;
}

/* Make the copy under the name `part`, then give it its own. A page of the state that is damaged, or was read short and
 * so as zeros, is copied as it is: nobody would get a whole state from this node, and here is where that shows. */
static int make(const char *state, const char *part, const char *dest, const struct snapshot_pace *pace,
                char error[SCHEMA_ERROR_BYTES], struct snapshot_info *ret)
{
    struct snapshot_info info;
    if (unlink(part) == -1 && errno != ENOENT)
        return explain_errno("cannot remove", part, error);
    int rc = copy_state(state, part, pace, error, &info);
    if (rc == 0 && !file_rename(part, dest))
        rc = explain_errno("cannot rename", part, error);
    if (rc != 0) {
        unlink(part);
        return rc;
    }
    *ret = info;
    return 0;
}

int snapshot_make(const char *db_dir, const char *dest, const struct snapshot_pace *pace, char error[256],
                  struct snapshot_info *ret)
{
    char *state = NULL, *part = NULL;
    int rc = STORE_ENOMEM;
    if (asprintf(&state, "%s/%s", db_dir, STORE_FILE) == -1)
        state = NULL;
    if (asprintf(&part, "%s.part", dest) == -1)
        part = NULL;
    if (state == NULL || part == NULL)
        schema_explain(NULL, rc, "creating a snapshot", error);
    else if (access(state, F_OK) == -1)
        rc = explain_errno("cannot open", state, error);
    else
        rc = make(state, part, dest, pace, error, ret);
    free(state);
    free(part);
    return rc;
}
