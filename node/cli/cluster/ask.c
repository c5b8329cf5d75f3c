/* ask.c - a thread and a client of its own for each node: clients block. Who gets no thread is asked in turn. */
#include "node/cli/cluster/ask.h"
#include "node/cli/base/operator.h"
#include "node/cli/base/patience.h"
#include "node/health/obstacle.h"
#include "store/base/clock.h"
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

static const char *without_address(const char *message, const char *address)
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
                               .timeout_ms = a->ctl->timeout_ms,
                               .extended_timeout_ms = extended_timeout_ms(a->ctl->options)};
    struct client *client = NULL;
    a->rc = client_open(&o, &client);
    if (a->rc == 0 && a->ask->is_signed)
        operator_sign(client);
    if (a->rc == 0)
        client_set_delay(client, client_await_lookup(client, 0)); /* The lookup is not part of the round trip. */
    a->ask->sent_us = clock_wall_us();
    if (a->rc == 0)
        a->rc = client_call_node(client, 0, a->argc, a->argv, NULL, &a->ask->reply);
    a->ask->came_us = clock_wall_us();
    if (a->rc != 0 && a->rc != CLIENT_ENOMEM)
        snprintf(a->ask->why, sizeof a->ask->why, "%.*s", (int)sizeof a->ask->why - 1,
                 without_address(client_message(client), a->ask->address));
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

bool ask_got_error(const struct ask *ask)
{
    return cause_is_denial(ask->cause) || ask->cause == CAUSE_LOADING || ask->cause == CAUSE_MAX_CLIENTS;
}

const char *ask_failure(const struct ask *ask)
{
    const struct obstacle *obstacle = obstacle_from_cause(ask->cause, false);
    if (ask_got_error(ask))
        return "replies";
    if (ask->cause == CAUSE_UNRESOLVED)
        return "cannot be resolved";
    return obstacle != NULL && obstacle->responded ? "responds, but the connection failed" : "does not respond";
}

bool ask_profile_note(const struct ctl *ctl, char ret[ASK_PROFILE_NOTE_MAX])
{
    const char *used = client_profile(ctl->client), *ignored = client_ignored_profile(ctl->client);
    if (used != NULL)
        snprintf(ret, ASK_PROFILE_NOTE_MAX, "the client profile is %s; options and variables override it", used);
    else if (ignored != NULL)
        snprintf(ret, ASK_PROFILE_NOTE_MAX, "the client profile %s " CLIENT_PROFILE_IGNORED, ignored);
    return used != NULL || ignored != NULL;
}

const struct obstacle *ask_obstacle(const struct ctl *ctl, enum cause cause, bool tls_works)
{
    static const struct obstacle old_bundle = {
        true, "this client's user name or password was rejected",
        "install the user's current bundle with 'holdfast setup install'; an administrator can check the user with "
        "'holdfast user show'"};
    if (cause == CAUSE_WRONG_PASSWORD && client_bundle_user(ctl->client) != NULL)
        return &old_bundle;
    return obstacle_from_cause(cause, tls_works);
}

static const struct obstacle *find_obstacle(const struct ctl *ctl, const struct ask *asks, size_t n)
{
    bool any_replied = false;
    for (size_t i = 0; i < n; i++)
        any_replied |= asks[i].reply != NULL;
    for (size_t i = 0; i < n; i++) {
        const struct obstacle *obstacle = ask_obstacle(ctl, asks[i].cause, any_replied);
        if (obstacle != NULL)
            return obstacle;
    }
    return !any_replied && client_guesses_nodes(ctl->client) ? &obstacle_no_configuration : NULL;
}

int ask_listed(const struct ctl *ctl, int argc, const char *const *argv, struct ask ret[CLIENT_NODES_MAX],
               size_t *ret_n)
{
    size_t n = (size_t)client_node_count(ctl->client);
    for (size_t i = 0; i < n; i++)
        ret[i] = (struct ask){.address = client_node_name(ctl->client, (int)i)};
    *ret_n = n;
    int rc = ask_all(ctl, ret, n, argc, argv);
    const struct obstacle *obstacle = rc == 0 ? find_obstacle(ctl, ret, n) : NULL;
    if (obstacle != NULL)
        fprintf(stderr, "holdfast: %s; %s\n", obstacle->summary, obstacle->advice);
    char profile[ASK_PROFILE_NOTE_MAX];
    if (obstacle != NULL && ask_profile_note(ctl, profile))
        fprintf(stderr, "holdfast: %s\n", profile);
    return rc;
}
