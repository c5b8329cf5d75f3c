/* disk.c - see disk.h. One handler serves the whole process, so that a failure on a background thread (a scrub, a
 * backup, the warmer) stops the node before any result of that thread is used. */
#include "store/base/disk.h"
#include <assert.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define REWRITE_BYTES ((size_t)1 << 20)
#define MESSAGE_BYTES 512

static void (*failure_handler)(void *ctx, const char *why);
static void *failure_ctx;
thread_local int disk_sync_bans;

void disk_on_failure(void (*handler)(void *ctx, const char *why), void *ctx)
{
    failure_handler = handler;
    failure_ctx = ctx;
}

bool disk_report_failure(const char *action, const char *name)
{
    char why[MESSAGE_BYTES], text[80];
    snprintf(why, sizeof why, "cannot %s %.380s: %s", action, name, strerror_r(errno, text, sizeof text));
    if (failure_handler != NULL)
        failure_handler(failure_ctx, why);
    errno = EIO;
    return false;
}

bool disk_report_eio(const char *action, const char *name)
{
    if (errno != EIO)
        return false;
    disk_report_failure(action, name);
    return true;
}

bool disk_exists(const char *path)
{
    return access(path, F_OK) == 0 || disk_report_eio("look up", path) || (errno != ENOENT && errno != ENOTDIR);
}

int disk_open(const char *path, int flags, mode_t mode)
{
    int fd = open(path, flags | O_CLOEXEC, mode);
    if (fd == -1)
        disk_report_eio("open", path);
    return fd;
}

void disk_close(int fd)
{
    int error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
}

bool disk_sync(int fd, const char *name)
{
    assert(disk_sync_bans <= 0);
    return fsync(fd) == 0 || disk_report_failure("fsync", name);
}

bool disk_sync_data(int fd, const char *name)
{
    assert(disk_sync_bans <= 0);
    return fdatasync(fd) == 0 || disk_report_failure("fsync", name);
}

bool disk_sync_path(const char *path)
{
    int fd = disk_open(path, O_RDONLY, 0);
    bool synced = fd >= 0 && disk_sync(fd, path);
    disk_close(fd);
    return synced;
}

bool disk_write_out(int fd, off_t at, off_t len, const char *name)
{
    assert(disk_sync_bans <= 0);
    if (sync_file_range(fd, at, len, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER) == 0)
        return true;
    bool unsupported = errno == EINVAL || errno == ESPIPE || errno == ENOSYS || errno == EOPNOTSUPP;
    return unsupported || disk_report_failure("fsync (sync_file_range)", name);
}

ssize_t disk_read(int fd, void *to, size_t len, off_t at, const char *name)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = pread(fd, (uint8_t *)to + done, len - done, at + (off_t)done);
        if (n == 0)
            break;
        if (n == -1 && errno != EINTR) {
            disk_report_failure("read", name);
            return -1;
        }
        done += n > 0 ? (size_t)n : 0;
    }
    return (ssize_t)done;
}

ssize_t disk_read_file(const char *path, void *ret, size_t cap)
{
    int fd = disk_open(path, O_RDONLY, 0);
    ssize_t len = fd >= 0 ? disk_read(fd, ret, cap, 0, path) : -1;
    disk_close(fd);
    return len;
}

bool disk_write(int fd, const void *from, size_t len, off_t at)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = pwrite(fd, (const uint8_t *)from + done, len - done, at + (off_t)done);
        if (n == -1 && errno == EINTR)
            continue;
        if (n == 0)
            errno = EIO;
        if (n <= 0)
            return false;
        done += (size_t)n;
    }
    return true;
}

static bool rewrite(int fd, uint8_t *buffer, const char *name)
{
    ssize_t n;
    off_t at = 0;
    for (; (n = disk_read(fd, buffer, REWRITE_BYTES, at, name)) > 0; at += n)
        if (!disk_write(fd, buffer, (size_t)n, at))
            return false;
    return n == 0 && (at == 0 || disk_sync_data(fd, name));
}

bool disk_rewrite(const char *path)
{
    int fd = disk_open(path, O_RDWR, 0);
    if (fd == -1)
        return false;
    uint8_t *buffer = malloc(REWRITE_BYTES);
    bool durable = buffer != NULL && rewrite(fd, buffer, path);
    free(buffer);
    disk_close(fd);
    return durable;
}
