/* disks.c - the calls of store/ that are not SQLite's. Paths elsewhere go to the real ones. */
#include "tests/sim/disks.h"
#include "tests/sim/world.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DISKS_MAX 32
#define DISKS_FILES 1024
#define DISKS_NAMES 4096
#define DISKS_FD_FIRST (1 << 20) /* No real descriptor is as high. */

static struct fakedisk *mounted[DISKS_MAX];
static const struct fakedisk *tears_run; /* See disks_tear_next_run(). */

static struct open_file {
    struct fakedisk *disk;
    struct io_file *file; /* NULL: the directory. */
    bool is_new_run;
} files[DISKS_FILES];

int __real_open(const char *path, int flags, ...);
int __real_close(int fd);
int __real_fsync(int fd);
int __real_fdatasync(int fd);
int __real_rename(const char *from, const char *to);
int __real_unlink(const char *path);
int __real_access(const char *path, int mode);
int __real_stat(const char *path, struct stat *st);
int __real_sync_file_range(int fd, off_t at, off_t len, unsigned flags);
ssize_t __real_pread(int fd, void *to, size_t len, off_t at);
ssize_t __real_pwrite(int fd, const void *from, size_t len, off_t at);
DIR *__real_opendir(const char *path);
struct dirent *__real_readdir(DIR *dir);
int __real_closedir(DIR *dir);
int __wrap_open(const char *path, int flags, ...);
int __wrap_close(int fd);
int __wrap_fsync(int fd);
int __wrap_fdatasync(int fd);
int __wrap_rename(const char *from, const char *to);
int __wrap_unlink(const char *path);
int __wrap_access(const char *path, int mode);
int __wrap_stat(const char *path, struct stat *st);
int __wrap_sync_file_range(int fd, off_t at, off_t len, unsigned flags);
ssize_t __wrap_pread(int fd, void *to, size_t len, off_t at);
ssize_t __wrap_pwrite(int fd, const void *from, size_t len, off_t at);
DIR *__wrap_opendir(const char *path);
struct dirent *__wrap_readdir(DIR *dir);
int __wrap_closedir(DIR *dir);

void disks_mount(int number, struct fakedisk *disk)
{
    mounted[number] = disk;
}

void disks_tear_next_run(const struct fakedisk *disk)
{
    tears_run = disk;
}

struct fakedisk *disks_find(const char *path, const char **ret_name)
{
    size_t prefix = sizeof DISKS_PREFIX - 1;
    if (path == NULL || strncmp(path, DISKS_PREFIX, prefix) != 0)
        return NULL;
    char *end;
    unsigned long number = strtoul(path + prefix, &end, 10);
    if (number >= DISKS_MAX || mounted[number] == NULL)
        fail("a path leads nowhere: %s", path);
    *ret_name = *end == '/' ? end + 1 : "";
    return mounted[number];
}

static int answer(int rc)
{
    if (rc >= 0)
        return 0;
    errno = rc == IO_ENOENT ? ENOENT : rc == IO_ENOSPC ? ENOSPC : rc == IO_EEXIST ? EEXIST : EIO;
    return -1;
}

static struct open_file *file_of(int fd)
{
    return fd >= DISKS_FD_FIRST && fd < DISKS_FD_FIRST + DISKS_FILES ? &files[fd - DISKS_FD_FIRST] : NULL;
}

int __wrap_open(const char *path, int flags, ...)
{
    const char *name;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL) {
        va_list args;
        va_start(args, flags);
        int mode = (flags & O_CREAT) != 0 ? va_arg(args, int) : 0;
        va_end(args);
        return __real_open(path, flags, mode);
    }
    int i = 0;
    while (i < DISKS_FILES && files[i].disk != NULL)
        i++;
    if (i == DISKS_FILES)
        fail("store/ has %d files open", i);
    struct io *io = fakedisk_io(d);
    int how = IO_READ | IO_WRITE | ((flags & O_CREAT) != 0 ? IO_CREATE : 0);
    int rc = name[0] == '\0' ? 0 : io->ops->open(io, name, how, &files[i].file);
    if (answer(rc) != 0)
        return -1;
    files[i].disk = d;
    files[i].is_new_run = (flags & O_CREAT) != 0 && strncmp(name, "run-", 4) == 0;
    return DISKS_FD_FIRST + i;
}

