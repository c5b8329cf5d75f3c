/* wal_index.c - see wal_index.h.
 *
 * For other processes, the -shm file holds a copy of the index, which is written after each transaction. Towards them
 * this process acts as a writer whose transaction never ends. It does not know which WAL frames their readers need, so
 * it neither checkpoints nor resets the WAL while one of them reads.
 *
 * Source: https://www.sqlite.org/walformat.html, which fixes the offsets and locks below for all versions. */
#include "store/rows/wal_index.h"
#include "store/base/disk.h"
#include <fcntl.h>
#include <pthread.h>
#include <sqlite3.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEADER_BYTES 96   /* Up to the checkpoint's position and the read marks, */
#define TABLES_OFFSET 136 /* which end here. */
#define LOCKS_OFFSET 120

/* LOCK_IN_USE tells a process that opens the file not to rebuild the index. */
enum lock { LOCK_WRITER, LOCK_CHECKPOINT, LOCK_RECOVER, LOCK_READERS, LOCK_IN_USE = SQLITE_SHM_NLOCK };
#define N_READ_LOCKS (LOCK_IN_USE - LOCK_READERS)

struct wal_index {
    struct wal_index *next;
    pid_t pid;   /* A child process must not join its parent's index. */
    ino_t inode; /* Of the database, which a snapshot may replace. */
    char *path;  /* Of the -shm file. */
    int fd;
    unsigned n_users;
    uint8_t **regions;
    int n_regions, region_bytes;
    int holders[SQLITE_SHM_NLOCK]; /* -1: the lock is exclusive. */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; /* Guards the list and its indexes. Never held for a write. */
static struct wal_index *indexes;

/* ---- Other processes ---- */

static struct flock range(short type, int first, int n)
{
    return (struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = LOCKS_OFFSET + first, .l_len = n};
}

static bool lock_file(const struct wal_index *x, short type, int first, int n)
{
    struct flock lock = range(type, first, n);
    return fcntl(x->fd, F_OFD_SETLK, &lock) == 0;
}

static bool exclude_readers(const struct wal_index *x)
{
    return lock_file(x, F_WRLCK, LOCK_READERS, N_READ_LOCKS);
}

static bool has_readers(const struct wal_index *x)
{
    struct flock lock = range(F_WRLCK, LOCK_READERS, N_READ_LOCKS);
    return fcntl(x->fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

/* The file may be outdated, so readers are excluded until the first copy. If one is reading now, the file is current. */
static int open_file(struct wal_index *x, mode_t mode)
{
    x->fd = disk_open(x->path, O_RDWR | O_CREAT | O_NOFOLLOW, mode);
    if (x->fd < 0)
        return is_no_space(errno) ? SQLITE_FULL : SQLITE_CANTOPEN;
    exclude_readers(x);
    if (lock_file(x, F_WRLCK, LOCK_WRITER, LOCK_RECOVER - LOCK_WRITER) && lock_file(x, F_RDLCK, LOCK_IN_USE, 1))
        return SQLITE_OK;
    return errno == EAGAIN || errno == EACCES ? SQLITE_BUSY : SQLITE_IOERR_SHMLOCK;
}

static const uint8_t *region_at(struct wal_index *x, int i)
{
    pthread_mutex_lock(&mutex);
    const uint8_t *region = i < x->n_regions ? x->regions[i] : NULL;
    pthread_mutex_unlock(&mutex);
    return region;
}

/* The tables only grow while other processes read, and the header comes last, as with any writer. */
static bool write_copy(struct wal_index *x, size_t header_len)
{
    const uint8_t *region;
    for (int i = 0; (region = region_at(x, i)) != NULL; i++) {
        int from = i == 0 ? TABLES_OFFSET : 0;
        if (!disk_write(x->fd, region + from, (size_t)(x->region_bytes - from), (off_t)i * x->region_bytes + from))
            return false;
    }
    region = region_at(x, 0);
    return region == NULL || disk_write(x->fd, region, header_len, 0);
}

/* The caller holds LOCK_WRITER. An outdated copy must not remain: after this process has ended, another one would
 * checkpoint only the frames in that copy, and then delete the WAL. */
static void publish(struct wal_index *x)
{
    bool has_read_marks = !exclude_readers(x);
    if (!write_copy(x, has_read_marks ? HEADER_BYTES : TABLES_OFFSET) && !disk_report_eio("write", x->path) &&
        ftruncate(x->fd, 0) != 0)
        disk_report_eio("truncate", x->path);
    else
        lock_file(x, F_UNLCK, LOCK_READERS, N_READ_LOCKS);
}

/* ---- Joining and leaving ---- */

static void destroy(struct wal_index *x)
{
    for (int i = 0; i < x->n_regions; i++)
        free(x->regions[i]);
    disk_close(x->fd);
    free(x->regions);
    free(x->path);
    free(x);
}

static bool join_existing(struct wal_index_user *u, const char *path, ino_t inode)
{
    pthread_mutex_lock(&mutex);
    struct wal_index *x = indexes;
    while (x != NULL && (x->pid != getpid() || x->inode != inode || strcmp(x->path, path) != 0))
        x = x->next;
    if (x != NULL)
        x->n_users++;
    pthread_mutex_unlock(&mutex);
    u->index = x;
    return x != NULL;
}

/* If two threads create an index at once, one gets SQLITE_BUSY from the file's locks, and SQLite retries. */
int wal_index_join(struct wal_index_user *u, const char *path, bool is_writer)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return SQLITE_IOERR_FSTAT;
    struct wal_index *x = malloc(sizeof *x);
    if (x == NULL)
        return SQLITE_NOMEM;
    *x = (struct wal_index){.pid = getpid(), .inode = st.st_ino, .fd = -1, .n_users = 1};
    if (asprintf(&x->path, "%s-shm", path) < 0) {
        free(x);
        return SQLITE_NOMEM;
    }
    bool has_joined = join_existing(u, x->path, x->inode);
    int rc = has_joined ? SQLITE_OK : is_writer ? open_file(x, st.st_mode & ACCESSPERMS) : SQLITE_NOTFOUND;
    if (has_joined || rc != SQLITE_OK) {
        destroy(x);
        return rc;
    }
    pthread_mutex_lock(&mutex);
    x->next = indexes;
    indexes = u->index = x;
    pthread_mutex_unlock(&mutex);
    return SQLITE_OK;
}

void wal_index_leave(struct wal_index_user *u, bool deletes)
{
    struct wal_index *x = u->index, **link = &indexes;
    for (int i = 0; i < SQLITE_SHM_NLOCK; i++)
        wal_index_lock(u, i, 1, SQLITE_SHM_UNLOCK);
    u->index = NULL;
    pthread_mutex_lock(&mutex);
    while (*link != x)
        link = &(*link)->next;
    bool is_last = --x->n_users == 0;
    if (is_last)
        *link = x->next;
    pthread_mutex_unlock(&mutex);
    if (is_last && deletes)
        unlink(x->path);
    if (is_last)
        destroy(x);
}

/* ---- Memory ---- */

static bool add_region(struct wal_index *x, int bytes)
{
    uint8_t **regions = reallocarray(x->regions, (size_t)x->n_regions + 1, sizeof *regions);
    if (regions == NULL)
        return false;
    x->regions = regions;
    x->region_bytes = bytes;
    regions[x->n_regions] = calloc(1, (size_t)bytes);
    if (regions[x->n_regions] == NULL)
        return false;
    x->n_regions++;
    return true;
}

int wal_index_map(struct wal_index_user *u, int region, int bytes, bool extends, void volatile **ret)
{
    struct wal_index *x = u->index;
    pthread_mutex_lock(&mutex);
    while (extends && x->n_regions <= region && add_region(x, bytes))
        continue;
    *ret = region < x->n_regions ? x->regions[region] : NULL;
    pthread_mutex_unlock(&mutex);
    return *ret == NULL && extends ? SQLITE_NOMEM : SQLITE_OK;
}

/* ---- Locks ---- */

static void release(struct wal_index_user *u, int first, int n)
{
    pthread_mutex_lock(&mutex);
    for (int i = first; i < first + n; i++) {
        if (((u->shared | u->exclusive) & 1u << i) != 0)
            u->index->holders[i] += (u->exclusive & 1u << i) != 0 ? 1 : -1;
        u->shared &= ~(1u << i);
        u->exclusive &= ~(1u << i);
    }
    pthread_mutex_unlock(&mutex);
}

/* SQLite never upgrades or downgrades a lock, but may ask again for a lock that it holds. */
static bool acquire(struct wal_index_user *u, int first, int n, bool is_exclusive)
{
    int *holders = u->index->holders;
    unsigned *held = is_exclusive ? &u->exclusive : &u->shared;
    bool is_free = true;
    pthread_mutex_lock(&mutex);
    for (int i = first; i < first + n; i++)
        is_free &= (*held & 1u << i) != 0 || (is_exclusive ? holders[i] == 0 : holders[i] >= 0);
    for (int i = first; is_free && i < first + n; i++) {
        if ((*held & 1u << i) == 0)
            holders[i] += is_exclusive ? -1 : 1;
        *held |= 1u << i;
    }
    pthread_mutex_unlock(&mutex);
    return is_free;
}

/* A checkpoint takes the first read lock exclusively, and a reset of the WAL takes all the others. */
int wal_index_lock(struct wal_index_user *u, int first, int n, int flags)
{
    bool is_exclusive = (flags & SQLITE_SHM_EXCLUSIVE) != 0;
    bool is_checkpoint = is_exclusive && first == LOCK_READERS;
    bool is_reset = is_exclusive && first > LOCK_READERS && n > 1;
    if ((flags & SQLITE_SHM_UNLOCK) != 0) {
        if ((u->exclusive & 1u << LOCK_WRITER) != 0 && (first == LOCK_WRITER || is_reset))
            publish(u->index);
        release(u, first, n);
        return SQLITE_OK;
    }
    if (!acquire(u, first, n, is_exclusive))
        return SQLITE_BUSY;
    if ((is_checkpoint && has_readers(u->index)) || (is_reset && !exclude_readers(u->index))) {
        release(u, first, n);
        return SQLITE_BUSY;
    }
    return SQLITE_OK;
}
