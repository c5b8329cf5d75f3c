/* diskwatch.c - looks at two counters a few times a second; stall_look() tells silence from its own sleep. */
#include "node/server/guards/diskwatch.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <stdio.h>
#include <stdlib.h>

#define LOOK_MS 100

struct diskwatch {
    const struct io *io;
    uint64_t timeout_ms;
    void (*silent)(void *ctx, const char *why);
    void *ctx;
    struct stall stall; /* The thread's own. */

    struct thread thread;
};

uint64_t stall_look(struct stall *s, uint64_t now_ms, bool waiting, uint64_t progress)
{
    uint64_t since_ms = now_ms - s->looked_ms;
    if (!waiting || progress != s->progress)
        s->ms = 0;
    else
        s->ms += since_ms < STALL_LOOK_MS_MAX ? since_ms : STALL_LOOK_MS_MAX;
    s->looked_ms = now_ms;
    s->progress = progress;
    return s->ms;
}

static bool is_silent(struct diskwatch *w)
{
    uint64_t begun, ended;
    io_uv_calls(w->io, &begun, &ended);
    return stall_look(&w->stall, clock_monotonic_ms(), begun > ended, ended) >= w->timeout_ms;
}

static void *watch(void *arg)
{
    struct diskwatch *w = arg;
    while (thread_sleep_ms(&w->thread, LOOK_MS)) {
        if (!is_silent(w))
            continue;
        char why[128];
        snprintf(why, sizeof why,
                 "a disk operation (read, write or fsync) has been blocked for %.1f s (disk_timeout_ms)",
                 (double)w->timeout_ms / 1000);
        w->silent(w->ctx, why);
        break;
    }
    return NULL;
}

int diskwatch_start(const struct io *io, uint64_t timeout_ms, void (*silent)(void *ctx, const char *why), void *ctx,
                    struct diskwatch **ret)
{
    struct diskwatch *w = calloc(1, sizeof *w);
    if (w == NULL)
        return -1;
    w->io = io;
    w->timeout_ms = timeout_ms;
    w->silent = silent;
    w->ctx = ctx;
    thread_init(&w->thread);
    if (!thread_start(&w->thread, watch, w)) {
        diskwatch_stop(w);
        return -1;
    }
    *ret = w;
    return 0;
}

void diskwatch_stop(struct diskwatch *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    free(w);
}
