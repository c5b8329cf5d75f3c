/* io.c - see io.h */
#include "raft/io/io.h"

thread_local int io_sync_bans;

char *io_error(void)
{
    static thread_local char message[IO_ERROR_MAX];
    return message;
}

long io_read_file(struct io *io, const char *name, void *ret, size_t cap)
{
    struct io_file *file;
    int rc = io->ops->open(io, name, IO_READ, &file);
    if (rc != 0)
        return rc;
    long len = io->ops->pread(file, ret, cap, 0);
    io->ops->close(file);
    return len;
}

int io_replace_file(struct io *io, const char *name, const char *draft, const void *bytes, size_t len)
{
    struct io_file *file;
    int rc = io->ops->unlink(io, draft); /* Left by a crash. */
    if (rc == 0 || rc == IO_ENOENT)
        rc = io->ops->open(io, draft, IO_READ | IO_WRITE | IO_CREATE, &file);
    if (rc != 0)
        return rc;
    rc = io->ops->pwritev(file, &(struct iovec){(void *)(uintptr_t)bytes, len}, 1, 0);
    if (rc == 0)
        rc = io->ops->sync(file);
    io->ops->close(file);
    if (rc == 0)
        rc = io->ops->rename(io, draft, name);
    return rc == 0 ? io->ops->sync_dir(io) : rc;
}
