/* host.h - the process that a bridge serves. All functions but host_open() and host_close() are thread-safe. */
#pragma once
#include "node/cli/spawn/proc_stat.h"

struct host {
    pid_t pid;
    uint64_t start_ticks; /* With the pid, this identifies the process. */
    int stat_fd;          /* From proc_stat_open(). */
    int pid_fd;           /* Readable once the process has exited. -1 if the kernel has no pidfd_open(). */
};

/* False, with errno set: /proc does not show such a process. */
bool host_open(struct host *h, pid_t pid);
void host_close(struct host *h);
enum process_state host_state(const struct host *h);
/* Returns a new descriptor for the host's standard error, or -1. */
int host_open_stderr(const struct host *h);
/* Changes to the host's working directory, if that is permitted, so that relative paths mean the same in both. */
void host_follow_directory(const struct host *h);
