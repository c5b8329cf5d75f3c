/* client_future.h - a reusable slot for one task of a client_thread, with a descriptor for an event loop.
 * The descriptor is readable exactly while the task is done and not finished. One thread at a time.
 * In a forked child, the same number refers to a new descriptor, and a task of the parent is done with
 * CLIENT_EUNKNOWN. */
#pragma once
#include "node/client/client_thread.h"
#include <sys/types.h>

struct client_future {
    int fd;         /* -1 once released. */
    bool is_polled; /* Has no descriptor: the owner asks client_future_wait() from time to time. */
    pid_t pid;
    enum { CLIENT_FUTURE_IDLE, CLIENT_FUTURE_STARTED, CLIENT_FUTURE_FORKED } state;
    struct client_task *task; /* While started. */
};

/* Returns 0 or an errno value. The future can be released in either case. */
int client_future_init(struct client_future *f);
/* For a future without a descriptor. */
void client_future_init_polled(struct client_future *f);
/* Cancels the task and closes the descriptor. Releasing twice is fine. */
void client_future_release(struct client_future *f);
/* -1 if polled or released. */
int client_future_fd(struct client_future *f);

/* Has a task been started, and not yet finished or cancelled? */
bool client_future_is_busy(const struct client_future *f);
/* The future must not be busy. Returns 0 or an errno value, as client_thread_submit() does. */
int client_future_start(struct client_future *f, struct client_thread *t, const struct client_job *job);
/* Is the task done? Waits for up to `ms`, or until a signal arrives. False if the future is not busy. */
bool client_future_wait(struct client_future *f, int ms);
/* The task must be done. The future is idle afterwards. */
void client_future_finish(struct client_future *f, struct client_result *ret);
/* Does not block. The future is idle afterwards. A write may still take effect. */
void client_future_cancel(struct client_future *f);
