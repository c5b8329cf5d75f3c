/* disks.c - the calls of store/ that are not SQLite's. Paths elsewhere go to the real ones. */
#include "tests/sim/disks.h"
#include "tests/sim/nodes.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/os/wrap.h"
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
#define DISKS_FILES 4096
#define DISKS_NAMES 4096
#define ZONES_DIRECTORY "/usr/share/zoneinfo/"
#define DISKS_FD_FIRST (1 << 20) /* No real descriptor is as high. */

static struct fakedisk *mounted[DISKS_MAX];
static const struct fakedisk *tears_run; /* See disks_tear_next_run(). */

static struct open_file files[DISKS_FILES];

WRAPPED(open);
WRAPPED(close);
WRAPPED(fsync);
WRAPPED(fdatasync);
WRAPPED(rename);
WRAPPED(unlink);
WRAPPED(access);
WRAPPED(stat);
WRAPPED(sync_file_range);
WRAPPED(pread);
WRAPPED(pwrite);
WRAPPED(opendir);
WRAPPED(readdir);
WRAPPED(closedir);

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

const char *disks_outside(const char *path)
{
    return process_current() == NULL || strncmp(path, ZONES_DIRECTORY, strlen(ZONES_DIRECTORY)) == 0 ? path : "";
}

int disks_result(int rc)
{
    if (rc >= 0)
        return 0;
    errno = rc == IO_ENOENT ? ENOENT : rc == IO_ENOSPC ? ENOSPC : rc == IO_EEXIST ? EEXIST : EIO;
    return -1;
}

struct open_file *disks_file(int fd)
{
    return fd >= DISKS_FD_FIRST && fd < DISKS_FD_FIRST + DISKS_FILES ? &files[fd - DISKS_FD_FIRST] : NULL;
}

static int open_on_disk(struct fakedisk *d, const char *name, int flags, struct io_file **ret)
{
    struct io *io = fakedisk_io(d);
    int rc = (flags & O_EXCL) != 0 ? IO_ENOENT : io->ops->open(io, name, IO_READ | IO_WRITE, ret);
    if (rc == IO_ENOENT && (flags & O_CREAT) != 0)
        return io->ops->open(io, name, IO_READ | IO_WRITE | IO_CREATE, ret);
    if (rc == 0 && (flags & O_TRUNC) != 0 && (rc = fakedisk_truncate(d, *ret, 0)) != 0) {
        io->ops->close(*ret);
        *ret = NULL;
    }
    return rc;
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
        return __real_open(disks_outside(path), flags, mode);
    }
    int i = 0;
    while (i < DISKS_FILES && files[i].disk != NULL)
        i++;
    if (i == DISKS_FILES)
        fail("store/ has %d files open", i);
    int rc = name[0] == '\0' ? 0 : open_on_disk(d, name, flags, &files[i].file);
    if (disks_result(rc) != 0)
        return -1;
    files[i].disk = d;
    files[i].is_new_run = (flags & O_CREAT) != 0 && strncmp(name, "run-", 4) == 0;
    return DISKS_FD_FIRST + i;
}

int __wrap_close(int fd)
{
    struct open_file *f = disks_file(fd);
    if (tcp_of(fd) != NULL) {
        tcp_close(tcp_of(fd));
        return 0;
    }
    if (f == NULL)
        return __real_close(fd);
    if (f->file != NULL)
        fakedisk_io(f->disk)->ops->close(f->file);
    *f = (struct open_file){0};
    return 0;
}

void disks_close_all(const struct fakedisk *disk, bool is_exec)
{
    for (int i = 0; i < DISKS_FILES; i++)
        if (files[i].disk == disk && !(is_exec && files[i].survives_exec))
            __wrap_close(DISKS_FD_FIRST + i);
    vfs_forget(disk);
}

