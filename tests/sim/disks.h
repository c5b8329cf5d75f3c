/* disks.h - the nodes' data directories, /sim/n1 and so on, on their fake disks: for SQLite through a VFS, for the few
 * calls that store/ makes itself by the linker's --wrap. So the state file is subject to the same power failures,
 * errors and full disks as the log, and store/ runs as it is. */
#pragma once
#include "tests/support/fakedisk.h"
#include <sys/types.h>

#define DISKS_PREFIX "/sim/n"

/* Register the VFS, once. */
void disks_init(void);
/* What is now at /sim/nNUMBER. NULL: nothing. */
void disks_mount(int number, struct fakedisk *disk);
/* Cuts the power of this disk when the store has written its next run file, before the sync. NULL cancels that. */
void disks_tear_next_run(const struct fakedisk *disk);
/* The disk a path leads to and the name on it ("" for the directory); NULL: not ours. */
struct fakedisk *disks_find(const char *path, const char **ret_name);
/* The path to use for a file that is on no simulated disk. A simulated process sees only the real time zones. */
const char *disks_outside(const char *path);

struct open_file {
    struct fakedisk *disk;
    struct io_file *file; /* NULL: the directory. */
    bool is_new_run, survives_exec;
    off_t read_offset; /* Of a stream. */
};
/* NULL: the descriptor is not that of a simulated file. */
struct open_file *disks_file(int fd);
/* Converts a result of struct io_ops to 0, or to -1 and errno. */
int disks_result(int rc);
/* Call this before an fsync. A background thread of a simulated process waits for as long as its disk takes, and the
 * main thread for sim_node.sync_us. */
void disks_await_sync(bool is_flush);
/* A process has died: drops its descriptors, and SQLite's locks and shared memory. */
void disks_close_all(const struct fakedisk *disk, bool is_exec);
void vfs_forget(const struct fakedisk *disk);
