/* trickle.c - a commit and a checkpoint are one call each, so the writes are counted in a hook of the VFS. */
#include "store/files/trickle.h"
#include "store/base/disk.h"
#include "store/rows/vfs.h"
#include <fcntl.h>
#include <unistd.h>

#define TRICKLE_PAGE_BYTES 4096 /* The least that a write costs unless it continues the previous one. */

static bool after_write(void *ctx, bool is_wal, int len, sqlite3_int64 at)
{
    struct trickle *t = ctx;
    struct trickle_file *f = is_wal ? &t->wal : &t->database;
    f->bytes += at == f->end || len > TRICKLE_PAGE_BYTES ? len : TRICKLE_PAGE_BYTES;
    f->end = at + len;
    if (f->bytes < TRICKLE_BYTES)
        return true;
    f->bytes = 0;
    if (!disk_write_out(f->fd, 0, 0, f->path))
        return false;
    if (!is_wal)
        t->piece_copied(t->ctx);
    return true;
}

static bool open_file(struct trickle_file *f, const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd != -1)
        *f = (struct trickle_file){.path = path, .fd = fd};
    return fd != -1;
}

bool trickle_open(struct trickle *t, sqlite3 *db, const char *path, const char *wal_path)
{
    if (!open_file(&t->database, path) || !open_file(&t->wal, wal_path))
        return false;
    vfs_set_hooks(db, (struct vfs_hooks){.after_write = after_write, .ctx = t});
    return true;
}

void trickle_close(struct trickle *t)
{
    if (t->database.path != NULL)
        close(t->database.fd);
    if (t->wal.path != NULL)
        close(t->wal.fd);
    *t = (struct trickle){0};
}
