/* client_pool.c - the workers of a pool: threads with a connection each, which act for the clients of the queues.
 * A worker runs a round of tasks: one task with all its retries, or a pipeline. The channel calls should_end() at least
 * four times a second while it waits, and at once when the worker is woken. That function interrupts the round if
 * requested, and fails the queued tasks whose timeout has expired.
 * Invariants: the tasks of a queue run on one worker at a time, oldest first. So do the lock requests of all queues. A
 * task that is not done belongs to a live queue. Whenever a queued task can run, a worker of its kind is looking for
 * tasks, or all that are allowed are busy. */
#include "node/client/client_pool.h"
#include "node/client/lock_watcher.h"
#include "node/client/pipeline.h"
#include "node/client/waker.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#define SHORT_WORKERS_MAX 3
#define IDLE_MS_MAX 5000         /* Of a worker for waits. The others stay. */
#define DESCRIPTORS_PER_WAITER 4 /* A waiting worker needs three. The rest is left for renewals and for the program. */

enum worker_state { WORKER_LOOKING, WORKER_BUSY, WORKER_IDLE };

struct worker {
    LIST_ENTRY(worker) link;
    struct client_pool *pool;
    struct client *client;
    bool is_for_waits;
    struct thread thread; /* Only its condition variable is used, with the pool's mutex. */
    struct waker waker;   /* Readable only while is_interrupted. */
    enum worker_state state;
    bool is_interrupted;
    size_t n_tasks;
    struct client_task *tasks[PIPELINE_JOBS_MAX];
    struct pipeline_entry entries[PIPELINE_JOBS_MAX];
};

static thread_local struct worker *self;

/* ---- Tasks ---- */

int64_t client_pool_now_ms(const struct client_pool *p)
{
    return channel_now_ms() - p->lookup_ms;
}

void client_task_free(struct client_task *task)
{
    resp_value_free(task->result.reply);
    bell_close(task->bell);
    free(task);
}

static int64_t expiry_ms(const struct client_task *task)
{
    return task->submitted_ms + client_job_timeout_ms(&task->job);
}

static void note_expiry(struct client_pool *p, const struct client_task *task)
{
    if (expiry_ms(task) < p->expiry_ms)
        p->expiry_ms = expiry_ms(task);
}

void client_task_complete(struct client_task *task)
{
    struct bell *bell = task->bell;
    uint32_t id = task->id;
    if (task->is_cancelled) {
        client_task_free(task);
        return;
    }
    task->bell = NULL;
    task->is_done = true; /* The caller may free the task from here on. */
    if (bell != NULL)
        bell_ring(bell, id);
    bell_close(bell);
}

static void complete(struct client_task *task)
{
    task->queue->n_tasks--;
    client_task_complete(task);
}

static void fail_as_aborted(struct client_task *task, bool may_be_done)
{
    client_result_fail(&task->result, may_be_done ? CLIENT_EUNKNOWN : CLIENT_EUNAVAILABLE,
                       may_be_done ? "the outcome is unknown: the client was closed before the reply arrived"
                                   : "the request was not executed: the client was closed");
}

static void expire_queued(struct client_pool *p, const char *last_error)
{
    int64_t now_ms = client_pool_now_ms(p);
    if (now_ms < p->expiry_ms)
        return;
    p->expiry_ms = INT64_MAX;
    for (struct client_task *task = TAILQ_FIRST(&p->tasks), *next; task != NULL; task = next) {
        next = TAILQ_NEXT(task, link);
        if (expiry_ms(task) > now_ms) {
            note_expiry(p, task);
            continue;
        }
        TAILQ_REMOVE(&p->tasks, task, link);
        client_job_time_out(&task->job, last_error, &task->result);
        complete(task);
    }
    pthread_cond_broadcast(&p->changed);
    client_pool_dispatch(p); /* An expired task may have held up one of another kind. */
}

/* ---- Choosing tasks ---- */

static bool is_wait(const struct client_task *task)
{
    return task->job.wait_ms > 0;
}

static bool can_follow(const struct client_task *task, const struct client_task *first)
{
    return task->may_pipeline && (task->job.kind == CLIENT_JOB_READ) == (first->job.kind == CLIENT_JOB_READ);
}

static bool would_overtake(const struct client_pool *p, const struct client_task *task, const struct worker *w)
{
    return task->requests_lock &&
           (p->lock_skipped_scan == p->n_scans || (p->lock_worker != NULL && p->lock_worker != w));
}

