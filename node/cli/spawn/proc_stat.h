/* proc_stat.h - decides whether a process has exited, from /proc/PID/stat. Any thread. */
#pragma once
#include <stdint.h>
#include <sys/types.h>

/* A process has exited once its last thread has. It then holds no file, lock or port. */
enum process_state { PROCESS_RUNNING, PROCESS_STOPPED, PROCESS_EXITED };

struct proc_stat {
    enum process_state state; /* PROCESS_RUNNING after a failure that may be transient, such as ENOMEM. */
    int error;                /* The errno of a failure, after which the other fields are 0. */
    pid_t parent;
    uint64_t start_ticks;
};

/* Returns -1 with errno on failure. The descriptor never refers to a later process with the same ID. */
int proc_stat_open(pid_t pid);
/* Takes the result of proc_stat_open(), even -1. A process that /proc does not show counts as exited. */
struct proc_stat proc_stat_read(int fd);
struct proc_stat proc_stat_of(pid_t pid);
