/* worker.c - the thread, and what it shares with its owner.
 * Invariants: one job at most is under way, and trash is freed only between jobs, as it may hold what the job reads. */
#include "store/files/worker.h"
#include "store/base/clock.h"
#include "store/rows/recall.h"
#include "store/rows/state_file.h"
#include "store/base/thread.h"
#include <assert.h>
#include <stdlib.h>

enum worker_state { WORKER_IDLE, WORKER_UNDER_WAY, WORKER_FINISHED };

struct worker {
    struct worker_options options;

    struct thread thread;
    enum worker_state state; /* From here on under the lock. */
    void *job;               /* Unless idle. */
    struct trash trash;
    bool awaited; /* Somebody stands still until the job is done. */
    bool lacks_space;
};

static bool has_trash(const struct worker *w)
{
    return !trash_is_empty(&w->trash);
}

static void empty_trash(struct worker *w)
{
    struct trash trash = w->trash;
    w->trash = (struct trash){0};
    thread_unlock(&w->thread);
    trash_free(&trash);
    thread_lock(&w->thread);
}

static void run_unlocked(struct worker *w)
{
    void *job = w->job;
    thread_unlock(&w->thread);
    w->options.run(w->options.ctx, job);
    thread_lock(&w->thread);
    w->state = WORKER_FINISHED;
    thread_wake(&w->thread);
    thread_unlock(&w->thread);
    if (w->options.notify != NULL)
        w->options.notify(w->options.notify_ctx);
    thread_lock(&w->thread);
}

static void *worker_main(void *arg)
{
    struct worker *w = arg;
    thread_lock(&w->thread);
    for (;;) {
        if (w->state == WORKER_UNDER_WAY)
            run_unlocked(w);
        else if (has_trash(w))
            empty_trash(w);
        else if (w->thread.stopping)
            break;
        else
            thread_wait(&w->thread);
    }
    thread_unlock(&w->thread);
    return NULL;
}

int worker_open(const struct worker_options *options, struct worker **ret)
{
    struct worker *w = calloc(1, sizeof *w);
    if (w == NULL)
        return STORE_ENOMEM;
    w->options = *options;
    thread_init(&w->thread);
    if (options->threaded && !thread_start(&w->thread, worker_main, w)) {
        worker_close(w);
        return STORE_ENOMEM;
    }
    *ret = w;
    return 0;
}

void worker_stop(struct worker *w)
{
    thread_stop(&w->thread);
}

void worker_close(struct worker *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    free(w);
}

void worker_start(struct worker *w, void *job)
{
    if (!w->thread.running)
        w->options.run(w->options.ctx, job);
    thread_lock(&w->thread);
    assert(w->state == WORKER_IDLE);
    w->state = w->thread.running ? WORKER_UNDER_WAY : WORKER_FINISHED;
    w->job = job;
    thread_wake(&w->thread);
    thread_unlock(&w->thread);
}

void *worker_take(struct worker *w, bool wait)
{
    void *job = NULL;
    thread_lock(&w->thread);
    w->awaited = wait;
    thread_wake(&w->thread);
    while (wait && w->state == WORKER_UNDER_WAY)
        thread_wait(&w->thread);
    w->awaited = false;
    if (w->state == WORKER_FINISHED) {
        job = w->job;
        w->job = NULL;
        w->state = WORKER_IDLE;
    }
    thread_unlock(&w->thread);
    return job;
}

void worker_discard(struct worker *w, struct trash trash)
{
    if (!w->thread.running) {
        trash_free(&trash);
        return;
    }
    thread_lock(&w->thread);
    trash_join(&w->trash, &trash);
    thread_wake(&w->thread);
    thread_unlock(&w->thread);
}

void worker_note_space(struct worker *w, bool lacks)
{
    thread_lock(&w->thread);
    w->lacks_space = lacks;
    thread_unlock(&w->thread);
}

bool worker_lacks_space(struct worker *w)
{
    thread_lock(&w->thread);
    bool lacks = w->lacks_space;
    thread_unlock(&w->thread);
    return lacks;
}

/* No job reads it, and its files may have the space that this job waits for. */
static void free_recall(struct worker *w)
{
    thread_lock(&w->thread);
    struct recall *recall = w->trash.recall;
    w->trash.recall = NULL;
    thread_unlock(&w->thread);
    recall_free(recall);
}

bool worker_rest(struct worker *w, uint64_t ms)
{
    free_recall(w);
    thread_lock(&w->thread);
    bool go_on = w->thread.running && !w->thread.stopping && !w->awaited;
    if (go_on)
        thread_wait_until(&w->thread, clock_monotonic_ms() + ms);
    go_on = go_on && !w->thread.stopping && !w->awaited;
    thread_unlock(&w->thread);
    return go_on;
}
