/* kept_files.c - a file is lost if its path no longer leads to the inode of its descriptor. Before the node itself
 * removes or replaces a file, it releases that file.
 *
 * Runs and spare segments are not kept: the log has the changes of a run, and a spare has no data. Neither is the
 * file "disputed", which an operator may delete before a restart. */
#include "node/server/guards/kept_files.h"
#include "node/server/logging/log.h"
#include "node/server/guards/damage.h"
#include "node/server/guards/exit_now.h"
#include "node/server/guards/restore_files.h"
#include "node/settings/cluster/copy_file.h"
#include "node/settings/config.h"
#include "raft/log/meta.h"
#include "raft/log/watermark.h"
#include "raft/peer_dirs.h"
#include "store/base/disk.h"
#include "store/base/thread.h"
#include "store/store.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define CHECK_MS 100
#define SEGMENT_PREFIX "log-"

/* Besides the segments. */
static const char *const raft_files[] = {META_NAME, PEER_DIRS_NAME, IO_UV_LOCK_NAME, NULL};
/* Restored in this order, so that the state file never lacks its WAL. */
static const char *const state_files[] = {STORE_FILE "-wal", STORE_FILE "-shm", STORE_FILE, NULL};
/* The node creates and rewrites these without notice, but never deletes them. */
static const char *const rewritten_files[] = {JOIN_FILE, USERS_MARK_FILE, SETTINGS_COPY_FILE, DAMAGE_FILE, NULL};

struct kept_files {
    struct thread thread; /* Its lock guards `set`. */
    struct file_set set;
    void (*restart)(char *variable);
    _Atomic bool has_truncated_log;
};

static bool is_segment(const char *name)
{
    size_t len = strlen(SEGMENT_PREFIX);
    return strncmp(name, SEGMENT_PREFIX, len) == 0 && strlen(name) == len + 16 &&
           strspn(name + len, "0123456789abcdef") == 16;
}

static bool is_raft_file(const char *name)
{
    return is_segment(name) || text_is_one_of(name, raft_files);
}

/* ---- The set; these functions need the lock ---- */

static struct held_file *find(struct kept_files *k, const char *name)
{
    for (struct held_file *f = k->set.files; f < k->set.files + k->set.n; f++)
        if (strcmp(f->name, name) == 0)
            return f;
    return NULL;
}

static void drop(struct kept_files *k, struct held_file *f)
{
    disk_close(f->fd);
    k->set.n--;
    memmove(f, f + 1, (size_t)(k->set.files + k->set.n - f) * sizeof *f);
}

/* The oldest segments matter least, because the state file has their entries. */
static struct held_file *oldest_segment(struct kept_files *k)
{
    struct held_file *oldest = NULL;
    for (struct held_file *f = k->set.files; f < k->set.files + k->set.n; f++)
        if (is_segment(f->name) && (oldest == NULL || strcmp(f->name, oldest->name) < 0))
            oldest = f;
    return oldest;
}

/* Takes ownership of fd. */
static void add(struct kept_files *k, const char *name, int fd)
{
    struct held_file *f = &k->set.files[k->set.n];
    if (!held_file_init(f, name, fd))
        disk_close(fd);
    else if (++k->set.n == HELD_FILES_MAX)
        drop(k, oldest_segment(k));
}

/* Opens the file for writing, because overlayfs would otherwise give the descriptor of a copy that never changes. */
static void hold(struct kept_files *k, const char *name)
{
    char path[FILE_SET_PATH_BYTES];
    int fd = find(k, name) == NULL ? disk_open(file_set_path(&k->set, "", name, path), O_RDWR, 0) : -1;
    if (fd >= 0)
        add(k, name, fd);
}

/* The restart ends all threads at once. The files are then in the same state as after a crash. */
[[noreturn]] static void restart_for(struct kept_files *k, const struct held_file *f)
{
    log_error("the file %s in %s was deleted, renamed or replaced; restarting to restore it from its open descriptor; "
              "see " RESTORE_FILES_RUNBOOK,
              f->name, k->set.dir);
    k->restart(file_set_bequeath(&k->set));
    disk_sync_bans = io_sync_bans = 0; /* The node exits. */
    restore_files_now(&k->set);
    exit_now(NODE_EXIT_DATA_DIR, "cannot restart after restoring files; start the node again");
}

static void check(struct kept_files *k, const struct held_file *f)
{
    enum held_file_fate fate = held_file_fate(&k->set, f);
    if (fate == HELD_FILE_MISSING || (fate == HELD_FILE_REPLACED && !text_is_one_of(f->name, rewritten_files)))
        restart_for(k, f);
}

