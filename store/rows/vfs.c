/* vfs.c - see vfs.h. A connection has its own file objects for the database, the WAL and the journal. The state of the
 * connection lives in the object of the database. */
#include "store/rows/vfs.h"
#include "store/base/disk.h"
#include "store/rows/wal_index.h"
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#define VFS_NAME "holdfast"
#define FCNTL_GET_FILE 0x48460001 /* SQLite leaves opcodes above 100 to applications. */

struct file {
    sqlite3_file base;
    struct file *database; /* Itself, unless this file is a WAL or a journal. */
    const char *name;
    bool is_wal, is_writable;
    bool failed; /* This field and the next three are used in the database's object only. */
    struct vfs_hooks hooks;
    struct wal_index_user wal_index;
    bool maps_shm_file;    /* It uses the default VFS's index instead. */
    sqlite3_int64 below[]; /* The file object of the default VFS. */
};

static sqlite3_vfs *default_vfs;

static sqlite3_file *below(sqlite3_file *file)
{
    return (sqlite3_file *)((struct file *)file)->below;
}

static struct file *database_of(sqlite3_file *file)
{
    return ((struct file *)file)->database;
}

static int fail(sqlite3_file *file, int rc)
{
    database_of(file)->failed = true;
    return rc;
}

static int report(sqlite3_file *file, const char *action, int rc)
{
    disk_report_failure(action, ((struct file *)file)->name);
    return fail(file, rc);
}

/* SQLite works around some failed system calls: it opens the file read-only, or takes the file for missing. Only errno
 * shows the failure, so the caller clears errno before the call that returned rc. */
static int check_errno(sqlite3_file *file, const char *action, int rc)
{
    return errno == EIO ? report(file, action, SQLITE_IOERR) : rc;
}

/* SQLite reports EDQUOT, and ENOSPC for the -shm file, as I/O errors. After a COMMIT, it does not even keep errno. */
static int check_space(int rc)
{
    return rc != SQLITE_OK && is_no_space(errno) ? SQLITE_FULL : rc;
}

/* ---- Calls that reach the disk ---- */

static int file_read(sqlite3_file *file, void *to, int len, sqlite3_int64 at)
{
    const struct file *db = database_of(file);
    if (db->failed || (db->hooks.before_read != NULL && !db->hooks.before_read(db->hooks.ctx)))
        return fail(file, SQLITE_IOERR_READ);
    int rc = below(file)->pMethods->xRead(below(file), to, len, at);
    return rc == SQLITE_OK || rc == SQLITE_IOERR_SHORT_READ ? rc : report(file, "read", SQLITE_IOERR_READ);
}

static int file_write(sqlite3_file *file, const void *from, int len, sqlite3_int64 at)
{
    const struct file *db = database_of(file);
    errno = 0;
    int rc = db->failed ? SQLITE_IOERR_WRITE : check_space(below(file)->pMethods->xWrite(below(file), from, len, at));
    if (rc != SQLITE_OK || db->hooks.after_write == NULL)
        return rc;
    bool ok = db->hooks.after_write(db->hooks.ctx, ((struct file *)file)->is_wal, len, at);
    return ok ? SQLITE_OK : fail(file, SQLITE_IOERR_WRITE);
}

static int file_truncate(sqlite3_file *file, sqlite3_int64 len)
{
    return database_of(file)->failed ? SQLITE_IOERR_TRUNCATE : below(file)->pMethods->xTruncate(below(file), len);
}

/* The first sync of a new WAL or journal also syncs the directory, and SQLite ignores the result. Only errno shows it. */
static int file_sync(sqlite3_file *file, int flags)
{
    assert(disk_sync_bans <= 0);
    if (database_of(file)->failed)
        return SQLITE_IOERR_FSYNC;
    errno = 0;
    int rc = below(file)->pMethods->xSync(below(file), flags);
    return rc == SQLITE_OK && errno != EIO && !is_no_space(errno) ? rc : report(file, "fsync", SQLITE_IOERR_FSYNC);
}

static int file_size(sqlite3_file *file, sqlite3_int64 *ret)
{
    int rc = below(file)->pMethods->xFileSize(below(file), ret);
    return rc == SQLITE_OK ? rc : report(file, "read the size of", SQLITE_IOERR_FSTAT);
}

