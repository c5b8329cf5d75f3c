/* io_uv.c - how production does what io.h promises.
 *
 *   submit --> lane's queue --> lane's thread: run() --> finished queue --> uv_async --> loop: done()
 *
 * One mutex guards every queue: a job costs two short visits to it, next to a disk write of its own.
 * Failure: a file call that fails says so in io_error() and returns; nothing here retries or decides. */
#include "raft/io_uv.h"
#include "raft/io/directory.h"
#include <assert.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define PWRITEV_MAX 1024 /* IOV_MAX of Linux. */
#define GIVE_BACK_BYTES ((off_t)16 << 20)

struct queue {
    struct io_job *head, **tail;
};

struct lane {
    struct io_uv *io;
    struct queue queue;
    sem_t wake; /* Posted for each job, and once to stop. A condition variable costs one more system call per job. */
    pthread_t thread;
    bool running;
};

struct io_uv {
    struct io io;
    bool only_reads;
    uv_loop_t *loop;
    struct links *links;
    void (*on_timer)(struct replica *replica);
    void (*on_disk_failure)(void *ctx, const char *why);
    void *ctx;
    struct io_uv_watcher watcher;
    int directory, lock;                            /* File descriptors, or -1. */
    atomic_uint_least64_t calls_begun, calls_ended; /* Those that a disk may hang in. */

    pthread_mutex_t mutex; /* Guards the queues and defers_wakeup. */
    struct lane lanes[IO_LANES];
    struct queue finished;
    bool defers_wakeup, stopping;

    uv_async_t async;
    uv_check_t after_poll; /* Active while defers_wakeup is set. */
    uv_timer_t timer;
    int handles; /* Not yet closed. */
};

struct io_file {
    bool allows_bad_sectors;
    struct io_uv *io;
    int fd;
    uint64_t inode; /* For the watcher. */
    char name[64];
};

#define io_uv_of(i) ((struct io_uv *)((char *)(i) - offsetof(struct io_uv, io)))

/* ---- Errors ---- */

static int io_from_errno(int e)
{
    switch (e) {
    case ENOMEM:
        return IO_ENOMEM;
    case ENOENT:
        return IO_ENOENT;
    case ENOSPC:
    case EDQUOT:
        return IO_ENOSPC;
    case EEXIST:
        return IO_EEXIST;
    default:
        return IO_EIO;
    }
}

/* Puts the text of errno into io_error(). Returns IO_EIO. */
static int explain(const char *what, const char *name)
{
    char words[80];
    snprintf(io_error(), IO_ERROR_MAX, "cannot %s %.60s: %s", what, name, strerror_r(errno, words, sizeof words));
    return IO_EIO;
}

/* For errors after which the disk cannot be trusted, whatever errno says. */
static int disk_failed(struct io *io, const char *what, const char *name)
{
    const struct io_uv *u = io_uv_of(io);
    explain(what, name);
    if (u->on_disk_failure != NULL)
        u->on_disk_failure(u->ctx, io_error());
    return IO_EIO;
}

/* Note errno's words about a name, and translate it. */
static int failed(struct io *io, const char *what, const char *name)
{
    int e = errno;
    if (e == EIO)
        return disk_failed(io, what, name);
    explain(what, name);
    return io_from_errno(e);
}

/* ---- Files ---- */

static int file_open(struct io *io, const char *name, int flags, struct io_file **ret)
{
    assert(strchr(name, '/') == NULL);
    int how = O_CLOEXEC | O_NOFOLLOW | ((flags & IO_WRITE) != 0 && !io_uv_of(io)->only_reads ? O_RDWR : O_RDONLY);
    how |= (flags & IO_CREATE) != 0 ? O_CREAT | O_EXCL : 0;
    how |= (flags & IO_TRUNCATE) != 0 ? O_TRUNC : 0;
    struct io_file *f = malloc(sizeof *f);
    if (f == NULL) {
        errno = ENOMEM;
        return failed(io, "open", name);
    }
    *f = (struct io_file){.io = io_uv_of(io), .allows_bad_sectors = (flags & IO_BAD_SECTORS) != 0};
    snprintf(f->name, sizeof f->name, "%s", name);
    f->fd = openat(f->io->directory, name, how, 0600);
    if (f->fd < 0) {
        free(f);
        return failed(io, "open", name);
    }
    *ret = f;
    return 0;
}

