/* file.c - a file is fsynced before it gets its name, so a crash leaves either the old contents or the new ones. */
#include "store/base/file.h"
#include "store/base/disk.h"
#include <assert.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <unistd.h>

static bool fail_with(int error)
{
    errno = error;
    return false;
}

ssize_t file_read_into(const char *path, void *ret, size_t cap)
{
    FILE *stream = fopen(path, "re");
    if (stream == NULL)
        return -1;
    size_t len = fread(ret, 1, cap, stream);
    int error = ferror(stream) ? errno : 0;
    fclose(stream);
    errno = error;
    return error == 0 ? (ssize_t)len : -1;
}

ssize_t file_read_text(const char *path, char *ret, size_t cap)
{
    ssize_t len = file_read_into(path, ret, cap - 1);
    ret[len > 0 ? len : 0] = '\0';
    return len;
}

bool file_read_stream(FILE *stream, size_t bytes_max, struct buf *to)
{
    do {
        if (!buf_reserve(to, BUFSIZ + 1))
            return fail_with(ENOMEM);
        to->len += fread(to->base + to->len, 1, BUFSIZ, stream);
        to->text[to->len] = '\0';
        if (to->len > bytes_max)
            return fail_with(EFBIG);
    } while (!feof(stream) && !ferror(stream));
    return !ferror(stream);
}

/* Unlike disk_sync(), this keeps errno, so that the CLI can report a full disk as such. */
static bool sync_keeping_errno(int fd, const char *name)
{
    assert(disk_sync_bans <= 0);
    if (fsync(fd) == 0)
        return true;
    int error = errno;
    disk_report_failure("fsync", name);
    return fail_with(error);
}

bool file_sync_parent(const char *path)
{
    char copy[PATH_MAX];
    if (snprintf(copy, sizeof copy, "%s", path) >= (int)sizeof copy)
        return fail_with(ENAMETOOLONG);
    const char *parent = dirname(copy);
    int fd = disk_open(parent, O_RDONLY | O_DIRECTORY, 0);
    bool ok = fd >= 0 && sync_keeping_errno(fd, parent);
    disk_close(fd);
    return ok;
}

bool file_rename(const char *draft, const char *path)
{
    return rename(draft, path) == 0 && file_sync_parent(path);
}

bool file_publish(int fd, const char *draft, const char *path)
{
    return sync_keeping_errno(fd, draft) && file_rename(draft, path);
}

bool file_replace(const char *path, struct bytes contents, mode_t mode)
{
    char draft[PATH_MAX];
    if (snprintf(draft, sizeof draft, "%s.new", path) >= (int)sizeof draft)
        return fail_with(ENAMETOOLONG);
    int fd = disk_open(draft, O_WRONLY | O_CREAT | O_TRUNC, mode);
    bool ok = fd >= 0 && disk_write(fd, contents.base, contents.len, 0) && file_publish(fd, draft, path);
    disk_close(fd);
    return ok;
}
