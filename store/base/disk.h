/* disk.h - the system calls whose failure means that the disk cannot be trusted: syncs, reads and lookups. Any thread.
 *
 * After a failed sync, Linux marks the unwritten pages clean: reads still return them, and the next sync succeeds
 * without writing them. So a failed sync is fatal whatever errno says, ENOSPC included. A failed read says nothing
 * about the contents of the file, so it must never count as corruption.
 *
 * The daemon installs a handler that exits. Without a handler the functions return, with errno set to EIO so that no
 * caller waits for free space. `name` identifies the file in the message. */
#pragma once
#include <errno.h>
#include <sys/types.h>

/* Sets the handler of this process. Call it before any thread starts. The handler runs on the thread that failed. */
void disk_on_failure(void (*handler)(void *ctx, const char *why), void *ctx);
/* Passes "cannot ACTION NAME: errno's text" to the handler. Returns false. */
bool disk_report_failure(const char *action, const char *name);
/* Call it after a failed open, stat or similar call. Reports EIO and returns true; any other errno is left alone. */
bool disk_report_eio(const char *action, const char *name);
/* False only if the path is known to be missing. EIO is reported. */
bool disk_exists(const char *path);
/* open() with O_CLOEXEC. EIO is reported. */
int disk_open(const char *path, int flags, mode_t mode);
/* close() that keeps errno and accepts -1. */
void disk_close(int fd);

/* A serving event loop must not wait for an fsync. The daemon sets 1 while its loop serves, and every fsync asserts
 * that the count is not positive. A rare exception subtracts 1 for its duration, and gives its reason. */
extern thread_local int disk_sync_bans;

[[nodiscard]] bool disk_sync(int fd, const char *name);      /* fsync */
[[nodiscard]] bool disk_sync_data(int fd, const char *name); /* fdatasync */
/* Syncs a file or a directory. If the path cannot be opened, errno says why and only EIO is reported. */
[[nodiscard]] bool disk_sync_path(const char *path);
/* Waits until this range is written (len 0: to the end of the file), so that the sync that must still follow is short.
 * One sync of thousands of pages would delay the syncs of the log by 100 ms. */
[[nodiscard]] bool disk_write_out(int fd, off_t at, off_t len, const char *name);

/* Reads len bytes, or fewer at the end of the file. Returns the count, or -1. */
ssize_t disk_read(int fd, void *to, size_t len, off_t at, const char *name);
/* The same for the start of the file at `path`. */
ssize_t disk_read_file(const char *path, void *ret, size_t cap);
/* A failed write is not a disk failure by itself: errno says why. */
[[nodiscard]] bool disk_write(int fd, const void *from, size_t len, off_t at);
/* Writes every byte of a file again, in place, and syncs the file. This makes the file durable even if the previous
 * process exited because a sync of it failed. Nobody else may write to the file meanwhile. */
[[nodiscard]] bool disk_rewrite(const char *path);

/* An exhausted quota counts as a full disk. */
static inline bool is_no_space(int error)
{
    return error == ENOSPC || error == EDQUOT;
}