static void file_close(struct io_file *f)
{
    close(f->fd);
    free(f);
}

static long file_pread(struct io_file *f, void *buf, size_t len, uint64_t offset)
{
    size_t done = 0;
    while (done < len) {
        ssize_t n = pread(f->fd, (char *)buf + done, len - done, (off_t)(offset + done));
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && f->allows_bad_sectors)
            return explain("read", f->name);
        if (n < 0)
            return disk_failed(&f->io->io, "read", f->name);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    return (long)done;
}

/* After a partial write: drop what is written from the front; `first` is a changed copy of the vector in front. */
static void advance(const struct iovec **iov, int *n, struct iovec *first, size_t written)
{
    while (*n > 0 && written >= first->iov_len) {
        written -= first->iov_len;
        (*iov)++;
        if (--*n > 0)
            *first = **iov;
    }
    first->iov_base = (char *)first->iov_base + written;
    first->iov_len -= written;
}

/* Write the rest of one vector that was cut by a partial write. */
static int write_rest(struct io_file *f, struct iovec rest, uint64_t *offset)
{
    while (rest.iov_len > 0) {
        ssize_t n = pwrite(f->fd, rest.iov_base, rest.iov_len, (off_t)*offset);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return n < 0 ? -1 : (errno = EIO, -1);
        rest.iov_base = (char *)rest.iov_base + n;
        rest.iov_len -= (size_t)n;
        *offset += (uint64_t)n;
    }
    return 0;
}

static int write_all(struct io_file *f, const struct iovec *iov, int n, uint64_t offset)
{
    while (n > 0) {
        ssize_t written = pwritev(f->fd, iov, n < PWRITEV_MAX ? n : PWRITEV_MAX, (off_t)offset);
        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0)
            return failed(&f->io->io, "write", f->name);
        struct iovec first = *iov;
        offset += (uint64_t)written;
        advance(&iov, &n, &first, (size_t)written);
        if (n > 0 && first.iov_len < iov->iov_len) {
            if (write_rest(f, first, &offset) != 0)
                return failed(&f->io->io, "write", f->name);
            iov++;
            n--;
        }
    }
    return 0;
}

static void call_begins(struct io_uv *u)
{
    atomic_fetch_add(&u->calls_begun, 1);
}

static void call_ends(struct io_uv *u)
{
    atomic_fetch_add(&u->calls_ended, 1);
}

static int file_pwritev(struct io_file *f, const struct iovec *iov, int n, uint64_t offset)
{
    call_begins(f->io);
    int rc = write_all(f, iov, n, offset);
    call_ends(f->io);
    return rc;
}

static int file_sync(struct io_file *f)
{
    call_begins(f->io);
    assert(io_sync_bans <= 0);
    int rc = fdatasync(f->fd);
    if (rc == 0 && f->io->watcher.synced != NULL)
        f->io->watcher.synced(f->io->watcher.ctx, f->fd, &f->inode);
    call_ends(f->io);
    return rc == 0 ? 0 : disk_failed(&f->io->io, "fsync", f->name);
}

