/* holdwatch.c - one LOCK INFO, a pause, and again. Invariant: `gone` is under the lock; the client is
 * the thread's alone. */
#include "node/ctl/process/holdwatch.h"
#include "node/ctl/term/show.h"
#include "store/thread/thread.h"
#include <stdlib.h>

struct holdwatch {
    struct client *client;
    const char *name;
    int64_t token;
    unsigned every_ms;
    struct thread thread;
    bool gone;
};

static bool is_among(const struct resp_value *holders, int64_t token)
{
    for (int64_t i = 0; holders != NULL && holders->type == RESP_ARRAY && i < holders->n; i++) {
        const struct resp_value *held = show_field(&holders->parts[i], "token");
        if (held != NULL && held->type == RESP_INT && held->n == token)
            return true;
    }
    return false;
}

/* True only when the cluster has said so. */
static bool ask_gone(struct holdwatch *w)
{
    const char *const argv[] = {"LOCK", "INFO", w->name};
    struct resp_value *reply;
    if (client_call(w->client, false, 3, argv, NULL, &reply) != 0)
        return false;
    bool answered = reply->type == RESP_NIL || show_pairs(reply) > 0;
    bool gone = answered && (reply->type == RESP_NIL || !is_among(show_field(reply, "holders"), w->token));
    resp_value_free(reply);
    return gone;
}

static void *watch(void *arg)
{
    struct holdwatch *w = arg;
    thread_lock(&w->thread);
    while (!w->thread.stopping && !w->gone) {
        thread_wait_until(&w->thread, thread_now_ms() + w->every_ms);
        thread_unlock(&w->thread);
        bool gone = ask_gone(w);
        thread_lock(&w->thread);
        w->gone = gone;
    }
    thread_unlock(&w->thread);
    return NULL;
}

struct holdwatch *holdwatch_start(struct client *client, const char *name, int64_t token, unsigned every_ms)
{
    struct holdwatch *w = calloc(1, sizeof *w);
    if (w == NULL)
        return NULL;
    *w = (struct holdwatch){.client = client, .name = name, .token = token, .every_ms = every_ms};
    thread_init(&w->thread);
    if (thread_start(&w->thread, watch, w))
        return w;
    holdwatch_stop(w);
    return NULL;
}

bool holdwatch_gone(struct holdwatch *w)
{
    thread_lock(&w->thread);
    bool gone = w->gone;
    thread_unlock(&w->thread);
    return gone;
}

void holdwatch_stop(struct holdwatch *w)
{
    if (w == NULL)
        return;
    thread_release(&w->thread);
    free(w);
}
