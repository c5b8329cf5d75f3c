/* drain.h - enforces the drain time of a worker from another thread, because the worker's handler may hang.
 *
 * A drain begins at drain_begin(), or at the first SIGTERM if it takes signals. At its deadline, the thread returns the
 * watched job to its queue. After SIGTERM, the thread then ends the process by that signal. A second SIGTERM makes every
 * deadline pass at once.
 *
 * The signal handler is installed only while a drain that takes signals is open, and only in place of the default
 * action: a host that handles or ignores SIGTERM keeps doing so. A forked child inherits no drain, and SIGTERM ends it.
 * All functions are thread-safe. */
#pragma once
#include "node/client/client.h"

#pragma GCC visibility push(hidden)

struct drain;

struct drain_job {
    const char *words[3]; /* The queue, the job's ID and the token. */
    size_t lens[3];
    bool is_at_most_once; /* The job fails instead of being released. */
};

/* Takes ownership of the client, which has no session, even on failure. Returns 0, ENOMEM, or EAGAIN if there is no
 * thread. */
int drain_open(struct client *c, unsigned drain_ms, bool takes_signals, struct drain **ret);
void drain_close(struct drain *d); /* NULL is fine. */

/* Begins the drain unless it has begun. Returns its deadline, in the time of channel_now_ms(). */
int64_t drain_begin(struct drain *d);
bool drain_has_begun(struct drain *d);
/* Copies the job. NULL: no job is running. False: out of memory. */
bool drain_watch(struct drain *d, const struct drain_job *job);
/* The watched job is released with a delay of at least ms. */
void drain_delay(struct drain *d, unsigned ms);

#pragma GCC visibility pop
