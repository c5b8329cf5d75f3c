/* capture.h - keeps the end of what a command writes to one stream, and can pass all of it on. A thread does the
 * copying, so that a reader that blocks cannot delay the supervisor. */
#pragma once
#include "store/base/thread.h"
#include <stdatomic.h>
#include <stddef.h>

struct capture {
    /* Set these two fields, and zero the rest. */
    size_t limit_bytes;
    int echo_fd; /* Receives a copy of everything. -1: none. */

    int fd; /* The command writes here. */
    /* Valid after capture_finish(). */
    char *bytes;
    size_t len;
    bool is_truncated;

    int read_fd;
    struct thread thread;
    atomic_bool is_finishing;
};

/* False, with errno set: the capture has not started, and needs only capture_release(). */
bool capture_start(struct capture *c);
/* Call this when the command has ended. Waits until its output has been passed on. */
void capture_finish(struct capture *c);
void capture_release(struct capture *c);
