/* ask.c - a thread and a client of its own for each node: clients block. Who gets no thread is asked in turn. */
#include "node/ctl/health/ask.h"
#include "node/ctl/term/operator.h"
#include "node/ctl/term/patience.h"
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

struct asking {
    const struct ctl *ctl;
    struct ask *ask;
    int argc;
    const char *const *argv;
    pthread_t thread;
    bool has_thread;
    int rc;
};

static int64_t wall_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

const char *ask_without_address(const char *message, const char *address)
{
    size_t len = strlen(address);
    return strncmp(message, address, len) == 0 && message[len] == ':' ? message + len + 2 : message;
}

static void *ask_one(void *arg)
{
    struct asking *a = arg;
    struct client_options o = {.nodes = a->ctl->options->nodes,
                               .only_node = a->ask->address,
                               .user = a->ctl->options->user,
                               .timeout_ms = a->ctl->timeout_ms};
    struct client *client = NULL;
    a->rc = client_open(&o, &client);
    if (a->rc == 0 && a->ask->is_signed)
        operator_sign(client);
    a->ask->sent_us = wall_us();
    if (a->rc == 0)
        a->rc = client_call_node(client, 0, a->argc, a->argv, NULL, &a->ask->reply);
    a->ask->came_us = wall_us();
    if (a->rc != 0 && a->rc != CLIENT_ENOMEM)
        snprintf(a->ask->why, sizeof a->ask->why, "%.*s", (int)sizeof a->ask->why - 1,
                 ask_without_address(client_message(client), a->ask->address));
    if (a->rc != CLIENT_ENOMEM)
        a->ask->cause = a->rc == 0 ? cause_from_reply(a->ask->reply) : client_cause(client);
    client_close(client);
    return NULL;
}

int ask_all(const struct ctl *ctl, struct ask *asks, size_t n, int argc, const char *const *argv)
{
    struct patience patience;
    struct asking *list = calloc(n + 1, sizeof *list);
    int rc = list != NULL ? 0 : CLIENT_ENOMEM;
    patience_begin(&patience, ctl, ctl->timeout_ms);
    for (size_t i = 0; list != NULL && i < n; i++) {
        list[i] = (struct asking){.ctl = ctl, .ask = &asks[i], .argc = argc, .argv = argv};
        list[i].has_thread = pthread_create(&list[i].thread, NULL, ask_one, &list[i]) == 0;
        if (!list[i].has_thread)
            ask_one(&list[i]);
    }
    for (size_t i = 0; list != NULL && i < n; i++) {
        if (list[i].has_thread)
            pthread_join(list[i].thread, NULL);
        if (list[i].rc == CLIENT_ENOMEM)
            rc = CLIENT_ENOMEM;
    }
    patience_end(&patience);
    free(list);
    return rc;
}

void ask_release(struct ask *asks, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        resp_value_free(asks[i].reply);
        asks[i].reply = NULL;
    }
}
