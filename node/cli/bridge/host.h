/* host.h - the process that a bridge serves. All functions but host_open() and host_close() are thread-safe. */
#pragma once
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct host {
    pid_t pid;
    uint64_t start_ticks; /* With the pid, this identifies the process. */
    int stat_fd;          /* /proc/PID/stat. An open descriptor never refers to a later process with the same pid. */
    int pid_fd;           /* Readable once the process has exited. -1 if the kernel has no pidfd_open(). */
};

enum host_state { HOST_RUNNING, HOST_STOPPED, HOST_EXITED };

/* False, with errno set: /proc does not show such a process. */
bool host_open(struct host *h, pid_t pid);
void host_close(struct host *h);
enum host_state host_state(const struct host *h);
/* Returns a new descriptor for the host's standard error, or -1. */
int host_open_stderr(const struct host *h);
/* Changes to the host's working directory, if that is permitted, so that relative paths mean the same in both. */
void host_follow_directory(const struct host *h);
