/* files.c - the file calls that only a whole node makes, in terms of those that disks.c provides. A simulated disk has
 * one directory, the data directory. */
#include "tests/sim/disks.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/world.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define BLOCK_BYTES 512

WRAPPED(openat);
WRAPPED(renameat);
WRAPPED(unlinkat);
WRAPPED(faccessat);
WRAPPED(fdopendir);
WRAPPED(mkdir);
WRAPPED(flock);
WRAPPED(mmap);
WRAPPED(fstat);
WRAPPED(statx);
WRAPPED(statvfs);
WRAPPED(fstatvfs);
WRAPPED(ftruncate);
WRAPPED(posix_fallocate);
WRAPPED(pwritev);
WRAPPED(write);
WRAPPED(fcntl);
WRAPPED(fopen);
WRAPPED(fdopen);

/* ---- The directory. A process can open no other than its own. ---- */

static const char *path_of(const char *name, char ret[PATH_MAX])
{
    snprintf(ret, PATH_MAX, DISKS_PREFIX "%d/%s", process_current()->host + 1, strcmp(name, ".") == 0 ? "" : name);
    return ret;
}

int __wrap_openat(int directory, const char *name, int flags, ...)
{
    char path[PATH_MAX];
    return open(disks_file(directory) != NULL ? path_of(name, path) : name, flags, 0600);
}

int __wrap_renameat(int directory, const char *name, int new_directory, const char *new_name)
{
    char from[PATH_MAX], to[PATH_MAX];
    if (disks_file(directory) == NULL)
        return __real_renameat(directory, name, new_directory, new_name);
    return rename(path_of(name, from), path_of(new_name, to));
}

int __wrap_unlinkat(int directory, const char *name, int flags)
{
    char path[PATH_MAX];
    return disks_file(directory) != NULL ? unlink(path_of(name, path)) : __real_unlinkat(directory, name, flags);
}

int __wrap_faccessat(int directory, const char *name, int mode, int flags)
{
    char path[PATH_MAX];
    if (disks_file(directory) == NULL)
        return __real_faccessat(directory, name, mode, flags);
    return access(path_of(name, path), mode);
}

DIR *__wrap_fdopendir(int fd)
{
    char path[PATH_MAX];
    if (disks_file(fd) == NULL)
        return __real_fdopendir(fd);
    close(fd);
    return opendir(path_of(".", path));
}

int __wrap_mkdir(const char *path, mode_t mode)
{
    if (process_current() == NULL)
        return __real_mkdir(path, mode);
    errno = EEXIST;
    return -1;
}

static int describe_space(const struct fakedisk *disk, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_bsize = BLOCK_BYTES, .f_frsize = BLOCK_BYTES};
    ret->f_bavail = ret->f_bfree = fakedisk_space(disk) / BLOCK_BYTES;
    return 0;
}

int __wrap_statvfs(const char *path, struct statvfs *ret)
{
    const char *name;
    const struct fakedisk *disk = process_current() != NULL ? disks_find(path, &name) : NULL;
    return disk != NULL ? describe_space(disk, ret) : __real_statvfs(disks_outside(path), ret);
}

int __wrap_fstatvfs(int fd, struct statvfs *ret)
{
    return disks_file(fd) != NULL ? describe_space(disks_file(fd)->disk, ret) : __real_fstatvfs(fd, ret);
}

/* ---- Descriptors ---- */

int __wrap_flock(int fd, int operation)
{
    return disks_file(fd) != NULL ? 0 : __real_flock(fd, operation);
}

int __wrap_fcntl(int fd, int command, ...)
{
    va_list args;
    va_start(args, command);
    long argument = va_arg(args, long);
    va_end(args);
    if (disks_file(fd) == NULL)
        return __real_fcntl(fd, command, argument);
    if (command == F_SETFD)
        disks_file(fd)->survives_exec = (argument & FD_CLOEXEC) == 0;
    if (command == F_OFD_GETLK) /* No other process holds a lock. */
        ((struct flock *)argument)->l_type = F_UNLCK;
    return 0;
}

void *__wrap_mmap(void *at, size_t len, int protection, int flags, int fd, off_t offset)
{
    if (disks_file(fd) != NULL)
        fail("a file of the data directory is mapped: a full or failing disk would raise SIGBUS");
    return __real_mmap(at, len, protection, flags, fd, offset);
}

