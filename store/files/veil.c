/* veil.c - SQLite writes each head by itself, and reads no salts back. Once a transaction has written a page twice, its
 * heads go without salts, and the commit writes them all again, its own last: the veil is lifted just before a head
 * that commits and has them. So a write that fails here fails the commit. */
#include "store/files/veil.h"

static int write_veiled(struct veil *v, const sqlite3_io_methods *own, sqlite3_file *wal, const uint8_t *head)
{
    uint8_t wrong[WAL_HEAD_BYTES];
    memcpy(v->head, head, WAL_HEAD_BYTES);
    memcpy(wrong, head, WAL_HEAD_BYTES);
    for (size_t i = WAL_HEAD_SALTS_AT; i < WAL_HEAD_SALTS_AT + WAL_SALTS_BYTES; i++)
        wrong[i] ^= UINT8_MAX;
    return own->xWrite(wal, wrong, WAL_HEAD_BYTES, v->at);
}

int veil_write(struct veil *v, const sqlite3_io_methods *own, sqlite3_file *wal, const void *base, int len,
               sqlite3_int64 at)
{
    if (len != WAL_HEAD_BYTES || v->state == VEIL_LIFTED)
        return own->xWrite(wal, base, len, at);
    if (v->state == VEIL_UNUSED) {
        v->state = VEIL_DRAWN;
        v->at = at;
        memcpy(v->head, base, WAL_HEAD_BYTES);
    }
    if (!wal_head_commits(base) || !wal_heads_share_salts(base, v->head))
        return at == v->at ? write_veiled(v, own, wal, base) : own->xWrite(wal, base, len, at);
    v->state = VEIL_LIFTED;
    int rc = at == v->at ? SQLITE_OK : own->xWrite(wal, v->head, WAL_HEAD_BYTES, v->at);
    return rc == SQLITE_OK ? own->xWrite(wal, base, len, at) : rc;
}
