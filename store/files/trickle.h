/* trickle.h - what SQLite writes to one of its files goes to the disk as it comes. Left to the kernel, hundreds of MiB
 * would go at once, and a sync of the log would wait behind them for a second.
 *
 * It makes nothing durable. A piece that fails, fails SQLite's write; no later sync will tell of it (writeout.h), so
 * whoever trickles must not ignore that error. */
#pragma once
#include "store/files/veil.h"

#define TRICKLE_BYTES (512 << 10)

struct trickle {
    sqlite3_io_methods methods; /* First: the file points here. */
    const sqlite3_io_methods *own;
    sqlite3_file *file;
    struct veil *veil; /* Borrowed; the caller may set it for a WAL. */
    sqlite3_int64 end; /* Of the last write. */
    int fd, bytes;
};

/* which: SQLITE_FCNTL_FILE_POINTER, or SQLITE_FCNTL_JOURNAL_POINTER in a transaction. fd: of the same file, borrowed;
 * with -1 nothing trickles. */
void trickle_begin(struct trickle *t, sqlite3 *db, int which, int fd);
void trickle_end(struct trickle *t);
