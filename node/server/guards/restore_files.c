/* restore_files.c - files are restored one at a time. Closing a deleted file frees its space, so a full disk needs space
 * for only one copy. The variable's value is "EXITS DEVICE FD:NAME FD:NAME ... /DIRECTORY". */
#include "node/server/guards/restore_files.h"
#include "node/server/logging/exit.h"
#include "node/server/logging/log.h"
#include "raft/io/directory.h"
#include "store/base/clock.h"
#include "store/base/disk.h"
#include "store/base/file.h"
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#define NOTE_FILE "restored"
#define RECENT_MS (24 * 3600 * 1000)
#define CHUNK_BYTES (256u << 10)
#define SETTLE_MS 250 /* The program that deleted the files may delete their copies too. */
#define LOG_EVERY_TRIES 40

/* ---- Held files ---- */

/* Unlike stat(), this does not ask for the file's times. Once they have been read, Linux 6.13 and later update them with
 * the very next write, which can add a disk write to each fsync of the log. */
static bool look_up(int dir, const char *path, int flags, struct held_file *ret)
{
    struct statx st;
    if (statx(dir, path, flags, STATX_INO | STATX_SIZE, &st) != 0)
        return false;
    ret->device = makedev(st.stx_dev_major, st.stx_dev_minor);
    ret->inode = st.stx_ino;
    ret->size = (off_t)st.stx_size;
    return true;
}

bool held_file_init(struct held_file *f, const char *name, int fd)
{
    if (!look_up(fd, "", AT_EMPTY_PATH, f)) {
        disk_report_eio("look up", name);
        return false;
    }
    f->fd = fd;
    snprintf(f->name, sizeof f->name, "%s", name);
    return true;
}

const char *file_set_path(const struct file_set *s, const char *prefix, const char *name, char ret[FILE_SET_PATH_BYTES])
{
    snprintf(ret, FILE_SET_PATH_BYTES, "%s/%s%.40s", s->dir, prefix, name);
    return ret;
}

enum held_file_fate held_file_fate(const struct file_set *s, const struct held_file *f)
{
    char path[FILE_SET_PATH_BYTES];
    struct held_file found;
    if (!look_up(AT_FDCWD, file_set_path(s, "", f->name, path), 0, &found)) {
        disk_report_eio("look up", path);
        return errno == ENOENT || errno == ENOTDIR ? HELD_FILE_MISSING : HELD_FILE_IN_PLACE;
    }
    return found.device == f->device && found.inode == f->inode ? HELD_FILE_IN_PLACE : HELD_FILE_REPLACED;
}

void file_set_close(struct file_set *s)
{
    while (s->n > 0)
        disk_close(s->files[--s->n].fd);
}

/* ---- From one program to the next ---- */

char *file_set_bequeath(const struct file_set *s)
{
    static char text[HELD_FILES_MAX * (HELD_FILE_NAME_BYTES + 16) + FILE_SET_PATH_BYTES];
    size_t len = (size_t)snprintf(text, sizeof text, RESTORE_FILES_VARIABLE "=%d %ju ", s->exits, (uintmax_t)s->device);
    for (const struct held_file *f = s->files; f < s->files + s->n; f++) {
        fcntl(f->fd, F_SETFD, 0);
        len += (size_t)snprintf(text + len, sizeof text - len, "%d:%s ", f->fd, f->name);
    }
    snprintf(text + len, sizeof text - len, "/%s", s->dir);
    return text;
}

static bool parse(const char *text, struct file_set *ret)
{
    char name[HELD_FILE_NAME_BYTES], *end;
    int len = 0;
    ret->exits = strtol(text, &end, 10) != 0;
    ret->device = strtoull(end, &end, 10);
    for (text = end; ret->n < HELD_FILES_MAX; text = end + len) {
        int fd = (int)strtol(text, &end, 10);
        if (sscanf(end, ":%31[^ /]%n", name, &len) != 1)
            break;
        ret->n += held_file_init(&ret->files[ret->n], name, fd);
    }
    ret->dir = strncmp(text, " /", 2) == 0 ? text + 2 : NULL;
    return ret->dir != NULL;
}

/* ---- Restoring; after a failure, errno has the cause ---- */

static bool copy(const struct held_file *from, int to)
{
    uint8_t *chunk = malloc(CHUNK_BYTES);
    ssize_t n = -1;
    for (off_t at = 0; chunk != NULL; at += n)
        if ((n = disk_read(from->fd, chunk, CHUNK_BYTES, at, from->name)) <= 0 || !disk_write(to, chunk, (size_t)n, at))
            break;
    free(chunk);
    return n == 0;
}

/* A file that has taken the name may be somebody's only backup. */
static bool set_aside(const struct file_set *s, const char *name)
{
    char path[FILE_SET_PATH_BYTES], aside[FILE_SET_PATH_BYTES];
    return rename(file_set_path(s, "", name, path), file_set_path(s, "replaced-", name, aside)) == 0 || errno == ENOENT;
}

