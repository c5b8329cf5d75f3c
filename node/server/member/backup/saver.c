/* saver.c - a backup is a clean copy of the state with its time in it. When the last ones were made outlives a restart
 * as the times of two files. */
#include "node/server/member/backup/saver.h"
#include "node/server/logging/log.h"
#include "store/base/file.h"
#include "store/dump/clean_copy.h"
#include "store/dump/extract.h"
#include "store/files/copy.h"
#include "store/store.h"
#include <errno.h>
#include <fcntl.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define WORK_FILE "backup.new"
#define FETCHED_FILE "backed-up"
#define PATH_BYTES (4096 + 64)

static const char *path_of(const struct saver *s, const char *name, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%s", s->config->data_dir, name);
    return path;
}

static int64_t time_of(const struct saver *s, const char *name)
{
    char path[PATH_BYTES];
    struct stat st;
    if (stat(path_of(s, name, path), &st) == 0)
        return st.st_mtime;
    disk_report_eio("look up", path);
    return 0;
}

static void remove_work(const struct saver *s)
{
    static const char *const names[] = {WORK_FILE, WORK_FILE ".part", WORK_FILE "-wal", WORK_FILE "-shm",
                                        WORK_FILE "-journal"};
    char path[PATH_BYTES];
    for (size_t i = 0; i < countof(names); i++)
        unlink(path_of(s, names[i], path));
}

void saver_init(struct saver *s, const struct config *config, uint64_t start)
{
    s->config = config;
    s->id = start << 32;
    s->saved_s = time_of(s, SAVER_FILE);
    s->fetched_s = time_of(s, FETCHED_FILE);
    remove_work(s);
}

bool saver_begin(struct saver *s, enum saver_kind kind, uint64_t now_ms)
{
    if (s->state != SAVER_IDLE)
        return false;
    s->state = SAVER_ASKED;
    s->kind = kind;
    s->id++;
    s->began_ms = s->asked_ms = now_ms;
    s->began_s = time(NULL);
    s->error[0] = '\0';
    s->abort_reply = NULL;
    s->stop = s->done = false;
    return true;
}

/* ---- On the thread ---- */

/* A dump that the new one does not supersede may be the only backup of a lost cluster, so it gets another name. */
static bool set_aside_foreign_dump(const struct saver *s, const char *work)
{
    char path[PATH_BYTES], name[64], aside[PATH_BYTES], error[256];
    struct copy_info made;
    if (access(path_of(s, SAVER_FILE, path), F_OK) != 0)
        return errno == ENOENT;
    if (copy_look(work, false, error, &made) == 0 && copy_is_superseded(path, &made, error))
        return true;
    unsigned n = 0;
    do
        snprintf(name, sizeof name, SAVER_FILE ".kept-%u", ++n);
    while (access(path_of(s, name, aside), F_OK) == 0);
    if (rename(path, aside) != 0)
        return false;
    if (error[0] != '\0')
        log_warning("the file " SAVER_FILE " could not be compared with the new backup (%s), so it was renamed to %s",
                    error, name);
    else
        log_warning("the file " SAVER_FILE
                    " is not an earlier backup of this cluster at this feature level, so it was renamed to %s",
                    name);
    return true;
}

static bool keep(const struct saver *s, const char *work)
{
    char path[PATH_BYTES];
    return chmod(work, 0600) == 0 && set_aside_foreign_dump(s, work) && file_rename(work, path_of(s, SAVER_FILE, path));
}

static bool offer(struct saver *s, const char *work)
{
    struct stat st;
    if (stat(work, &st) != 0)
        return false;
    s->bytes = (uint64_t)st.st_size;
    s->fd = open(work, O_RDONLY | O_CLOEXEC);
    return s->fd >= 0;
}