/* The next task from `task` on that a worker of this kind could run. `w` is the worker if it already has a task.
 * Increment p->n_scans before the first call of a scan. */
static struct client_task *scan(struct client_pool *p, struct client_task *task, bool for_waits, struct worker *w)
{
    for (; task != NULL; task = TAILQ_NEXT(task, link)) {
        struct client_queue *q = task->queue;
        bool is_next = q->skipped_scan != p->n_scans && (q->worker == NULL || q->worker == w);
        if (is_next && is_wait(task) == for_waits && !would_overtake(p, task, w) &&
            (w == NULL || can_follow(task, w->tasks[0])))
            return task;
        q->skipped_scan = p->n_scans;
        if (is_next && task->requests_lock)
            p->lock_skipped_scan = p->n_scans;
    }
    return NULL;
}

static struct client_task *first_runnable(struct client_pool *p, bool for_waits)
{
    p->n_scans++;
    return scan(p, TAILQ_FIRST(&p->tasks), for_waits, NULL);
}

/* A worker without a connection takes one task, whose retries find a node that serves. */
static void take_tasks(struct worker *w)
{
    struct client_pool *p = w->pool;
    int64_t now_ms = client_pool_now_ms(p);
    for (struct client_task *task = first_runnable(p, w->is_for_waits); task != NULL;) {
        struct client_task *next = TAILQ_NEXT(task, link);
        TAILQ_REMOVE(&p->tasks, task, link);
        task->is_running = true;
        task->queue->worker = w;
        task->queue->started_ms = now_ms;
        if (task->requests_lock)
            p->lock_worker = w;
        task->job.delay_ms = now_ms > task->submitted_ms ? (unsigned)(now_ms - task->submitted_ms) : 0;
        w->entries[w->n_tasks] = (struct pipeline_entry){task->queue->client, &task->job, &task->result, PIPELINE_DONE};
        w->tasks[w->n_tasks++] = task;
        if (!task->may_pipeline || !client_is_connected(w->client) || w->n_tasks == PIPELINE_JOBS_MAX)
            break;
        task = scan(p, next, false, w);
    }
}

/* ---- A worker ---- */

static void note_lookups(struct worker *w)
{
    int64_t ms = client_lookup_ms(w->client);
    if (ms > w->pool->lookup_ms)
        w->pool->lookup_ms = ms;
}

static bool should_end(void)
{
    struct worker *w = self;
    pthread_mutex_lock(&w->pool->mutex);
    waker_open(&w->waker); /* The program may have closed it. */
    channel_wake_on(w->waker.fd);
    note_lookups(w);
    expire_queued(w->pool, client_message(w->client));
    bool is_interrupted = w->is_interrupted;
    pthread_mutex_unlock(&w->pool->mutex);
    if (is_interrupted)
        client_interrupt(w->client);
    return is_interrupted;
}

/* Closing a session is never interrupted. Its deadline is short, and the locks would stay until the TTL. */
void client_pool_interrupt(struct worker *w, bool force)
{
    if (w->n_tasks == 1 ? w->tasks[0]->job.kind == CLIENT_JOB_END_SESSION : !force)
        return;
    w->is_interrupted = true;
    waker_wake(&w->waker);
}

/* Workers come and go, so the pool notices when another cluster takes the place of the one in use. */
static void note_cluster(struct worker *w, struct client_queue *q)
{
    const char *cluster = client_cluster(w->client);
    if (cluster[0] == '\0')
        return;
    q->n_replacements += !cluster_may_be_same(w->pool->cluster, cluster);
    snprintf(w->pool->cluster, sizeof w->pool->cluster, "%s", cluster);
}

static void end_task(struct worker *w, struct client_task *task, enum pipeline_outcome outcome)
{
    int rc = task->result.rc;
    bool is_abandoned = task->is_aborted || task->is_cancelled;
    task->is_running = false;
    task->queue->worker = NULL;
    if (outcome != PIPELINE_DONE && !is_abandoned) {
        task->may_pipeline = outcome == PIPELINE_AGAIN;
        TAILQ_INSERT_HEAD(&w->pool->tasks, task, link);
        note_expiry(w->pool, task);
        return;
    }
    if (outcome != PIPELINE_DONE)
        fail_as_aborted(task, task->job.progress.may_be_done);
    else if (is_abandoned && (rc == CLIENT_EUNKNOWN || rc == CLIENT_EUNAVAILABLE))
        fail_as_aborted(task, rc == CLIENT_EUNKNOWN);
    else if (task->result.reply != NULL)
        note_cluster(w, task->queue);
    complete(task);
}