int __wrap_close(int fd)
{
    struct open_file *f = file_of(fd);
    if (f == NULL)
        return __real_close(fd);
    if (f->file != NULL)
        fakedisk_io(f->disk)->ops->close(f->file);
    *f = (struct open_file){0};
    return 0;
}

/* A failed sync reports a full disk, the errno that most invites a retry. */
static int sync_file(struct open_file *f)
{
    if (f->is_new_run && f->disk == tears_run) {
        tears_run = NULL;
        fakedisk_power_off(f->disk);
    }
    struct io *io = fakedisk_io(f->disk);
    int rc = f->file != NULL ? io->ops->sync(f->file) : io->ops->sync_dir(io);
    return answer(rc == 0 ? 0 : IO_ENOSPC);
}

int __wrap_fsync(int fd)
{
    struct open_file *f = file_of(fd);
    return f != NULL ? sync_file(f) : __real_fsync(fd);
}

int __wrap_fdatasync(int fd)
{
    struct open_file *f = file_of(fd);
    return f != NULL ? sync_file(f) : __real_fdatasync(fd);
}

/* A beginning of the sync that follows. */
int __wrap_sync_file_range(int fd, off_t at, off_t len, unsigned flags)
{
    return file_of(fd) != NULL ? 0 : __real_sync_file_range(fd, at, len, flags);
}

int __wrap_rename(const char *from, const char *to)
{
    const char *name, *new_name;
    struct fakedisk *d = disks_find(from, &name);
    if (d == NULL)
        return __real_rename(from, to);
    if (disks_find(to, &new_name) != d)
        fail("%s is renamed to %s", from, to);
    return answer(fakedisk_io(d)->ops->rename(fakedisk_io(d), name, new_name));
}

int __wrap_unlink(const char *path)
{
    const char *name;
    struct fakedisk *d = disks_find(path, &name);
    return d == NULL ? __real_unlink(path) : answer(fakedisk_io(d)->ops->unlink(fakedisk_io(d), name));
}

int __wrap_access(const char *path, int mode)
{
    const char *name;
    size_t len;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL)
        return __real_access(path, mode);
    return answer(fakedisk_exists(d, name, &len) ? 0 : IO_ENOENT);
}

int __wrap_stat(const char *path, struct stat *st)
{
    const char *name;
    size_t len;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL)
        return __real_stat(path, st);
    if (!fakedisk_exists(d, name, &len))
        return answer(IO_ENOENT);
    *st = (struct stat){.st_mode = S_IFREG | 0600, .st_size = (off_t)len};
    return 0;
}

ssize_t __wrap_pread(int fd, void *to, size_t len, off_t at)
{
    struct open_file *f = file_of(fd);
    if (f == NULL)
        return __real_pread(fd, to, len, at);
    long got = fakedisk_io(f->disk)->ops->pread(f->file, to, len, (uint64_t)at);
    return got >= 0 ? got : answer((int)got);
}

ssize_t __wrap_pwrite(int fd, const void *from, size_t len, off_t at)
{
    struct open_file *f = file_of(fd);
    if (f == NULL)
        return __real_pwrite(fd, from, len, at);
    struct iovec iov = {(void *)(uintptr_t)from, len};
    int rc = fakedisk_io(f->disk)->ops->pwritev(f->file, &iov, 1, (uint64_t)at);
    return rc == 0 ? (ssize_t)len : answer(rc);
}

/* ---- Directories: one is looked at at a time, as it was when it was opened ---- */

static struct {
    bool open;
    size_t n, at;
    struct dirent entries[DISKS_NAMES];
} listing;

static void list_name(void *ctx, const char *name)
{
    (void)ctx;
    if (listing.n == DISKS_NAMES)
        fail("a directory has more than %zu names", listing.n);
    snprintf(listing.entries[listing.n++].d_name, sizeof listing.entries[0].d_name, "%s", name);
}

DIR *__wrap_opendir(const char *path)
{
    const char *name;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL)
        return __real_opendir(path);
    if (listing.open)
        fail("two directories are open");
    listing.open = true;
    listing.n = listing.at = 0;
    fakedisk_names(d, list_name, NULL);
    return (DIR *)&listing;
}

struct dirent *__wrap_readdir(DIR *dir)
{
    if (dir != (DIR *)&listing)
        return __real_readdir(dir);
    return listing.at < listing.n ? &listing.entries[listing.at++] : NULL;
}

int __wrap_closedir(DIR *dir)
{
    if (dir != (DIR *)&listing)
        return __real_closedir(dir);
    listing.open = false;
    return 0;
}
