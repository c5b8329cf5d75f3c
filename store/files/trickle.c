/* trickle.c - a commit and a checkpoint are one call each, so this stands in front of the open file's own write. */
#include "store/files/trickle.h"
#include "store/rows/writeout.h"
#include <assert.h>
#include <stddef.h>

#define TRICKLE_PAGE_BYTES 4096 /* What a few bytes cost by themselves, as the checksums that a commit mends. */

static int write_piece(sqlite3_file *file, const void *base, int len, sqlite3_int64 at)
{
    struct trickle *t = (struct trickle *)file->pMethods;
    int rc = t->veil != NULL ? veil_write(t->veil, t->own, file, base, len, at) : t->own->xWrite(file, base, len, at);
    t->bytes += at == t->end || len > TRICKLE_PAGE_BYTES ? len : TRICKLE_PAGE_BYTES;
    t->end = at + len;
    if (rc != SQLITE_OK || t->bytes < TRICKLE_BYTES)
        return rc;
    t->bytes = 0;
    if (t->fd == -1 || write_out(t->fd, 0, 0))
        return SQLITE_OK;
    errno = EIO; /* No full disk to wait for: pages of earlier transactions may be what was lost. */
    return SQLITE_IOERR_FSYNC;
}

void trickle_begin(struct trickle *t, sqlite3 *db, int which, int fd)
{
    sqlite3_file *file = NULL;
    sqlite3_file_control(db, "main", which, &file);
    assert(file != NULL && file->pMethods != NULL);
    *t = (struct trickle){.methods = *file->pMethods, .own = file->pMethods, .file = file, .fd = fd};
    t->methods.xWrite = write_piece;
    file->pMethods = &t->methods;
}

void trickle_end(struct trickle *t)
{
    assert(t->file->pMethods == &t->methods);
    t->file->pMethods = t->own;
}
