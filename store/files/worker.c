/* worker.c - the thread, and what it shares with its owner.
 * Invariants: one job at most is under way, and trash is freed only between jobs, as it may hold what the job reads. */
#include "store/files/worker.h"
#include "store/rows/recall.h"
#include "store/store.h"
#include <assert.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <time.h>

enum worker_state { WORKER_IDLE, WORKER_UNDER_WAY, WORKER_FINISHED };

struct worker {
    struct worker_options options;
    pthread_t thread;
    bool running; /* The thread exists. Set once, before the first job. */

    pthread_mutex_t mutex;
    pthread_cond_t changed;
    enum worker_state state; /* From here on guarded by mutex. */
    void *job;               /* Unless idle. */
    struct trash trash;
    bool closing, awaited; /* awaited: somebody stands still until the job is done. */
    bool lacks_space;
};

static bool has_trash(const struct worker *w)
{
    return w->trash.items != NULL || w->trash.tables != NULL || w->trash.recall != NULL;
}

static void empty_trash(struct worker *w)
{
    struct trash trash = w->trash;
    w->trash = (struct trash){0};
    pthread_mutex_unlock(&w->mutex);
    trash_free(&trash);
    pthread_mutex_lock(&w->mutex);
}

static void run_unlocked(struct worker *w)
{
    void *job = w->job;
    pthread_mutex_unlock(&w->mutex);
    w->options.run(w->options.ctx, job);
    pthread_mutex_lock(&w->mutex);
    w->state = WORKER_FINISHED;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
    if (w->options.notify != NULL)
        w->options.notify(w->options.notify_ctx);
    pthread_mutex_lock(&w->mutex);
}

static void *worker_main(void *arg)
{
    struct worker *w = arg;
    pthread_mutex_lock(&w->mutex);
    for (;;) {
        if (w->state == WORKER_UNDER_WAY)
            run_unlocked(w);
        else if (has_trash(w))
            empty_trash(w);
        else if (w->closing)
            break;
        else
            pthread_cond_wait(&w->changed, &w->mutex);
    }
    pthread_mutex_unlock(&w->mutex);
    return NULL;
}

/* Signals are for the main thread. */
static bool start_thread(struct worker *w)
{
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    w->running = pthread_create(&w->thread, NULL, worker_main, w) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return w->running;
}

int worker_open(const struct worker_options *options, struct worker **ret)
{
    struct worker *w = calloc(1, sizeof *w);
    if (w == NULL)
        return STORE_ENOMEM;
    w->options = *options;
    pthread_mutex_init(&w->mutex, NULL);
    pthread_cond_init(&w->changed, NULL);
    if (options->threaded && !start_thread(w)) {
        worker_close(w);
        return STORE_ENOMEM;
    }
    *ret = w;
    return 0;
}

static void stop_thread(struct worker *w)
{
    pthread_mutex_lock(&w->mutex);
    w->closing = true;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
    pthread_join(w->thread, NULL);
}

void worker_close(struct worker *w)
{
    if (w == NULL)
        return;
    if (w->running)
        stop_thread(w);
    pthread_cond_destroy(&w->changed);
    pthread_mutex_destroy(&w->mutex);
    free(w);
}

void worker_start(struct worker *w, void *job)
{
    if (!w->running)
        w->options.run(w->options.ctx, job);
    pthread_mutex_lock(&w->mutex);
    assert(w->state == WORKER_IDLE);
    w->state = w->running ? WORKER_UNDER_WAY : WORKER_FINISHED;
    w->job = job;
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

void *worker_take(struct worker *w, bool wait)
{
    void *job = NULL;
    pthread_mutex_lock(&w->mutex);
    w->awaited = wait;
    pthread_cond_broadcast(&w->changed);
    while (wait && w->state == WORKER_UNDER_WAY)
        pthread_cond_wait(&w->changed, &w->mutex);
    w->awaited = false;
    if (w->state == WORKER_FINISHED) {
        job = w->job;
        w->job = NULL;
        w->state = WORKER_IDLE;
    }
    pthread_mutex_unlock(&w->mutex);
    return job;
}

void worker_discard(struct worker *w, struct trash trash)
{
    if (!w->running) {
        trash_free(&trash);
        return;
    }
    pthread_mutex_lock(&w->mutex);
    trash_join(&w->trash, &trash);
    pthread_cond_broadcast(&w->changed);
    pthread_mutex_unlock(&w->mutex);
}

void worker_note_space(struct worker *w, bool lacks)
{
    pthread_mutex_lock(&w->mutex);
    w->lacks_space = lacks;
    pthread_mutex_unlock(&w->mutex);
}

bool worker_lacks_space(struct worker *w)
{
    pthread_mutex_lock(&w->mutex);
    bool lacks = w->lacks_space;
    pthread_mutex_unlock(&w->mutex);
    return lacks;
}

/* No job reads it, and its files may have the space that this job waits for. */
static void free_recall(struct worker *w)
{
    pthread_mutex_lock(&w->mutex);
    struct recall *recall = w->trash.recall;
    w->trash.recall = NULL;
    pthread_mutex_unlock(&w->mutex);
    recall_free(recall);
}

bool worker_rest(struct worker *w, uint64_t ms)
{
    free_recall(w);
    struct timespec until;
    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_nsec += (long)(ms % 1000) * 1000000;
    until.tv_sec += (time_t)(ms / 1000) + until.tv_nsec / 1000000000;
    until.tv_nsec %= 1000000000;
    pthread_mutex_lock(&w->mutex);
    bool go_on = w->running && !w->closing && !w->awaited;
    if (go_on)
        pthread_cond_clockwait(&w->changed, &w->mutex, CLOCK_MONOTONIC, &until);
    go_on = go_on && !w->closing && !w->awaited;
    pthread_mutex_unlock(&w->mutex);
    return go_on;
}