/* Unfinished tasks return to the head of the list, so they go last to first. The finished ones ring in their order. */
static void end_round(struct worker *w)
{
    for (size_t i = w->n_tasks; i-- > 0;)
        if (w->entries[i].outcome != PIPELINE_DONE)
            end_task(w, w->tasks[i], w->entries[i].outcome);
    for (size_t i = 0; i < w->n_tasks; i++)
        if (w->entries[i].outcome == PIPELINE_DONE)
            end_task(w, w->tasks[i], PIPELINE_DONE);
    if (w->is_interrupted) {
        waker_reset(&w->waker);
        client_resume(w->client);
    }
    if (w->pool->lock_worker == w)
        w->pool->lock_worker = NULL;
    w->is_interrupted = false;
    w->n_tasks = 0;
    note_lookups(w);
    pthread_cond_broadcast(&w->pool->changed);
}

static void run_round(struct worker *w)
{
    w->state = WORKER_BUSY;
    client_pool_dispatch(w->pool);
    pthread_mutex_unlock(&w->pool->mutex);
    if (w->n_tasks == 1) {
        client_act_for(w->client, w->entries[0].owner);
        client_job_run(w->entries[0].job, w->client, w->entries[0].result);
    } else {
        pipeline_run(w->client, w->entries, w->n_tasks);
    }
    client_act_for(w->client, w->client);
    pthread_mutex_lock(&w->pool->mutex);
    end_round(w);
    w->state = WORKER_LOOKING;
}

/* False: the worker has been idle for too long. */
static bool rest(struct worker *w)
{
    uint64_t until_ms = clock_monotonic_ms() + IDLE_MS_MAX;
    const struct timespec until = {.tv_sec = (time_t)(until_ms / 1000), .tv_nsec = (long)(until_ms % 1000) * 1000000};
    w->state = WORKER_IDLE;
    client_pool_dispatch(w->pool); /* The round may have freed a queue whose next task is of the other kind. */
    while (w->state == WORKER_IDLE)
        if (!w->is_for_waits)
            pthread_cond_wait(&w->thread.changed, &w->pool->mutex);
        else if (pthread_cond_clockwait(&w->thread.changed, &w->pool->mutex, CLOCK_MONOTONIC, &until) == ETIMEDOUT)
            break;
    return w->state != WORKER_IDLE;
}

static void worker_free(struct worker *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    waker_close(&w->waker);
    client_close(w->client);
    free(w);
}

/* A thread cannot join itself, so it joins the one that exited before it. */
static void *worker_main(void *arg)
{
    struct worker *w = self = arg;
    struct client_pool *p = w->pool;
    channel_on_signal(should_end);
    pthread_mutex_lock(&p->mutex);
    while (!p->is_stopping) {
        expire_queued(p, client_message(w->client));
        take_tasks(w);
        if (w->n_tasks > 0)
            run_round(w);
        else if (!rest(w))
            break;
    }
    struct worker *previous = p->exited;
    p->exited = w;
    LIST_REMOVE(w, link);
    waker_close(&w->waker);
    client_disconnect(w->client);
    pthread_cond_broadcast(&p->changed);
    pthread_mutex_unlock(&p->mutex);
    worker_free(previous);
    return NULL;
}

/* ---- Finding a worker ---- */

/* Returns 0 or an errno value. */
static int start_worker(struct client_pool *p, const struct client_task *task)
{
    struct worker *w = calloc(1, sizeof *w);
    if (w == NULL)
        return ENOMEM;
    w->pool = p;
    w->is_for_waits = is_wait(task);
    w->waker = WAKER_CLOSED;
    thread_init(&w->thread);
    int error = (w->client = client_open_like(task->queue->client)) != NULL ? waker_open(&w->waker) : ENOMEM;
    if (error == 0 && !thread_start(&w->thread, worker_main, w))
        error = EAGAIN;
    if (error == 0)
        LIST_INSERT_HEAD(&p->workers, w, link);
    else
        worker_free(w);
    return error;
}

