/* wal_index.h - SQLite's WAL index, in private memory. vfs.c implements the xShm methods with it.
 *
 * SQLite's own VFS maps the index from the -shm file. On a full copy-on-write file system, a store into such a mapping
 * raises SIGBUS, and even readers store into the index. Here the connections of this process share heap memory instead.
 * Other processes, such as sqlite3, can still read the database, but they cannot write to it.
 *
 * The functions return SQLite's result codes. Any thread; a user belongs to one connection. */
#pragma once

struct wal_index_user {
    struct wal_index *index;    /* NULL: it has not joined. */
    unsigned shared, exclusive; /* One bit for each lock that it holds. */
};

/* Joins this process's index of the database at `path`. If there is none, only a writer creates it, and a reader gets
 * SQLITE_NOTFOUND. SQLITE_BUSY: another process is writing. */
int wal_index_join(struct wal_index_user *u, const char *path, bool is_writer);
/* As xShmUnmap, xShmMap and xShmLock. */
void wal_index_leave(struct wal_index_user *u, bool deletes);
int wal_index_map(struct wal_index_user *u, int region, int bytes, bool extends, void volatile **ret);
int wal_index_lock(struct wal_index_user *u, int first, int n, int flags);