/* The node never shortens a segment. */
static void check_size(struct kept_files *k, struct held_file *f)
{
    struct held_file now;
    if (!is_segment(f->name) || !held_file_init(&now, f->name, f->fd))
        return;
    if (now.size < f->size && !atomic_exchange(&k->has_truncated_log, true))
        log_error("the file %s in %s was truncated; restarting to save its entries in the state file; "
                  "see " RESTORE_FILES_RUNBOOK,
                  f->name, k->set.dir);
    f->size = now.size > f->size ? now.size : f->size;
}

static void release(struct kept_files *k, const char *name)
{
    struct held_file *f = find(k, name);
    if (f == NULL)
        return;
    check(k, f);
    drop(k, f);
}

static void hold_new_files(struct kept_files *k)
{
    for (const char *const *name = rewritten_files; *name != NULL; name++) {
        struct held_file *f = find(k, *name);
        if (f != NULL && held_file_fate(&k->set, f) == HELD_FILE_REPLACED)
            drop(k, f);
        hold(k, *name);
    }
    hold(k, WATERMARK_NAME);
}

/* ---- Checks and changes ---- */

void kept_files_check(struct kept_files *k)
{
    thread_lock(&k->thread);
    for (size_t i = 0; i < k->set.n; i++) {
        check(k, &k->set.files[i]);
        check_size(k, &k->set.files[i]);
    }
    hold_new_files(k);
    thread_unlock(&k->thread);
}

static void on_synced(void *ctx, int fd, uint64_t *inode)
{
    struct kept_files *k = ctx;
    struct held_file synced;
    if (*inode == 0 && held_file_init(&synced, "a synced file", fd))
        *inode = synced.inode;
    thread_lock(&k->thread);
    for (size_t i = 0; i < k->set.n; i++)
        if (k->set.files[i].inode == *inode)
            check(k, &k->set.files[i]);
    thread_unlock(&k->thread);
}

static void on_removing(void *ctx, const char *name)
{
    struct kept_files *k = ctx;
    thread_lock(&k->thread);
    release(k, name);
    thread_unlock(&k->thread);
}

static void on_renamed(void *ctx, const char *name, int fd)
{
    struct kept_files *k = ctx;
    thread_lock(&k->thread);
    add(k, name, fd);
    thread_unlock(&k->thread);
}

struct io_uv_watcher kept_files_watcher(struct kept_files *k)
{
    return (struct io_uv_watcher){k, is_raft_file, on_removing, on_renamed, on_synced};
}

/* Closing any descriptor of a file drops SQLite's locks on it, so these files are released only together with SQLite. */
void kept_files_on_state(void *ctx, bool is_open)
{
    struct kept_files *k = ctx;
    if (!is_open)
        kept_files_check(k); /* All are still held if one is lost. */
    thread_lock(&k->thread);
    for (const char *const *name = state_files; *name != NULL; name++) {
        if (is_open)
            hold(k, *name);
        else if (find(k, *name) != NULL)
            drop(k, find(k, *name));
    }
    thread_unlock(&k->thread);
}

bool kept_files_has_truncated_log(const struct kept_files *k)
{
    return k->has_truncated_log;
}

void kept_files_note_shutdown(struct kept_files *k)
{
    k->set.exits = true;
}

/* ---- Opening and closing ---- */

static void *watch(void *ctx)
{
    struct kept_files *k = ctx;
    while (thread_sleep_ms(&k->thread, CHECK_MS))
        kept_files_check(k);
    return NULL;
}

static void hold_raft_files(struct kept_files *k)
{
    DIR *dir = opendir(k->set.dir);
    for (const struct dirent *e; dir != NULL && (errno = 0, e = readdir(dir)) != NULL;)
        if (is_raft_file(e->d_name))
            hold(k, e->d_name);
    disk_report_eio("list", k->set.dir);
    if (dir != NULL)
        closedir(dir);
}

struct kept_files *kept_files_open(const char *dir, void (*restart)(char *variable))
{
    struct kept_files *k = calloc(1, sizeof *k);
    struct stat st;
    if (k == NULL)
        return NULL;
    k->restart = restart;
    k->set.dir = dir;
    if (stat(dir, &st) == 0)
        k->set.device = st.st_dev;
    else
        disk_report_eio("look up", dir);
    thread_init(&k->thread);
    hold_raft_files(k);
    hold_new_files(k);
    if (thread_start(&k->thread, watch, k))
        return k;
    kept_files_close(k);
    return NULL;
}

void kept_files_close(struct kept_files *k)
{
    if (k == NULL)
        return;
    thread_stop(&k->thread);
    kept_files_check(k);
    file_set_close(&k->set);
    thread_release(&k->thread);
    free(k);
}
