/* holdwatch.c - a pause, one request, and again. A slow request shortens the next pause. Only the thread makes calls with the client. */
#include "node/cli/process/holdwatch.h"
#include "store/base/clock.h"
#include "store/base/thread.h"
#include <stdatomic.h>
#include <stdlib.h>

struct holdwatch {
    struct client *client;
    holdwatch_ask ask;
    const void *hold;
    unsigned pause_ms;
    struct thread thread;
    atomic_bool is_asking, gone;
};

static void *watch(void *arg)
{
    struct holdwatch *w = arg;
    for (uint64_t took_ms = 0;
         !w->gone && thread_sleep_ms(&w->thread, took_ms < w->pause_ms ? w->pause_ms - took_ms : 0);) {
        uint64_t asked_ms = clock_monotonic_ms();
        w->is_asking = true;
        w->gone = w->ask(w->client, w->hold);
        w->is_asking = false;
        took_ms = clock_monotonic_ms() - asked_ms;
    }
    return NULL;
}

struct holdwatch *holdwatch_start(struct client *client, holdwatch_ask ask, const void *hold, unsigned pause_ms)
{
    struct holdwatch *w = calloc(1, sizeof *w);
    if (w == NULL)
        return NULL;
    *w = (struct holdwatch){.client = client, .ask = ask, .hold = hold, .pause_ms = pause_ms};
    thread_init(&w->thread);
    if (thread_start(&w->thread, watch, w))
        return w;
    holdwatch_stop(w);
    return NULL;
}

bool holdwatch_gone(struct holdwatch *w)
{
    return w->gone;
}

void holdwatch_stop(struct holdwatch *w)
{
    if (w == NULL)
        return;
    bool interrupts = w->is_asking;
    if (interrupts)
        client_interrupt(w->client);
    thread_release(&w->thread);
    if (interrupts) {
        client_disconnect(w->client);
        client_resume(w->client);
    }
    free(w);
}
