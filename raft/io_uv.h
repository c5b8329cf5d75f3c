/* io_uv.h - struct io for production: files in one directory, a thread for each lane of jobs, libuv's timer, the
 * kernel's clock and chance, and links to peers by link.h.
 *
 * A directory has one user: it holds an exclusive flock() on the file "lock" in it, which ends with the process. */
#pragma once
#include "raft/io/io.h"
#include "raft/link/link.h"
#include <uv.h>

#define IO_UV_LOCK_NAME "lock"

/* Lets the owner distinguish the changes of names that come from this io. Called on the thread that makes the call. */
struct io_uv_watcher {
    void *ctx;
    bool (*watches)(const char *name);
    void (*removing)(void *ctx, const char *name);        /* A watched name is about to be removed or replaced. */
    void (*renamed)(void *ctx, const char *name, int fd); /* A file has got a watched name. The watcher owns fd. */
    /* After the sync of any file, before that call returns. *inode is 0 until the watcher caches the file's there. */
    void (*synced)(void *ctx, int fd, uint64_t *inode);
};

struct io_uv_options {
    const char *directory; /* Made (mode 0700) with its parents if it does not exist. */
    bool only_reads;       /* It is not made or changed, and others who only read may have it, too. */
    uv_loop_t *loop;
    struct links *links;                       /* NULL: no peers, sends are dropped. Must outlive the io. */
    void (*on_timer)(struct replica *replica); /* Called with io->replica. */
    /* Called on the thread whose sync or read has failed, or whose call got EIO. A node must exit there: after a failed
     * sync the page cache no longer shows what the disk has. If it returns or is NULL, the call returns IO_EIO. */
    void (*on_disk_failure)(void *ctx, const char *why);
    void *ctx;
};

enum io_uv_err { IO_UV_ENOMEM = -1, IO_UV_EBUSY = -2 /* another process has the directory */, IO_UV_EIO = -3 };

/* Errors come with a sentence in error. */
int io_uv_open(const struct io_uv_options *options, char error[256], struct io **ret);
/* Call it before any other use of io. The watcher must outlive io. */
void io_uv_set_watcher(struct io *io, struct io_uv_watcher watcher);
/* The links to use from now on; NULL: none. (They need the start number, which the log gives only once io is there.) */
void io_uv_set_links(struct io *io, struct links *links);
/* Call it just before the loop waits. During that wait, a finished job of IO_LANE_LOG does not wake the loop. Its
 * done() is called when the loop wakes for another reason. */
void io_uv_defer_wakeup(struct io *io);
/* How many writes and syncs have begun, and how many of them have ended, so or so. Any thread. */
void io_uv_calls(const struct io *io, uint64_t *ret_begun, uint64_t *ret_ended);
/* Counts a write of the owner in the same directory among those calls. Any thread. */
void io_uv_call_begins(struct io *io);
void io_uv_call_ends(struct io *io);
/* Run the jobs that are still queued, call their done(), then close the libuv handles; the memory is freed by
 * the loop, which must run once more. Close whatever uses io before. NULL is fine. */
void io_uv_close(struct io *io);
