/* lock_watcher.h - runs all watches of locks of a pool, with one thread and one connection. The
 * thread starts with the first task, and exits when it has been idle for a few seconds. Such a task is not ordered with
 * the others of its queue, and is not counted among them. Call every function under the pool's mutex. */
#pragma once
#include "node/client/client_pool.h"

/* Creates p->watcher if necessary. */
void lock_watcher_add(struct client_pool *p, struct client_task *task);
/* Takes out a task that is not done. Sends nothing. */
void lock_watcher_remove(struct lock_watcher *w, struct client_task *task);
/* Fails the watches of a queue. */
void lock_watcher_abort(struct lock_watcher *w, struct client_queue *q);
/* Fails all watches, and waits for the thread to exit. The pool must be stopping. NULL is fine. */
void lock_watcher_close(struct lock_watcher *w);
