/* vfs.h - the SQLite VFS that every connection uses: a shim over the default VFS (https://www.sqlite.org/vfs.html).
 *
 * The shim passes each failed read or sync to disk_report_failure(), returns a plain I/O error to SQLite, and fails all
 * later I/O of that connection. SQLite would otherwise turn some read errors into SQLITE_CORRUPT. The shim does not
 * look at the bytes that SQLite reads and writes. It keeps the WAL index in private memory (wal_index.h). */
#pragma once
#include <sqlite3.h>

/* The name to pass to sqlite3_open_v2(). The first call registers the VFS. */
const char *vfs_name(void);

/* Has a read or a sync of this connection failed? */
bool vfs_has_failed(sqlite3 *db);

/* Callbacks that pace the I/O of one connection, on the thread that uses it. Either may be NULL. A callback that
 * returns false fails the connection. */
struct vfs_hooks {
    bool (*before_read)(void *ctx);
    bool (*after_write)(void *ctx, bool is_wal, int len, sqlite3_int64 at);
    void *ctx;
};
void vfs_set_hooks(sqlite3 *db, struct vfs_hooks hooks);
