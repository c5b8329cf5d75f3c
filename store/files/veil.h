/* veil.h - keeps a start from reading a transaction that was not committed. SQLite would check all its frames, which may
 * be gigabytes, to find no commit behind them. So the first one has wrong salts until the commit is written: what a
 * start finds is the same, but it knows at once. */
#pragma once
#include "store/files/wal.h"
#include <sqlite3.h>

/* For one transaction; zeroed before it. It must not be left drawn by a commit, which a start would not find then. */
struct veil {
    enum { VEIL_UNUSED, VEIL_DRAWN, VEIL_LIFTED } state;
    sqlite3_int64 at;             /* Of the first frame, */
    uint8_t head[WAL_HEAD_BYTES]; /* and its head as SQLite meant it. */
};

/* In the place of own->xWrite() for the WAL. */
int veil_write(struct veil *v, const sqlite3_io_methods *own, sqlite3_file *wal, const void *base, int len,
               sqlite3_int64 at);
