/* client_thread.h - runs the jobs of one client in order on a thread, for callers that must not block.
 * All functions are for the owner of the client, one thread at a time. While jobs are pending, the owner may call only
 * the thread-safe functions of client.h. A forked child inherits no job and no thread.
 *
 *   a task:  queued --> running --> done --> freed by client_task_finish()
 *              `-- timed out, or stopped --^
 *   client_task_cancel() frees a task in any state. */
#pragma once
#include "node/client/client_job.h"

struct client_thread;
struct client_task;

/* Borrows the client. The thread starts with the first task. NULL: out of memory. */
struct client_thread *client_thread_open(struct client *c);
/* Ends all tasks and then the thread. A task that was not sent fails with CLIENT_EUNAVAILABLE, and a write that was
 * sent with CLIENT_EUNKNOWN. A later task starts a new thread. NULL is fine. */
void client_thread_stop(struct client_thread *t);
/* Stops and frees. The tasks stay valid. NULL is fine. */
void client_thread_close(struct client_thread *t);
/* False for NULL. */
bool client_thread_is_running(const struct client_thread *t);
/* Waits for up to `ms` until no task is pending. If it returns true, the owner may use the client directly until it
 * submits the next task. */
bool client_thread_wait_idle(struct client_thread *t, unsigned ms);

/* Copies the job and queues it. Its timeout counts from now. When the task is done, 1 is added to the eventfd done_fd,
 * unless that is -1. Each pending task has a waiting caller, and leaves the queue at its timeout.
 * Returns 0, or the errno value that explains why memory, a descriptor or a thread is not available. */
int client_thread_submit(struct client_thread *t, const struct client_job *job, int done_fd, struct client_task **ret);

/* Use the following functions only in the process that submitted the task. */
bool client_task_is_done(struct client_task *task);
/* Frees a task that is done, and passes its result to the caller. */
void client_task_finish(struct client_task *task, struct client_result *ret);
/* Frees a task without waiting. The task no longer uses done_fd, but may have written to it. A write may still take
 * effect. */
void client_task_cancel(struct client_task *task);