static int file_control(sqlite3_file *file, int op, void *arg)
{
    if (op == FCNTL_GET_FILE) {
        *(struct file **)arg = database_of(file);
        return SQLITE_OK;
    }
    errno = 0;
    return check_errno(file, "access", below(file)->pMethods->xFileControl(below(file), op, arg));
}

static int file_close(sqlite3_file *file)
{
    errno = 0;
    return check_errno(file, "close", below(file)->pMethods->xClose(below(file)));
}

/* ---- Calls that are passed on unchanged ---- */

static int file_lock(sqlite3_file *file, int level)
{
    return below(file)->pMethods->xLock(below(file), level);
}

static int file_unlock(sqlite3_file *file, int level)
{
    return below(file)->pMethods->xUnlock(below(file), level);
}

static int file_check_reserved_lock(sqlite3_file *file, int *ret)
{
    return below(file)->pMethods->xCheckReservedLock(below(file), ret);
}

static int file_sector_size(sqlite3_file *file)
{
    return below(file)->pMethods->xSectorSize(below(file));
}

static int file_device_characteristics(sqlite3_file *file)
{
    return below(file)->pMethods->xDeviceCharacteristics(below(file));
}

/* ---- The WAL index ---- */

/* A reader without a writer in this process uses the default VFS, because another process may be the writer. */
static int file_shm_map(sqlite3_file *file, int region, int bytes, int extend, void volatile **ret)
{
    struct file *f = database_of(file);
    int rc = SQLITE_OK;
    errno = 0;
    if (f->wal_index.index == NULL && !f->maps_shm_file) {
        rc = wal_index_join(&f->wal_index, f->name, f->is_writable);
        f->maps_shm_file = rc == SQLITE_NOTFOUND;
    }
    if (f->maps_shm_file)
        rc = check_space(below(file)->pMethods->xShmMap(below(file), region, bytes, extend, ret));
    else if (rc == SQLITE_OK)
        rc = wal_index_map(&f->wal_index, region, bytes, extend != 0, ret);
    return check_errno(file, "open the -shm file of", rc);
}

static int file_shm_lock(sqlite3_file *file, int first, int n, int flags)
{
    struct file *f = database_of(file);
    if (f->wal_index.index != NULL)
        return wal_index_lock(&f->wal_index, first, n, flags);
    return f->maps_shm_file ? below(file)->pMethods->xShmLock(below(file), first, n, flags) : SQLITE_IOERR_SHMLOCK;
}

static void file_shm_barrier(sqlite3_file *file)
{
    (void)file;
    atomic_thread_fence(memory_order_seq_cst);
}

static int file_shm_unmap(sqlite3_file *file, int deletes)
{
    struct file *f = database_of(file);
    if (f->wal_index.index != NULL)
        wal_index_leave(&f->wal_index, deletes != 0);
    return f->maps_shm_file ? below(file)->pMethods->xShmUnmap(below(file), deletes) : SQLITE_OK;
}

static const sqlite3_io_methods file_methods = {
    .iVersion = 2, /* No memory-mapped reads: their failure would be a SIGBUS. */
    .xClose = file_close,
    .xRead = file_read,
    .xWrite = file_write,
    .xTruncate = file_truncate,
    .xSync = file_sync,
    .xFileSize = file_size,
    .xLock = file_lock,
    .xUnlock = file_unlock,
    .xCheckReservedLock = file_check_reserved_lock,
    .xFileControl = file_control,
    .xSectorSize = file_sector_size,
    .xDeviceCharacteristics = file_device_characteristics,
    .xShmMap = file_shm_map,
    .xShmLock = file_shm_lock,
    .xShmBarrier = file_shm_barrier,
    .xShmUnmap = file_shm_unmap,
};

/* ---- The VFS ---- */