void disks_await_sync(bool is_flush)
{
    if (process_current() == NULL || process_current()->host == PROCESS_CLIENT_HOST)
        return;
    const struct sim_node *n = &nodes[process_current()->host];
    if (process_is_main_thread()) {
        if (n->sync_us != 0)
            process_sleep_us(n->sync_us);
        return;
    }
    process_sleep_us(node_disk_us(n));
    while (n->disk_hangs && (is_flush || !n->only_flushes_hang))
        process_wait(&n->disk_hangs, PROCESS_FOREVER);
}

/* A failed sync reports a full disk, the errno that most invites a retry. */
static int sync_file(struct open_file *f)
{
    disks_await_sync(f->is_new_run);
    if (f->is_new_run && f->disk == tears_run) {
        tears_run = NULL;
        fakedisk_power_off(f->disk);
    }
    struct io *io = fakedisk_io(f->disk);
    int rc = f->file != NULL ? io->ops->sync(f->file) : io->ops->sync_dir(io);
    return disks_result(rc == 0 ? 0 : IO_ENOSPC);
}

int __wrap_fsync(int fd)
{
    struct open_file *f = disks_file(fd);
    return f != NULL ? sync_file(f) : __real_fsync(fd);
}

int __wrap_fdatasync(int fd)
{
    struct open_file *f = disks_file(fd);
    return f != NULL ? sync_file(f) : __real_fdatasync(fd);
}

/* A beginning of the sync that follows. */
int __wrap_sync_file_range(int fd, off_t at, off_t len, unsigned flags)
{
    return disks_file(fd) != NULL ? 0 : __real_sync_file_range(fd, at, len, flags);
}

int __wrap_rename(const char *from, const char *to)
{
    const char *name, *new_name;
    struct fakedisk *d = disks_find(from, &name);
    if (d == NULL)
        return __real_rename(disks_outside(from), to);
    if (disks_find(to, &new_name) != d)
        fail("%s is renamed to %s", from, to);
    return disks_result(fakedisk_io(d)->ops->rename(fakedisk_io(d), name, new_name));
}

int __wrap_unlink(const char *path)
{
    const char *name;
    struct fakedisk *d = disks_find(path, &name);
    return d == NULL ? __real_unlink(disks_outside(path))
                     : disks_result(fakedisk_io(d)->ops->unlink(fakedisk_io(d), name));
}

int __wrap_access(const char *path, int mode)
{
    const char *name;
    size_t len;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL)
        return __real_access(disks_outside(path), mode);
    return disks_result(name[0] == '\0' || fakedisk_exists(d, name, &len) ? 0 : IO_ENOENT);
}

int __wrap_stat(const char *path, struct stat *st)
{
    const char *name;
    size_t len;
    struct fakedisk *d = disks_find(path, &name);
    if (d == NULL)
        return __real_stat(disks_outside(path), st);
    if (!fakedisk_exists(d, name, &len))
        return disks_result(IO_ENOENT);
    *st = (struct stat){.st_mode = S_IFREG | 0600, .st_ino = fakedisk_inode_at(d, name), .st_size = (off_t)len};
    return 0;
}

ssize_t __wrap_pread(int fd, void *to, size_t len, off_t at)
{
    struct open_file *f = disks_file(fd);
    if (f == NULL)
        return __real_pread(fd, to, len, at);
    long got = fakedisk_io(f->disk)->ops->pread(f->file, to, len, (uint64_t)at);
    return got >= 0 ? got : disks_result((int)got);
}

ssize_t __wrap_pwrite(int fd, const void *from, size_t len, off_t at)
{
    struct open_file *f = disks_file(fd);
    if (f == NULL)
        return __real_pwrite(fd, from, len, at);
    struct iovec iov = {(void *)(uintptr_t)from, len};
    int rc = fakedisk_io(f->disk)->ops->pwritev(f->file, &iov, 1, (uint64_t)at);
    return rc == 0 ? (ssize_t)len : disks_result(rc);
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
        return __real_opendir(disks_outside(path));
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
