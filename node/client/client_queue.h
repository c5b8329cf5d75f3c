/* client_queue.h - runs the jobs of a client in order in the background, for callers that must not block.
 * Queues share a pool of threads, each with a connection. Up to three threads send the short jobs of all queues in
 * pipelines. A job that waits on purpose has a thread for as long as it waits. One more thread serves all watches of
 * locks, which are outside the order of their queue (lock_watcher.h). An idle queue costs only memory.
 * All functions are for the owner of the pool's clients, one thread at a time. While jobs are pending, the owner may call
 * only the functions that client_act_for() lists. A forked child inherits no job and no thread.
 *
 *   a task:  queued <--> running --> done --> freed by client_task_finish()
 *              `-- timed out, or stopped --^
 *   client_task_cancel() frees a task in any state. */
#pragma once
#include "node/client/bell.h"
#include "node/client/client_job.h"

struct client_queue;
struct client_task;

/* Borrows the client. The queue shares the pool of `sibling`, unless that is NULL. The client must then be like
 * that of the sibling: see client_open_like(). Threads start when tasks need them. NULL: out of memory. */
struct client_queue *client_queue_open(struct client *c, struct client_queue *sibling);
/* Ends all tasks. A task that was not sent fails with CLIENT_EUNAVAILABLE, and a write that was sent with
 * CLIENT_EUNKNOWN. The tasks stay valid. NULL is fine. */
void client_queue_close(struct client_queue *q);
/* Ends the tasks of all queues of the pool in the same way, and then its threads. A later task starts a new thread. */
void client_queue_stop_pool(struct client_queue *q);
bool client_queue_has_threads(struct client_queue *q);
/* How many tasks are queued or running. */
size_t client_queue_count(struct client_queue *q);
/* For how long the running tasks have run; 0 if there are none. */
int64_t client_queue_busy_ms(struct client_queue *q);
/* As client_replacements(), for what the queue's tasks have noticed. */
uint64_t client_queue_replacements(struct client_queue *q);
/* Waits for up to `ms` until no task is pending. If it returns true, the owner may use the client directly until it
 * submits the next task. */
bool client_queue_wait_idle(struct client_queue *q, unsigned ms);

/* Copies the job and queues it. Its timeout counts from now. When the task is done, `bell` rings with `id`, unless it is
 * NULL. Each pending task has a waiting caller, and leaves the queue at its timeout. NULL: out of memory. */
struct client_task *client_queue_submit(struct client_queue *q, const struct client_job *job, struct bell *bell,
                                        uint32_t id);

/* Use the following functions only in the process that submitted the task. */
bool client_task_is_done(struct client_task *task);
/* Frees a task that is done, and passes its result to the caller. */
void client_task_finish(struct client_task *task, struct client_result *ret);
/* Frees a task without waiting. The task no longer rings its bell, but may have done so. A write may still take effect. */
void client_task_cancel(struct client_task *task);