static int vfs_open(sqlite3_vfs *vfs, const char *path, sqlite3_file *file, int flags, int *ret_flags)
{
    struct file *f = (struct file *)file;
    bool is_journal = (flags & (SQLITE_OPEN_WAL | SQLITE_OPEN_MAIN_JOURNAL)) != 0;
    (void)vfs;
    *f = (struct file){.database = is_journal ? (struct file *)sqlite3_database_file_object(path) : f,
                       .name = path != NULL ? path : "a temporary file of SQLite",
                       .is_wal = (flags & SQLITE_OPEN_WAL) != 0,
                       .is_writable = (flags & SQLITE_OPEN_READWRITE) != 0};
    below(file)->pMethods = NULL;
    errno = 0;
    int rc = default_vfs->xOpen(default_vfs, path, below(file), flags, ret_flags);
    if (below(file)->pMethods != NULL) /* Then SQLite must close the file, even after an error. */
        file->pMethods = &file_methods;
    return check_errno(file, "open", rc);
}

static int vfs_delete(sqlite3_vfs *vfs, const char *path, int syncs_directory)
{
    (void)vfs;
    errno = 0;
    int rc = default_vfs->xDelete(default_vfs, path, syncs_directory);
    if (rc == SQLITE_IOERR_DIR_FSYNC)
        disk_report_failure("fsync the directory of", path);
    else if (disk_report_eio("remove", path))
        rc = SQLITE_IOERR_DELETE;
    return rc;
}

static int vfs_access(sqlite3_vfs *vfs, const char *path, int flags, int *ret)
{
    (void)vfs;
    errno = 0;
    int rc = default_vfs->xAccess(default_vfs, path, flags, ret);
    return disk_report_eio("look up", path) ? SQLITE_IOERR_ACCESS : rc;
}

static int vfs_full_pathname(sqlite3_vfs *vfs, const char *path, int bytes, char *ret)
{
    (void)vfs;
    errno = 0;
    int rc = default_vfs->xFullPathname(default_vfs, path, bytes, ret);
    return disk_report_eio("look up", path) ? SQLITE_IOERR : rc;
}

static int vfs_randomness(sqlite3_vfs *vfs, int bytes, char *ret)
{
    (void)vfs;
    return default_vfs->xRandomness(default_vfs, bytes, ret);
}

static int vfs_sleep(sqlite3_vfs *vfs, int us)
{
    (void)vfs;
    return default_vfs->xSleep(default_vfs, us);
}

static int vfs_current_time(sqlite3_vfs *vfs, double *ret)
{
    (void)vfs;
    return default_vfs->xCurrentTime(default_vfs, ret);
}

static int vfs_last_error(sqlite3_vfs *vfs, int bytes, char *ret)
{
    (void)vfs;
    return default_vfs->xGetLastError(default_vfs, bytes, ret);
}

/* SQLite retries a failed open read-only. If the file was to be created, that replaces EIO with ENOENT in errno. */
static int system_open(const char *path, int flags, int mode)
{
    int fd = open(path, flags, mode);
    if (fd == -1)
        disk_report_eio("open", path);
    return fd;
}

/* If SQLite cannot be initialized, nothing is registered and every sqlite3_open_v2() fails. */
static void register_vfs(void)
{
    static sqlite3_vfs vfs = {
        .iVersion = 1,
        .zName = VFS_NAME,
        .xOpen = vfs_open,
        .xDelete = vfs_delete,
        .xAccess = vfs_access,
        .xFullPathname = vfs_full_pathname,
        .xRandomness = vfs_randomness,
        .xSleep = vfs_sleep,
        .xCurrentTime = vfs_current_time,
        .xGetLastError = vfs_last_error,
    };
    default_vfs = sqlite3_vfs_find(NULL);
    if (default_vfs == NULL)
        return;
    if (default_vfs->iVersion >= 3 && default_vfs->xSetSystemCall != NULL)
        default_vfs->xSetSystemCall(default_vfs, "open", (sqlite3_syscall_ptr)system_open);
    vfs.szOsFile = (int)sizeof(struct file) + default_vfs->szOsFile;
    vfs.mxPathname = default_vfs->mxPathname;
    sqlite3_vfs_register(&vfs, 0);
}

const char *vfs_name(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, register_vfs);
    return VFS_NAME;
}

static struct file *file_of(sqlite3 *db)
{
    struct file *f = NULL;
    sqlite3_file_control(db, "main", FCNTL_GET_FILE, &f);
    assert(f != NULL);
    return f;
}

bool vfs_has_failed(sqlite3 *db)
{
    return file_of(db)->failed;
}

void vfs_set_hooks(sqlite3 *db, struct vfs_hooks hooks)
{
    file_of(db)->hooks = hooks;
}