/* A file system that cannot do it does it later. */
static int file_write_out(struct io_file *f, uint64_t offset, uint64_t len)
{
    call_begins(f->io);
    assert(io_sync_bans <= 0);
    int rc = sync_file_range(f->fd, (off_t)offset, (off_t)len, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    call_ends(f->io);
    bool knows_no_ranges = rc != 0 && (errno == EINVAL || errno == ESPIPE || errno == ENOSYS || errno == EOPNOTSUPP);
    return rc == 0 || knows_no_ranges ? 0 : disk_failed(&f->io->io, "fsync (sync_file_range)", f->name);
}

/* Gigabytes at once hold up the file system's journal and the disk, and with them the log's syncs, for a quarter of a
 * second. What fails here is left to the removal. */
static void file_give_back(struct io_file *f)
{
    struct stat st;
    off_t left = fstat(f->fd, &st) == 0 ? st.st_size : 0;
    while (left > GIVE_BACK_BYTES && ftruncate(f->fd, left - GIVE_BACK_BYTES) == 0 && file_sync(f) == 0)
        left -= GIVE_BACK_BYTES;
}

void io_uv_calls(const struct io *io, uint64_t *ret_begun, uint64_t *ret_ended)
{
    const struct io_uv *u = io_uv_of(io);
    *ret_ended = atomic_load(&u->calls_ended); /* First: it is never more than what has begun. */
    *ret_begun = atomic_load(&u->calls_begun);
}

void io_uv_call_begins(struct io *io)
{
    call_begins(io_uv_of(io));
}

void io_uv_call_ends(struct io *io)
{
    call_ends(io_uv_of(io));
}

static int file_size(struct io_file *f, uint64_t *ret)
{
    struct stat st;
    if (fstat(f->fd, &st) != 0)
        return failed(&f->io->io, "stat", f->name);
    *ret = (uint64_t)st.st_size;
    return 0;
}

static int file_allocate(struct io_file *f, uint64_t len)
{
    int rc;
    call_begins(f->io);
    do {
        rc = posix_fallocate(f->fd, 0, (off_t)len);
    } while (rc == EINTR);
    call_ends(f->io);
    errno = rc;
    return rc == 0 ? 0 : failed(&f->io->io, "reserve space for", f->name);
}

static bool is_watched(const struct io_uv *u, const char *name)
{
    return u->watcher.watches != NULL && u->watcher.watches(name);
}

static void announce_removal(const struct io_uv *u, const char *name)
{
    if (is_watched(u, name))
        u->watcher.removing(u->watcher.ctx, name);
}

/* The watcher's descriptor is opened first, because another program may delete the new name at once. */
static int dir_rename(struct io *io, const char *from, const char *to)
{
    struct io_uv *u = io_uv_of(io);
    call_begins(u);
    announce_removal(u, from);
    announce_removal(u, to);
    int fd = is_watched(u, to) ? openat(u->directory, from, O_RDWR | O_CLOEXEC | O_NOFOLLOW) : -1;
    int rc = renameat(u->directory, from, u->directory, to) == 0 ? 0 : failed(io, "rename", from);
    if (fd >= 0 && rc == 0)
        u->watcher.renamed(u->watcher.ctx, to, fd);
    else if (fd >= 0)
        close(fd);
    call_ends(u);
    return rc;
}

static int dir_unlink(struct io *io, const char *name)
{
    announce_removal(io_uv_of(io), name);
    return unlinkat(io_uv_of(io)->directory, name, 0) == 0 ? 0 : failed(io, "remove", name);
}

static int dir_list(struct io *io, void (*each)(void *ctx, const char *name), void *ctx)
{
    int fd = openat(io_uv_of(io)->directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd >= 0 ? fdopendir(fd) : NULL;
    if (dir == NULL) {
        int rc = failed(io, "list", "the directory");
        if (fd >= 0)
            close(fd);
        return rc;
    }
    errno = 0;
    for (struct dirent *e; (e = readdir(dir)) != NULL; errno = 0)
        each(ctx, e->d_name);
    int rc = errno != 0 ? failed(io, "list", "the directory") : 0;
    closedir(dir);
    return rc;
}

static int dir_sync(struct io *io)
{
    struct io_uv *u = io_uv_of(io);
    call_begins(u);
    assert(io_sync_bans <= 0);
    int rc = fsync(u->directory);
    call_ends(u);
    return rc == 0 ? 0 : disk_failed(io, "fsync", "the directory");
}

static int dir_space(struct io *io, uint64_t *ret_free)
{
    struct statvfs fs;
    if (fstatvfs(io_uv_of(io)->directory, &fs) != 0)
        return failed(io, "get the free space of", "the directory");
    *ret_free = (uint64_t)fs.f_bavail * fs.f_frsize;
    return 0;
}

/* ---- Lanes ---- */

static void queue_init(struct queue *q)
{
    q->head = NULL;
    q->tail = &q->head;
}

static void queue_push(struct queue *q, struct io_job *job)
{
    job->next = NULL;
    *q->tail = job;
    q->tail = &job->next;
}

static struct io_job *queue_pop(struct queue *q)
{
    struct io_job *job = q->head;
    if (job != NULL)
        q->head = job->next;
    if (q->head == NULL)
        q->tail = &q->head;
    return job;
}

/* The next job, or NULL when the lane is to end and none is left. */
static struct io_job *lane_wait(struct lane *lane)
{
    struct io_uv *io = lane->io;
    while (sem_wait(&lane->wake) != 0) /* Fails only when interrupted. */
        continue;
    pthread_mutex_lock(&io->mutex);
    struct io_job *job = queue_pop(&lane->queue);
    pthread_mutex_unlock(&io->mutex);
    return job;
}

static void *lane_work(void *arg)
{
    struct lane *lane = arg;
    struct io_job *job;
    while ((job = lane_wait(lane)) != NULL) {
        job->run(job);
        pthread_mutex_lock(&lane->io->mutex);
        queue_push(&lane->io->finished, job);
        bool is_deferred = lane->io->defers_wakeup && lane == &lane->io->lanes[IO_LANE_LOG];
        pthread_mutex_unlock(&lane->io->mutex);
        if (!is_deferred)
            uv_async_send(&lane->io->async);
    }
    return NULL;
}

static void lane_submit(struct io *io, enum io_lane which, struct io_job *job)
{
    struct io_uv *u = io_uv_of(io);
    struct lane *lane = &u->lanes[which];
    pthread_mutex_lock(&u->mutex);
    assert(!u->stopping);
    queue_push(&lane->queue, job);
    pthread_mutex_unlock(&u->mutex);
    sem_post(&lane->wake);
}

/* Call done() of what is finished now; what they submit comes another time. */
static void deliver(struct io_uv *u)
{
    pthread_mutex_lock(&u->mutex);
    struct io_job *job = u->finished.head;
    queue_init(&u->finished);
    u->defers_wakeup = false;
    pthread_mutex_unlock(&u->mutex);
    while (job != NULL) {
        struct io_job *next = job->next; /* done() may free it. */
        job->done(job);
        job = next;
    }
}

static void on_async(uv_async_t *async)
{
    deliver(async->data);
}

static void after_poll(uv_check_t *check)
{
    uv_check_stop(check);
    deliver(check->data);
}

void io_uv_defer_wakeup(struct io *io)
{
    struct io_uv *u = io_uv_of(io);
    pthread_mutex_lock(&u->mutex);
    u->defers_wakeup = true;
    pthread_mutex_unlock(&u->mutex);
    uv_check_start(&u->after_poll, after_poll);
}

/* ---- Clock, chance, timer ---- */

static uint64_t clock_now_us(struct io *io)
{
    (void)io;
    return uv_hrtime() / 1000;
}

static uint64_t clock_wall_us(struct io *io)
{
    struct timespec now;
    (void)io;
    clock_gettime(CLOCK_REALTIME, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static uint64_t clock_now_ms(struct io *io)
{
    (void)io;
    return uv_hrtime() / 1000000;
}

static uint64_t chance(struct io *io)
{
    (void)io;
    uint64_t v = 0;
    while (getrandom(&v, sizeof v, 0) != (ssize_t)sizeof v) /* Fails only when interrupted before the pool is ready. */
        continue;
    return v;
}

static void on_timeout(uv_timer_t *timer)
{
    struct io_uv *u = timer->data;
    u->on_timer(u->io.replica);
}

static void timer_set(struct io *io, uint64_t at_ms)
{
    struct io_uv *u = io_uv_of(io);
    uint64_t now_ms = uv_now(u->loop); /* What libuv counts from. */
    uv_timer_start(&u->timer, on_timeout, at_ms > now_ms ? at_ms - now_ms : 0, 0);
}

/* ---- Links ---- */

static void link_send(struct io *io, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                      const struct io_slice *slices, size_t n)
{
    if (io_uv_of(io)->links != NULL)
        links_send(io_uv_of(io)->links, peer, kind, head, head_len, slices, n);
}

static void link_peer(struct io *io, uint64_t peer, const char *address)
{
    if (io_uv_of(io)->links != NULL)
        links_peer(io_uv_of(io)->links, peer, address);
}

static size_t link_backlog(struct io *io, uint64_t peer)
{
    return io_uv_of(io)->links != NULL ? links_backlog(io_uv_of(io)->links, peer) : SIZE_MAX;
}

static const struct io_ops io_uv_ops = {
    .open = file_open,
    .close = file_close,
    .pread = file_pread,
    .pwritev = file_pwritev,
    .sync = file_sync,
    .write_out = file_write_out,
    .give_back = file_give_back,
    .size = file_size,
    .allocate = file_allocate,
    .rename = dir_rename,
    .unlink = dir_unlink,
    .list = dir_list,
    .sync_dir = dir_sync,
    .space = dir_space,
    .submit = lane_submit,
    .now_ms = clock_now_ms,
    .now_us = clock_now_us,
    .wall_us = clock_wall_us,
    .random = chance,
    .timer = timer_set,
    .send = link_send,
    .peer = link_peer,
    .backlog = link_backlog,
};

/* ---- Opening and closing ---- */

static int refuse(const struct io_uv *u, char error[256], const char *what, const char *directory)
{
    int e = errno;
    char words[80];
    snprintf(error, 256, "%s %s: %s", what, directory, strerror_r(e, words, sizeof words));
    if (e == EIO && u->on_disk_failure != NULL)
        u->on_disk_failure(u->ctx, error);
    return IO_UV_EIO;
}

static int lock_directory(struct io_uv *u, const char *directory, char error[256])
{
    if (flock(u->lock, (u->only_reads ? LOCK_SH : LOCK_EX) | LOCK_NB) == 0)
        return 0;
    if (errno != EWOULDBLOCK)
        return refuse(u, error, "cannot lock the directory", directory);
    snprintf(error, 256, "the data directory %s is locked by another process; stop that process, or change data_dir",
             directory);
    return IO_UV_EBUSY;
}

static int look_at_directory(struct io_uv *u, const char *directory, char error[256])
{
    u->directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (u->directory < 0)
        return refuse(u, error, "cannot open the directory", directory);
    u->lock = openat(u->directory, IO_UV_LOCK_NAME, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (u->lock < 0)
        return errno == ENOENT ? 0 : refuse(u, error, "cannot open the file " IO_UV_LOCK_NAME " in", directory);
    return lock_directory(u, directory, error);
}

static int open_directory(struct io_uv *u, const char *directory, char error[256])
{
    if (!directory_create_parents(directory))
        return refuse(u, error, "cannot create the parent directories of", directory);
    bool is_new = mkdir(directory, 0700) == 0;
    if (!is_new && errno != EEXIST)
        return refuse(u, error, "cannot create the directory", directory);
    if (is_new && !directory_sync_parent(directory))
        return refuse(u, error, "cannot fsync the parent directory of", directory);
    u->directory = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (u->directory < 0)
        return refuse(u, error, "cannot open the directory", directory);
    if (faccessat(u->directory, ".", W_OK | X_OK, AT_EACCESS) !=
        0) /* Else found out by the next new file, days later. */
        return refuse(u, error, "no permission to write to the directory", directory);
    u->lock = openat(u->directory, IO_UV_LOCK_NAME, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (u->lock < 0)
        return refuse(u, error, "cannot open the file " IO_UV_LOCK_NAME " in", directory);
    return lock_directory(u, directory, error);
}

static int start_lanes(struct io_uv *u, char error[256])
{
    for (int i = 0; i < IO_LANES; i++) {
        errno = pthread_create(&u->lanes[i].thread, NULL, lane_work, &u->lanes[i]);
        if (errno != 0)
            return refuse(u, error, "cannot start an I/O thread for", "the Raft log");
        u->lanes[i].running = true;
    }
    return 0;
}

/* Let the lanes run what they have, and wait for them. */
static void stop_lanes(struct io_uv *u)
{
    u->stopping = true;
    for (int i = 0; i < IO_LANES; i++)
        sem_post(&u->lanes[i].wake);
    for (int i = 0; i < IO_LANES; i++)
        if (u->lanes[i].running)
            pthread_join(u->lanes[i].thread, NULL);
}

static void destroy(struct io_uv *u)
{
    for (int i = 0; i < IO_LANES; i++)
        sem_destroy(&u->lanes[i].wake);
    pthread_mutex_destroy(&u->mutex);
    if (u->lock >= 0)
        close(u->lock);
    if (u->directory >= 0)
        close(u->directory);
    free(u);
}

static void handle_closed(uv_handle_t *handle)
{
    struct io_uv *u = handle->data;
    if (--u->handles == 0)
        destroy(u);
}

static void close_handles(struct io_uv *u)
{
    uv_close((uv_handle_t *)&u->async, handle_closed);
    uv_close((uv_handle_t *)&u->after_poll, handle_closed);
    uv_close((uv_handle_t *)&u->timer, handle_closed);
}

static struct io_uv *new_io_uv(const struct io_uv_options *options)
{
    struct io_uv *u = calloc(1, sizeof *u);
    if (u == NULL)
        return NULL;
    u->io.ops = &io_uv_ops;
    u->loop = options->loop;
    u->only_reads = options->only_reads;
    u->links = options->links;
    u->on_timer = options->on_timer;
    u->on_disk_failure = options->on_disk_failure;
    u->ctx = options->ctx;
    u->directory = u->lock = -1;
    pthread_mutex_init(&u->mutex, NULL);
    queue_init(&u->finished);
    for (int i = 0; i < IO_LANES; i++) {
        u->lanes[i].io = u;
        queue_init(&u->lanes[i].queue);
        sem_init(&u->lanes[i].wake, 0, 0);
    }
    return u;
}

int io_uv_open(const struct io_uv_options *options, char error[256], struct io **ret)
{
    struct io_uv *u = new_io_uv(options);
    if (u == NULL) {
        snprintf(error, 256, "out of memory");
        return IO_UV_ENOMEM;
    }
    int rc = (u->only_reads ? look_at_directory : open_directory)(u, options->directory, error);
    if (rc == 0 && uv_async_init(u->loop, &u->async, on_async) != 0)
        rc = refuse(u, error, "cannot create a wake-up handle for", "the Raft log");
    if (rc != 0) {
        destroy(u);
        return rc;
    }
    uv_timer_init(u->loop, &u->timer); /* These two never fail. */
    uv_check_init(u->loop, &u->after_poll);
    u->async.data = u->after_poll.data = u->timer.data = u;
    u->handles = 3;
    rc = start_lanes(u, error);
    if (rc != 0) {
        stop_lanes(u);
        close_handles(u);
        return rc;
    }
    *ret = &u->io;
    return 0;
}

void io_uv_set_watcher(struct io *io, struct io_uv_watcher watcher)
{
    io_uv_of(io)->watcher = watcher;
}

void io_uv_set_links(struct io *io, struct links *links)
{
    io_uv_of(io)->links = links;
}

void io_uv_close(struct io *io)
{
    if (io == NULL)
        return;
    struct io_uv *u = io_uv_of(io);
    stop_lanes(u);
    deliver(u);
    uv_timer_stop(&u->timer);
    close(u->lock); /* Now, not when the loop gets to it: the directory is free again. */
    u->lock = -1;
    close_handles(u);
}