static bool restore_file(const struct file_set *s, struct held_file *f)
{
    char path[FILE_SET_PATH_BYTES], draft[FILE_SET_PATH_BYTES];
    struct held_file restored;
    int fd = disk_open(file_set_path(s, "restoring-", f->name, draft), O_RDWR | O_CREAT | O_TRUNC, 0600);
    bool ok = fd >= 0 && copy(f, fd) && held_file_init(&restored, f->name, fd) && set_aside(s, f->name) &&
              file_publish(fd, draft, file_set_path(s, "", f->name, path));
    int error = errno;
    disk_close(ok ? f->fd : fd);
    if (ok)
        *f = restored;
    else
        unlink(draft);
    errno = error;
    return ok;
}

/* The node makes new spare segments when it has the space. */
static bool remove_spare(const struct file_set *s)
{
    char path[FILE_SET_PATH_BYTES];
    int error = errno;
    DIR *dir = opendir(s->dir);
    bool is_removed = false;
    for (const struct dirent *e; dir != NULL && !is_removed && (e = readdir(dir)) != NULL;)
        is_removed = strncmp(e->d_name, "spare-", 6) == 0 && unlink(file_set_path(s, "", e->d_name, path)) == 0;
    if (dir != NULL)
        closedir(dir);
    errno = error;
    return is_removed;
}

/* A copy beneath the mount point would be hidden, and newer than the volume, once the volume is back. */
static bool is_unmounted(const struct file_set *s, const struct held_file *f)
{
    struct stat dir, file;
    return stat(s->dir, &dir) == 0 && dir.st_dev != s->device && fstat(f->fd, &file) == 0 && file.st_nlink > 0;
}

static void write_note(const struct file_set *s, const char *first, size_t n)
{
    char path[FILE_SET_PATH_BYTES], text[128];
    int len = snprintf(text, sizeof text, "%" PRId64 " %s", (int64_t)clock_wall_ms(), first);
    snprintf(text + len, sizeof text - (size_t)len, n > 1 ? " and %zu more\n" : "\n", n - 1);
    /* The note is only a report. The files are restored with or without it. */
    (void)file_replace(file_set_path(s, "", NOTE_FILE, path), bytes_of_text(text), 0666);
}

static struct held_file *first_lost(struct file_set *s)
{
    for (struct held_file *f = s->files; f < s->files + s->n; f++)
        if (held_file_fate(s, f) != HELD_FILE_IN_PLACE)
            return f;
    return NULL;
}

static void pause_briefly(void)
{
    nanosleep(&(struct timespec){.tv_nsec = SETTLE_MS * 1000000L}, NULL);
}

bool restore_files_now(struct file_set *s)
{
    const struct held_file *first = first_lost(s);
    size_t n_restored = 0, n_failures = 0;
    for (struct held_file *f; (f = first_lost(s)) != NULL;) {
        bool has_directory = directory_create(s->dir, 0700);
        if (has_directory && is_unmounted(s, f))
            return false;
        if (has_directory && restore_file(s, f)) {
            n_restored++;
            if (first_lost(s) != NULL)
                continue;
            write_note(s, first->name, n_restored);
        } else if (is_no_space(errno) && remove_spare(s)) {
            continue;
        } else if (n_failures++ % LOG_EVERY_TRIES == 0) {
            log_error("cannot restore the file %s in %s: %s; retrying. Do not kill this process, which holds the last "
                      "copy; see " RESTORE_FILES_RUNBOOK,
                      f->name, s->dir, strerror(errno));
        }
        pause_briefly();
    }
    return true;
}

int restore_files_inherited(void)
{
    const char *text = getenv(RESTORE_FILES_VARIABLE);
    struct file_set s = {0};
    if (text == NULL || !parse(text, &s))
        return RESTORE_FILES_CONTINUE;
    bool is_restored = restore_files_now(&s);
    if (!is_restored)
        log_error("the volume of %s is no longer mounted there; mount it, and start the node again", s.dir);
    file_set_close(&s);
    unsetenv(RESTORE_FILES_VARIABLE);
    return !is_restored ? NODE_EXIT_DATA_DIR : s.exits ? NODE_EXIT_DRAINED : RESTORE_FILES_CONTINUE;
}

/* ---- The note ---- */

void restored_files_load(const char *dir, struct restored_files *ret)
{
    char path[FILE_SET_PATH_BYTES], text[128] = "", *end;
    *ret = (struct restored_files){0};
    snprintf(path, sizeof path, "%s/" NOTE_FILE, dir);
    disk_read_file(path, text, sizeof text - 1);
    ret->at_ms = strtoll(text, &end, 10);
    sscanf(end, " %63[-. 0-9a-z]", ret->names);
}

const char *restored_files_recent(const struct restored_files *r)
{
    return r->at_ms != 0 && r->at_ms > clock_wall_ms() - RECENT_MS ? r->names : NULL;
}
