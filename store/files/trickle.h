/* trickle.h - sends what SQLite writes to the disk in small pieces. Left to the kernel, hundreds of MiB would be written
 * at once, and a sync of the log would wait behind them for a second.
 *
 * This makes nothing durable: SQLite still does its own syncs. A piece that fails counts as a failed sync (disk.h). */
#pragma once
#include <sqlite3.h>

#define TRICKLE_BYTES (512 << 10)

struct trickle {
    struct trickle_file {
        const char *path;
        int fd;
        int bytes;         /* Written since the last piece. */
        sqlite3_int64 end; /* Of the last write. */
    } database, wal;
    void (*piece_copied)(void *ctx); /* Called after each piece of the database file. It may sleep. */
    void *ctx;
};

/* Paces all later writes of db, which has its WAL open. The paths are borrowed. False: errno says why. */
bool trickle_open(struct trickle *t, sqlite3 *db, const char *path, const char *wal_path);
/* Call it after db is closed: closing a descriptor of the database drops SQLite's locks. A zeroed struct is fine. */
void trickle_close(struct trickle *t);
