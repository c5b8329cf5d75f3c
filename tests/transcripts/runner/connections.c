/* connections.c - see connections.h. */
#include "tests/transcripts/runner/connections.h"
#include "tests/sim/testbed.h"
#include "tests/transcripts/runner/directives.h"
#include "tests/transcripts/runner/show.h"
#include <stdio.h>
#include <stdlib.h>

#define NAME_BYTES 32

static struct connection {
    char name[NAME_BYTES];
    int node;
    struct wire *wire; /* NULL: closed. */
} *connections;
static size_t n_connections, connections_cap;
static struct connection *speaker; /* Of this step. Its replies have no prefix. */

static struct connection *find(const char *name, size_t len)
{
    for (size_t i = 0; i < n_connections; i++)
        if (strlen(connections[i].name) == len && strncmp(connections[i].name, name, len) == 0)
            return &connections[i];
    return NULL;
}

static struct connection *open_connection(struct words args)
{
    struct connection *c = args.n == 1 ? find(args.at[0].text, args.at[0].len) : NULL;
    if (c == NULL || c->wire == NULL)
        step_fail("expected the name of one open connection");
    return c;
}

static void disconnect(struct connection *c)
{
    if (c->wire != NULL)
        wire_close(c->wire);
    c->wire = NULL;
}

/* NAME@NODE makes a new connection. NAME alone makes one only if it has none, to its last node or else to node 1. */
static struct connection *connect_as(const char *prompt)
{
    size_t len = strcspn(prompt, "@>");
    struct connection *c = find(prompt, len);
    if (len == 0 || len >= NAME_BYTES)
        step_fail("the name of a connection must have 1 to %d characters", NAME_BYTES - 1);
    if (c == NULL) {
        must_reserve(&connections, &connections_cap, n_connections + 1);
        c = &connections[n_connections++];
        *c = (struct connection){0};
        memcpy(c->name, prompt, len);
    }
    if (prompt[len] == '@') {
        char node[NAME_BYTES];
        snprintf(node, sizeof node, "%.*s", (int)strcspn(prompt + len + 1, ">"), prompt + len + 1);
        c->node = directives_find_node(node);
        disconnect(c);
    }
    if (c->wire == NULL)
        c->wire = wire_open(c->node);
    return c;
}

/* ---- Replies ---- */

static bool is_unrequested(const struct resp_value *reply)
{
    return reply->type == RESP_PUSH &&
           (reply->n == 0 || reply->parts[0].bytes == NULL || strstr(reply->parts[0].bytes, "subscribe") == NULL);
}

static void await_replies(struct connection *c, size_t n, struct words fields, bool counts_pushes)
{
    speaker = c;
    while (n > 0) {
        struct resp_value *reply = wire_await(c->wire);
        if (reply == NULL && !c->wire->has_ended)
            step_print("(no reply)\n");
        if (reply == NULL)
            return;
        show_reply("", reply, fields);
        n -= counts_pushes || !is_unrequested(reply);
        resp_value_free(reply);
    }
}

static void show_arrivals_of(struct connection *c)
{
    char prefix[NAME_BYTES + 2] = "";
    if (c != speaker)
        snprintf(prefix, sizeof prefix, "%s: ", c->name);
    for (struct resp_value *reply; c->wire != NULL && (reply = wire_take(c->wire)) != NULL; resp_value_free(reply))
        show_reply(prefix, reply, (struct words){0});
    if (c->wire == NULL || !c->wire->has_ended)
        return;
    step_print("%s(closed)\n", prefix);
    disconnect(c);
}

void connections_show_arrivals(void)
{
    if (speaker != NULL)
        show_arrivals_of(speaker);
    for (size_t i = 0; i < n_connections; i++)
        show_arrivals_of(&connections[i]);
    speaker = NULL;
}

/* ---- Steps ---- */

/* The number of words before this one; all of them if it is missing. */
static size_t words_before(struct words words, const char *separator)
{
    size_t n = 0;
    while (n < words.n && !word_is(&words.at[n], separator))
        n++;
    return n;
}

static size_t send_commands(struct wire *w, struct words words)
{
    size_t n_commands = 0;
    struct bytes *args = must(calloc(words.n + 1, sizeof *args));
    for (size_t n; words.n > 0; words = words_from(words, n + 1), n_commands++) {
        n = words_before(words, ";");
        for (size_t i = 0; i < n; i++)
            args[i] = bytes_at(words.at[i].text, words.at[i].len);
        wire_send_command(w, n, args);
    }
    free(args);
    return n_commands;
}

void connections_request(struct words words)
{
    struct connection *c = connect_as(words.at[0].text);
    bool is_raw = strstr(words.at[0].text, ">>") != NULL, waits = !word_is(&words.at[words.n - 1], "&");
    words.n -= !waits;
    words = words_from(words, 1);
    speaker = c;
    if (is_raw) {
        for (size_t i = 0; i < words.n; i++)
            wire_send(c->wire, bytes_at(words.at[i].text, words.at[i].len));
        return;
    }
    size_t n_words = words_before(words, "|"), n_commands = send_commands(c->wire, (struct words){words.at, n_words});
    if (waits)
        await_replies(c, n_commands, words_from(words, n_words + 1), false);
}

void connections_await(struct words args)
{
    size_t n_words = words_before(args, "|");
    await_replies(open_connection((struct words){args.at, n_words}), 1, words_from(args, n_words + 1), true);
}

void connections_close(struct words args)
{
    disconnect(open_connection(args));
}

void connections_half_close(struct words args)
{
    open_connection(args)->wire->ends_output = true;
}

void connections_stop_reading(struct words args)
{
    open_connection(args)->wire->ignores_input = true;
}

void connections_resume_reading(struct words args)
{
    open_connection(args)->wire->ignores_input = false;
}