/* The client gets only the extract, and never a descriptor of the copy. */
static bool offer_extract(struct saver *s, const char *work, const struct snapshot_pace *pace)
{
    char path[PATH_BYTES];
    s->fd = open(path_of(s, WORK_FILE ".part", path), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (s->fd < 0)
        return false;
    if (extract_write(work, &s->scope, pace, s->fd, s->error) == 0)
        s->bytes = (uint64_t)lseek(s->fd, 0, SEEK_END);
    else
        close(s->fd);
    return true;
}

static bool deliver(struct saver *s, const char *work, const struct snapshot_pace *pace)
{
    if (s->kind == SAVER_EXPORT)
        return offer_extract(s, work, pace);
    return s->kind == SAVER_KEPT ? keep(s, work) : offer(s, work);
}

static void *copy(void *ctx)
{
    struct saver *s = ctx;
    struct snapshot_pace pace = {s->config->snapshot_bytes_per_s, s->config->disk_reserve_bytes, &s->stop};
    char state[PATH_BYTES], work[PATH_BYTES];
    if (s->kind == SAVER_EXPORT)
        pace.reserve_bytes *= 2; /* A reader must not bring the node close to rejecting writes. */
    int rc = clean_copy_of_node(path_of(s, STORE_FILE, state), path_of(s, WORK_FILE, work), &pace, s->error);
    if (rc == 0)
        rc = copy_stamp(work, s->began_s, s->policy, s->highest_id, s->error);
    if (rc == 0 && !deliver(s, work, &pace))
        snprintf(s->error, sizeof s->error, "the file " WORK_FILE ": %s", strerror(errno));
    remove_work(s);
    s->done = true;
    return NULL;
}

/* Freeing a large file can take longer than an election timeout. */
static void *discard(void *ctx)
{
    struct saver *s = ctx;
    close(s->fd);
    s->fd = -1;
    s->done = true;
    return NULL;
}

/* ---- On the loop ---- */

static void finish(struct saver *s)
{
    bool failed = s->error[0] != '\0';
    s->state = failed || s->kind == SAVER_KEPT ? SAVER_IDLE : SAVER_READY;
    if (failed && s->kind != SAVER_EXPORT)
        log_warning("backup failed: %s", s->error);
    else if (failed && !s->stop)
        log_warning("export for the user %s failed: %s", s->user, s->error);
    if (s->kind != SAVER_KEPT)
        return;
    s->saves++;
    memcpy(s->save_error, s->error, sizeof s->save_error);
    s->saved_s = time_of(s, SAVER_FILE);
}

void saver_fail(struct saver *s, const char *why)
{
    snprintf(s->error, sizeof s->error, "%s", why);
    finish(s);
}

static bool start_thread(struct saver *s, void *(*run)(void *ctx))
{
    s->done = false;
    thread_init(&s->thread);
    bool has_started = thread_start(&s->thread, run, s);
    if (has_started)
        s->state = SAVER_COPYING;
    else
        thread_release(&s->thread);
    return has_started;
}

void saver_copy(struct saver *s, struct bytes policy, uint64_t highest_id)
{
    s->highest_id = highest_id;
    snprintf(s->policy, sizeof s->policy, "%.*s", (int)policy.len, policy.len > 0 ? (const char *)policy.base : "");
    if (!start_thread(s, copy))
        saver_fail(s, "cannot start a thread");
}

static void join(struct saver *s)
{
    thread_release(&s->thread);
    finish(s);
}

void saver_end(struct saver *s, bool waits)
{
    s->stop = true;
    if (s->state == SAVER_READY && s->kind == SAVER_EXPORT && s->fd >= 0)
        start_thread(s, discard);
    if (s->state == SAVER_COPYING && waits)
        join(s);
    if (s->state == SAVER_READY)
        disk_close(s->fd);
    if (s->state != SAVER_COPYING)
        s->state = SAVER_IDLE;
}

void saver_abort(struct saver *s, const char *reply)
{
    if (s->state != SAVER_IDLE && !s->stop) {
        s->abort_reply = reply;
        saver_end(s, false);
    }
}

void saver_tick(struct saver *s, uint64_t now_ms)
{
    if (s->state == SAVER_COPYING && s->done)
        join(s);
    if (s->kind != SAVER_KEPT && (s->stop || now_ms >= s->asked_ms + SAVER_PATIENCE_MS))
        saver_end(s, false);
}

static void record_fetched(struct saver *s, int64_t at_s)
{
    char path[PATH_BYTES];
    int fd = open(path_of(s, FETCHED_FILE, path), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0) {
        futimens(fd, (struct timespec[]){{.tv_sec = at_s}, {.tv_sec = at_s}});
        close(fd);
    }
    s->fetched_s = at_s;
}

void saver_note_fetched(struct saver *s)
{
    record_fetched(s, time(NULL));
}

void saver_learn(struct saver *s, int64_t at_s)
{
    if (at_s > saver_last_s(s) && at_s <= time(NULL))
        record_fetched(s, at_s);
}

bool saver_is_saving(const struct saver *s)
{
    return s->state != SAVER_IDLE && s->kind == SAVER_KEPT;
}

int64_t saver_last_s(const struct saver *s)
{
    return s->saved_s > s->fetched_s ? s->saved_s : s->fetched_s;
}