void client_task_fail_to_start(struct client_task *task, int error)
{
    char message[CLIENT_JOB_MESSAGE_MAX];
    bool is_unknown = task->job.progress.may_be_done;
    snprintf(message, sizeof message, "%s: cannot %s: %s (see ulimit %s)",
             is_unknown ? "the outcome is unknown" : "the request was not executed",
             error == EAGAIN ? "start a thread" : "open a file descriptor", strerror(error),
             error == EAGAIN ? "-u, or insecure-fork-wanted in HAProxy" : "-n");
    client_result_fail(&task->result,
                       error == ENOMEM ? CLIENT_ENOMEM
                       : is_unknown    ? CLIENT_EUNKNOWN
                                       : CLIENT_EUNAVAILABLE,
                       message);
}

/* Reads leave a quarter of the workers to writes, because the holder of a job or a workflow needs those. */
static size_t waiting_workers_max(const struct client_task *task)
{
    struct rlimit limit;
    size_t n = getrlimit(RLIMIT_NOFILE, &limit) == 0 ? (size_t)(limit.rlim_cur / DESCRIPTORS_PER_WAITER) : SIZE_MAX;
    return task->job.kind == CLIENT_JOB_READ ? n - n / 4 : n;
}

/* One worker is enough: it calls this function again once it has taken its tasks. The oldest idle worker is chosen, so
 * that the younger ones can exit. */
static void dispatch(struct client_pool *p, bool for_waits)
{
    struct client_task *task = first_runnable(p, for_waits);
    struct worker *idle = NULL;
    size_t n_workers = 0;
    for (struct worker *w = LIST_FIRST(&p->workers); task != NULL && w != NULL; w = LIST_NEXT(w, link)) {
        if (w->is_for_waits != for_waits)
            continue;
        if (w->state == WORKER_LOOKING)
            return;
        idle = w->state == WORKER_IDLE ? w : idle;
        n_workers++;
    }
    if (idle != NULL) {
        idle->state = WORKER_LOOKING;
        thread_wake(&idle->thread);
        return;
    }
    for (; task != NULL && (for_waits || n_workers < SHORT_WORKERS_MAX); task = first_runnable(p, for_waits)) {
        int error = for_waits && n_workers >= waiting_workers_max(task) ? EMFILE : start_worker(p, task);
        if (error == 0 || (!for_waits && n_workers > 0))
            return;
        client_task_fail_to_start(task, error);
        TAILQ_REMOVE(&p->tasks, task, link);
        complete(task);
        pthread_cond_broadcast(&p->changed);
    }
}

void client_pool_dispatch(struct client_pool *p)
{
    if (p->is_stopping)
        return;
    dispatch(p, true);
    dispatch(p, false);
}

void client_pool_add(struct client_pool *p, struct client_task *task)
{
    struct client_queue *q = task->queue;
    TAILQ_INSERT_TAIL(&p->tasks, task, link);
    note_expiry(p, task);
    bool must_follow = ++q->n_tasks > 1 || (task->requests_lock && p->lock_worker != NULL);
    if (!must_follow) /* Otherwise the worker of the earlier task finds this one. */
        dispatch(p, is_wait(task));
}

/* ---- Stopping ---- */

void client_pool_abort(struct client_pool *p, struct client_queue *q)
{
    for (struct client_task *task = TAILQ_FIRST(&p->tasks), *next; task != NULL; task = next) {
        next = TAILQ_NEXT(task, link);
        if (q != NULL && task->queue != q)
            continue;
        TAILQ_REMOVE(&p->tasks, task, link);
        fail_as_aborted(task, task->job.progress.may_be_done);
        complete(task);
    }
    for (struct worker *w = LIST_FIRST(&p->workers); w != NULL; w = LIST_NEXT(w, link))
        for (size_t i = 0; i < w->n_tasks; i++)
            w->tasks[i]->is_aborted |= q == NULL || w->tasks[i]->queue == q;
}

void client_pool_stop(struct client_pool *p)
{
    p->is_stopping = true;
    client_pool_abort(p, NULL);
    for (struct worker *w = LIST_FIRST(&p->workers); w != NULL; w = LIST_NEXT(w, link)) {
        if (w->state == WORKER_BUSY)
            client_pool_interrupt(w, true);
        else
            w->state = WORKER_LOOKING;
        thread_wake(&w->thread);
    }
    lock_watcher_close(p->watcher);
    p->watcher = NULL;
    while (!LIST_EMPTY(&p->workers))
        pthread_cond_wait(&p->changed, &p->mutex);
    worker_free(p->exited);
    p->exited = NULL;
    p->is_stopping = false;
}
