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
#include "lua/native/held_job.h"

struct drain;

/* Takes ownership of the client, which has no session, even on failure. Returns 0, ENOMEM, or EAGAIN if there is no
 * thread. */
int drain_open(struct client *c, unsigned drain_ms, bool takes_signals, struct drain **ret);
void drain_close(struct drain *d); /* NULL is fine. */

/* Begins the drain unless it has begun. Returns its deadline, in the time of channel_now_ms(). */
int64_t drain_begin(struct drain *d);
bool drain_has_begun(struct drain *d);
/* Copies what the worker holds now. False: out of memory. */
bool drain_watch(struct drain *d, const struct held_view *view);
/* The watched job is released with a delay of at least ms. */
void drain_delay(struct drain *d, unsigned ms);