int __wrap_fstat(int fd, struct stat *ret)
{
    const struct open_file *f = disks_file(fd);
    uint64_t len = 0;
    if (f == NULL && tcp_of(fd) == NULL)
        return __real_fstat(fd, ret);
    int rc = f != NULL && f->file != NULL ? fakedisk_io(f->disk)->ops->size(f->file, &len) : 0;
    *ret = (struct stat){.st_mode = f != NULL ? S_IFREG : S_IFSOCK, .st_ino = (ino_t)fd, .st_size = (off_t)len};
    if (f != NULL && f->file != NULL)
        ret->st_ino = fakedisk_inode_of(f->file);
    return disks_result(rc);
}

/* The node passes either a descriptor and no path, or a path of its own. */
int __wrap_statx(int fd, const char *path, int flags, unsigned mask, struct statx *ret)
{
    struct stat st;
    if (process_current() == NULL)
        return __real_statx(fd, path, flags, mask, ret);
    if ((path[0] == '\0' ? __wrap_fstat(fd, &st) : stat(path, &st)) != 0)
        return -1;
    *ret = (struct statx){.stx_mask = mask, .stx_ino = st.st_ino, .stx_size = (uint64_t)st.st_size};
    return 0;
}

int __wrap_ftruncate(int fd, off_t len)
{
    const struct open_file *f = disks_file(fd);
    return f != NULL ? disks_result(fakedisk_truncate(f->disk, f->file, (uint64_t)len)) : __real_ftruncate(fd, len);
}

int __wrap_posix_fallocate(int fd, off_t at, off_t len)
{
    const struct open_file *f = disks_file(fd);
    if (f == NULL)
        return __real_posix_fallocate(fd, at, len);
    return disks_result(fakedisk_io(f->disk)->ops->allocate(f->file, (uint64_t)(at + len))) == 0 ? 0 : errno;
}

ssize_t __wrap_pwritev(int fd, const struct iovec *iov, int n, off_t at)
{
    const struct open_file *f = disks_file(fd);
    if (f == NULL)
        return __real_pwritev(fd, iov, n, at);
    size_t len = 0;
    for (int i = 0; i < n; i++)
        len += iov[i].iov_len;
    return disks_result(fakedisk_io(f->disk)->ops->pwritev(f->file, iov, n, (uint64_t)at)) == 0 ? (ssize_t)len : -1;
}

/* It always appends. */
ssize_t __wrap_write(int fd, const void *bytes, size_t len)
{
    struct process *p = process_current();
    struct stat st;
    if (disks_file(fd) != NULL)
        return fstat(fd, &st) == 0 ? pwrite(fd, bytes, len, st.st_size) : -1;
    if (p == NULL || fd != STDERR_FILENO || p->on_stderr == NULL)
        return __real_write(fd, bytes, len);
    p->on_stderr(p, bytes_at(bytes, len));
    return (ssize_t)len;
}

/* ---- Streams. The cookie is the descriptor. ---- */

static ssize_t read_stream(void *cookie, char *ret, size_t cap)
{
    struct open_file *f = disks_file((int)(intptr_t)cookie);
    ssize_t n = pread((int)(intptr_t)cookie, ret, cap, f->read_offset);
    f->read_offset += n > 0 ? n : 0;
    return n;
}

static ssize_t write_stream(void *cookie, const char *bytes, size_t len)
{
    return write((int)(intptr_t)cookie, bytes, len) < 0 ? 0 : (ssize_t)len;
}

static int close_stream(void *cookie)
{
    return close((int)(intptr_t)cookie);
}

FILE *__wrap_fdopen(int fd, const char *mode)
{
    const cookie_io_functions_t functions = {.read = read_stream, .write = write_stream, .close = close_stream};
    return disks_file(fd) != NULL ? fopencookie((void *)(intptr_t)fd, mode, functions) : __real_fdopen(fd, mode);
}

/* A node opens streams by name only to read them. */
FILE *__wrap_fopen(const char *path, const char *mode)
{
    const char *name;
    if (process_current() == NULL || disks_find(path, &name) == NULL)
        return __real_fopen(disks_outside(path), mode);
    int fd = open(path, O_RDONLY);
    return fd >= 0 ? __wrap_fdopen(fd, mode) : NULL;
}
