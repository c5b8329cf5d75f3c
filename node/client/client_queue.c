/* client_queue.c - the owner's side of a pool. client_pool.c has the workers. */
#include "node/client/client_pool.h"
#include "node/client/lock_watcher.h"
#include "node/client/pipeline.h"
#include "store/base/clock.h"
#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Sets up a pool without tasks and workers. A forked child leaks those, because the parent's threads may have been
 * changing them. */
static void pool_reset(struct client_pool *p)
{
    *p = (struct client_pool){.n_queues = p->n_queues, .pid = getpid(), .expiry_ms = INT64_MAX};
    pthread_mutex_init(&p->mutex, NULL);
    pthread_cond_init(&p->changed, NULL);
    TAILQ_INIT(&p->tasks);
}

static struct client_pool *lock(struct client_queue *q)
{
    pid_t pid = getpid();
    if (q->pool->pid != pid)
        pool_reset(q->pool);
    if (q->pid != pid) {
        client_check_process(q->client);
        *q = (struct client_queue){q->pool, q->client, pid, .n_replacements = q->n_replacements};
    }
    pthread_mutex_lock(&q->pool->mutex);
    return q->pool;
}

static void unlock(struct client_pool *p)
{
    pthread_mutex_unlock(&p->mutex);
}

/* ---- Queues ---- */

struct client_queue *client_queue_open(struct client *c, struct client_queue *sibling)
{
    bool shares = sibling != NULL;
    struct client_queue *q = malloc(sizeof *q);
    struct client_pool *p = q == NULL ? NULL : shares ? sibling->pool : calloc(1, sizeof *p);
    if (p == NULL) {
        free(q);
        return NULL;
    }
    if (!shares)
        pool_reset(p);
    p->n_queues++;
    *q = (struct client_queue){p, c, getpid()};
    return q;
}

void client_queue_close(struct client_queue *q)
{
    if (q == NULL)
        return;
    struct client_pool *p = lock(q);
    lock_watcher_abort(p->watcher, q);
    if (q->n_tasks > 0)
        client_pool_abort(p, q);
    if (q->worker != NULL)
        client_pool_interrupt(q->worker, true);
    while (q->n_tasks > 0)
        pthread_cond_wait(&p->changed, &p->mutex);
    free(q);
    if (--p->n_queues > 0) {
        unlock(p);
        return;
    }
    client_pool_stop(p);
    unlock(p);
    pthread_cond_destroy(&p->changed);
    pthread_mutex_destroy(&p->mutex);
    free(p);
}

void client_queue_stop_pool(struct client_queue *q)
{
    struct client_pool *p = lock(q);
    client_pool_stop(p);
    unlock(p);
}

bool client_queue_has_threads(struct client_queue *q)
{
    struct client_pool *p = lock(q);
    bool has_threads = !LIST_EMPTY(&p->workers) || p->exited != NULL || p->watcher != NULL;
    unlock(p);
    return has_threads;
}

size_t client_queue_count(struct client_queue *q)
{
    struct client_pool *p = lock(q);
    size_t n = q->n_tasks;
    unlock(p);
    return n;
}

int64_t client_queue_busy_ms(struct client_queue *q)
{
    struct client_pool *p = lock(q);
    int64_t ms = q->worker != NULL ? client_pool_now_ms(p) - q->started_ms : 0;
    unlock(p);
    return ms;
}

uint64_t client_queue_replacements(struct client_queue *q)
{
    struct client_pool *p = lock(q);
    uint64_t n = q->n_replacements;
    unlock(p);
    return n;
}

bool client_queue_wait_idle(struct client_queue *q, unsigned ms)
{
    if (!q->was_used) /* A program without an event loop comes here before each request. */
        return true;
    uint64_t until_ms = clock_monotonic_ms() + ms;
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000) * 1000000};
    struct client_pool *p = lock(q);
    while (q->n_tasks > 0 && pthread_cond_clockwait(&p->changed, &p->mutex, CLOCK_MONOTONIC, &until) == 0)
        ;
    bool is_idle = q->n_tasks == 0;
    unlock(p);
    return is_idle;
}

/* ---- Tasks ---- */

static struct client_task *task_new(const struct client_job *job)
{
    size_t n = (size_t)job->args.argc, bytes = n * (sizeof(char *) + sizeof(size_t));
    for (size_t i = 0; i < n; i++)
        bytes += job->args.lens[i];
    struct client_task *task = malloc(sizeof *task + bytes);
    if (task == NULL)
        return NULL;
    const char **argv = (const char **)(task + 1);
    size_t *lens = (size_t *)(argv + n);
    char *text = (char *)(lens + n);
    for (size_t i = 0; i < n; i++) {
        lens[i] = job->args.lens[i];
        argv[i] = memcpy(text, job->args.argv[i], lens[i]);
        text += lens[i];
    }
    *task = (struct client_task){.job = *job};
    task->job.args = (struct client_request){job->args.argc, argv, lens};
    return task;
}

struct client_task *client_queue_submit(struct client_queue *q, const struct client_job *job, struct bell *bell,
                                        uint32_t id)
{
    struct client_task *task = task_new(job);
    if (task == NULL)
        return NULL;
    task->queue = q;
    task->may_pipeline = pipeline_accepts(job, q->client);
    task->requests_lock = client_job_requests_lock(job);
    task->bell = bell_share(bell);
    task->id = id;
    struct client_pool *p = lock(q);
    q->was_used |= !client_job_is_watch(job);
    task->submitted_ms = client_pool_now_ms(p);
    if (client_job_is_watch(job))
        lock_watcher_add(p, task);
    else
        client_pool_add(p, task);
    unlock(p);
    return task;
}

bool client_task_is_done(struct client_task *task)
{
    return task->is_done;
}

void client_task_finish(struct client_task *task, struct client_result *ret)
{
    assert(task->is_done);
    *ret = task->result;
    task->result.reply = NULL;
    client_task_free(task);
}

/* Returns false if the task is running, and so cannot be freed yet. */
static bool withdraw(struct client_task *task)
{
    struct client_pool *p = lock(task->queue);
    bool is_running = task->is_running;
    if (is_running) {
        task->is_cancelled = true;
        client_pool_interrupt(task->queue->worker, false);
    } else if (!task->is_done && client_job_is_watch(&task->job)) {
        lock_watcher_remove(p->watcher, task);
    } else if (!task->is_done) {
        TAILQ_REMOVE(&p->tasks, task, link);
        if (--task->queue->n_tasks > 0) /* The task may have held up one of another kind. */
            client_pool_dispatch(p);
    }
    unlock(p);
    return !is_running;
}

void client_task_cancel(struct client_task *task)
{
    if (task->is_done || withdraw(task))
        client_task_free(task);
}
