/* client_pool.h - what client_queue.c, client_pool.c and lock_watcher.c share. The pool's mutex protects all of it, and
 * every function here is called under that mutex. */
#pragma once
#include "node/client/client_queue.h"
#include "node/client/leader_conn.h"
#include "store/base/hashtable.h"
#include <pthread.h>
#include <sys/queue.h>

struct client_task {
    TAILQ_ENTRY(client_task) link; /* While queued. */
    struct client_queue *queue;
    struct client_job job; /* Its arguments follow this struct, in the same allocation. */
    int64_t submitted_ms;  /* On the clock of client_pool_now_ms(). */
    bool may_pipeline;
    bool requests_lock; /* See client_job_requests_lock(). */
    bool is_running;
    bool is_aborted;   /* While running: the task is not retried. */
    bool is_cancelled; /* While running: as is_aborted, and the worker frees the task. */
    struct bell *bell;
    uint32_t id;
    struct {
        struct hashtable_link in_index;
        LIST_ENTRY(client_task) in_queue;
        size_t slot; /* In the last round that has sent it. */
        bool is_young;
    } watch; /* For lock_watcher.c. */
    struct client_result result;
    _Atomic bool is_done; /* From then on the task belongs to its caller, and its queue may be gone. */
};

struct client_queue {
    struct client_pool *pool;
    struct client *client;
    pid_t pid;             /* The process that the fields below belong to. */
    bool was_used;         /* A task has been submitted. Only the owner accesses this field, without the mutex. */
    size_t n_tasks;        /* Queued or running. */
    struct worker *worker; /* The worker that runs tasks of this queue, if any. */
    int64_t started_ms;    /* When that worker took them, on the clock of client_pool_now_ms(). */
    uint64_t skipped_scan; /* In this scan of the pool, a task of this queue was left out. */
    uint64_t n_replacements;
    LIST_HEAD(, client_task) watches; /* Not counted in n_tasks. */
};

struct client_pool {
    size_t n_queues;
    pid_t pid; /* The process that the fields below belong to. */
    pthread_mutex_t mutex;
    pthread_cond_t changed;          /* A worker has finished its tasks, or has exited. */
    TAILQ_HEAD(, client_task) tasks; /* Those that are queued, oldest first. */
    int64_t expiry_ms;               /* No queued task times out before this. */
    int64_t lookup_ms;               /* The longest that a lookup has extended a worker's timeouts. */
    uint64_t n_scans;
    struct worker *lock_worker;     /* The worker that runs requests for locks, if any. */
    uint64_t lock_skipped_scan;     /* In this scan, such a request was left out although its queue was free. */
    char cluster[CLUSTER_TEXT_MAX]; /* The cluster of the latest result. */
    LIST_HEAD(, worker) workers;
    struct worker *exited;        /* The last worker to exit, which is not joined yet. */
    struct lock_watcher *watcher; /* NULL before the first watch. */
    bool is_stopping;
};

int64_t client_pool_now_ms(const struct client_pool *p);
/* Queues a task, and finds a worker for it. */
void client_pool_add(struct client_pool *p, struct client_task *task);
/* Finds workers for the queued tasks. */
void client_pool_dispatch(struct client_pool *p);
/* Fails the queued tasks of a queue, or of all queues if it is NULL, and marks their running ones as aborted. */
void client_pool_abort(struct client_pool *p, struct client_queue *q);
/* Ends the worker's round soon. Without `force`, a pipeline is left alone, because it is short and serves others. */
void client_pool_interrupt(struct worker *w, bool force);
/* Aborts all tasks, and waits for all workers to exit. */
void client_pool_stop(struct client_pool *p);
/* Hands a task that has its result to its caller. */
void client_task_complete(struct client_task *task);
/* Sets the result for an errno value that explains a missing thread, descriptor or memory. */
void client_task_fail_to_start(struct client_task *task, int error);
void client_task_free(struct client_task *task);
