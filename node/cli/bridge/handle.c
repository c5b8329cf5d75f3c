/* handle.c - every call runs under an interrupt (interrupt.h), with the time limits of the C module. */
#include "node/cli/bridge/handle.h"
#include "node/cli/bridge/interrupt.h"
#include "node/cli/bridge/body.h"
#include "node/cli/bridge/unreleased.h"
#include "node/client/codes.h"
#include "node/client/hold_watches.h"
#include "node/client/leader_conn.h"
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FINISH_MS 250 /* After an interruption, for a request that does not wait on purpose. */

/* A copy of a command in the form that node/client takes. */
struct command {
    int argc;
    const char **argv;
    size_t *lens;
};

struct handle {
    struct client *client;
    struct client_queue *queue; /* For the watches. NULL before the first. */
    struct hold_watches watches;
    struct pipes *pipes;
    const struct host *host;
    struct command undo; /* argc 0: none. */
    struct buf undo_bytes;
    int64_t cleanup_until_ms;
    uint64_t n_lost_at_rest; /* Sessions that handle_rest() found expired. */
    bool is_task;
    struct unreleased unreleased; /* Counts only in a task. */
};

uint64_t handle_number(struct bytes digits)
{
    uint64_t n = 0;
    for (size_t i = 0; i < digits.len; i++) {
        if (digits.base[i] < '0' || digits.base[i] > '9')
            return 0;
        n = n * 10 + (uint64_t)(digits.base[i] - '0');
    }
    return n;
}

/* ---- Opening ---- */

#define SETTINGS_MAX 16

struct settings {
    struct request pairs;
    char *copies[SETTINGS_MAX];
    size_t n_copies;
    bool failed; /* Out of memory. */
};

static const char *setting(struct settings *s, const char *name)
{
    for (size_t i = 0; i + 1 < s->pairs.n; i += 2) {
        if (!bytes_equal(s->pairs.args[i], bytes_of_text(name)))
            continue;
        char *copy = strndup((const char *)s->pairs.args[i + 1].base, s->pairs.args[i + 1].len);
        s->failed |= copy == NULL;
        return s->copies[s->n_copies++] = copy;
    }
    return NULL;
}

static unsigned number_setting(struct settings *s, const char *name)
{
    const char *text = setting(s, name);
    return text != NULL ? (unsigned)handle_number(bytes_of_text(text)) : 0;
}

static int open_client(struct handle *h, struct request pairs)
{
    char machine[HOST_NAME_MAX + 1] = "", name[HOST_NAME_MAX + 32];
    struct settings s = {.pairs = pairs};
    struct client_options options = {0};
    options.nodes = setting(&s, "nodes");
    options.user = setting(&s, "user");
    options.password = setting(&s, "password");
    options.password_file = setting(&s, "password_file");
    options.database = setting(&s, "database");
    options.ca = setting(&s, "ca");
    options.cert = setting(&s, "cert");
    options.key = setting(&s, "key");
    options.profile = setting(&s, "profile");
    options.home = setting(&s, "home");
    options.config_home = setting(&s, "config_home");
    options.timeout_ms = number_setting(&s, "timeout_ms");
    options.session_ttl_ms = number_setting(&s, "session_ttl_ms");
    options.is_extra = setting(&s, "extra") != NULL;
    h->is_task = setting(&s, "task") != NULL;
    options.session_name = setting(&s, "session_name");
    if (options.session_name == NULL) {
        gethostname(machine, sizeof machine - 1);
        snprintf(name, sizeof name, "%s:%ld", machine, (long)h->host->pid);
        options.session_name = name;
    }
    host_follow_directory(h->host);
    int rc = s.failed ? CLIENT_ENOMEM : client_open(&options, &h->client);
    for (size_t i = 0; i < s.n_copies; i++)
        free(s.copies[i]);
    return rc;
}

static void reply_no_memory(struct buf *body, bool may_have_run)
{
    body_failure(body, "the bridge is out of memory", may_have_run ? "unknown" : "unavailable");
}

struct handle *handle_open(struct request settings, struct pipes *pipes, const struct host *host, struct buf *body)
{
    struct handle *h = malloc(sizeof *h);
    if (h != NULL)
        *h = (struct handle){.pipes = pipes, .host = host, .cleanup_until_ms = INTERRUPT_NEVER};
    int rc = h != NULL ? open_client(h, settings) : CLIENT_ENOMEM;
    if (rc == 0)
        return h;
    if (rc == CLIENT_ENOMEM)
        reply_no_memory(body, false);
    else
        body_failure(body, client_message(h->client), "refused");
    handle_close(h);
    return NULL;
}

static void command_release(struct command *c)
{
    free(c->argv);
    free(c->lens);
    *c = (struct command){0};
}

void handle_close(struct handle *h)
{
    if (h == NULL)
        return;
    unreleased_reset(&h->unreleased);
    hold_watches_release(&h->watches);
    client_queue_close(h->queue);
    client_close(h->client);
    command_release(&h->undo);
    buf_release(&h->undo_bytes);
    free(h);
}

struct client *handle_client(const struct handle *h)
{
    return h->client;
}

/* ---- Calls ---- */

/* Borrows the bytes of the request. False: out of memory. */
static bool command_init(struct command *c, struct request request)
{
    *c = (struct command){(int)request.n, calloc(request.n, sizeof *c->argv), calloc(request.n, sizeof *c->lens)};
    if (c->argv == NULL || c->lens == NULL) {
        command_release(c);
        return false;
    }
    for (size_t i = 0; i < request.n; i++) {
        c->argv[i] = (const char *)request.args[i].base;
        c->lens[i] = request.args[i].len;
    }
    return true;
}

void handle_on_interrupt(struct handle *h, struct request command)
{
    command_release(&h->undo);
    buf_release(&h->undo_bytes);
    for (size_t i = 0; i < command.n; i++)
        buf_append(&h->undo_bytes, command.args[i].base, command.args[i].len);
    if (h->undo_bytes.failed || h->undo_bytes.len == 0 || !command_init(&h->undo, command))
        return;
    for (size_t i = 0, at = 0; i < command.n; at += command.args[i++].len)
        h->undo.argv[i] = h->undo_bytes.text + at;
}

void handle_set_cleanup(struct handle *h, bool on)
{
    h->cleanup_until_ms = on ? channel_now_ms() + client_cleanup_ms(h->client) : INTERRUPT_NEVER;
}

static struct interrupt interrupt_of(const struct handle *h, int64_t until_ms)
{
    return (struct interrupt){.pipes = h->pipes, .host = h->host, .client = h->client, .until_ms = until_ms};
}

static void reply_client_failure(const struct handle *h, int rc, bool is_write, struct buf *body)
{
    const char *message = client_message(h->client);
    if (rc == CLIENT_ENOMEM)
        reply_no_memory(body, is_write);
    else
        body_failure(body, message[0] != '\0' ? message : code_from_client(rc), code_from_client(rc));
}

static void send_undo(struct handle *h)
{
    struct resp_value *reply = NULL;
    struct interrupt interrupt = interrupt_of(h, channel_now_ms() + client_cleanup_ms(h->client));
    interrupt_begin(&interrupt);
    client_call(h->client, true, h->undo.argc, h->undo.argv, h->undo.lens, &reply);
    interrupt_end(&interrupt);
    resp_value_free(reply);
}

void handle_call(struct handle *h, bool is_write, unsigned wait_ms, struct request command, struct buf *body)
{
    struct command c;
    struct resp_value *reply = NULL;
    struct interrupt interrupt = interrupt_of(h, h->cleanup_until_ms);
    if (!command_init(&c, command)) {
        reply_no_memory(body, false);
        return;
    }
    interrupt.is_awaited = true;
    interrupt.finish_ms = wait_ms > 0 ? 0 : FINISH_MS;
    interrupt_begin(&interrupt);
    int rc = client_call_wait(h->client, is_write, wait_ms, c.argc, c.argv, c.lens, &reply);
    bool was_interrupted = interrupt_end(&interrupt);
    if (rc != 0)
        reply_client_failure(h, rc, is_write, body);
    else if (reply->type == RESP_ERROR)
        body_failure(body, message_from_error(reply->bytes), code_from_error(reply->bytes));
    else
        body_value(body, reply);
    if (rc == 0 && h->is_task)
        unreleased_count(&h->unreleased, h->host, command, reply);
    if (was_interrupted && h->undo.argc > 0)
        send_undo(h);
    command_release(&h->undo);
    command_release(&c);
    resp_value_free(reply);
}

struct strlen_command {
    const char *argv[2];
    size_t lens[2];
};

static int read_lengths(struct handle *h, struct request keys, struct resp_value **replies)
{
    struct strlen_command *commands = calloc(keys.n + 1, sizeof *commands);
    struct client_request *requests = calloc(keys.n + 1, sizeof *requests);
    int rc = commands != NULL && requests != NULL ? 0 : CLIENT_ENOMEM;
    for (size_t i = 0; rc == 0 && i < keys.n; i++) {
        const struct bytes *key = &keys.args[i];
        commands[i] = (struct strlen_command){{"STRLEN", (const char *)key->base}, {strlen("STRLEN"), key->len}};
        requests[i] = (struct client_request){2, commands[i].argv, commands[i].lens};
    }
    if (rc == 0)
        rc = client_read_many(h->client, keys.n, requests, replies);
    free(commands);
    free(requests);
    return rc;
}

void handle_lengths(struct handle *h, struct request keys, struct buf *body)
{
    struct resp_value **replies = calloc(keys.n + 1, sizeof *replies);
    struct interrupt interrupt = interrupt_of(h, h->cleanup_until_ms);
    interrupt.is_awaited = true;
    interrupt_begin(&interrupt);
    int rc = replies != NULL ? read_lengths(h, keys, replies) : CLIENT_ENOMEM;
    interrupt_end(&interrupt);
    if (rc != 0)
        reply_client_failure(h, rc, false, body);
    else
        resp_array(body, keys.n);
    for (size_t i = 0; rc == 0 && i < keys.n; i++) {
        resp_int(body, replies[i]->type == RESP_INT ? replies[i]->n : 0); /* A key of another type counts as empty. */
        resp_value_free(replies[i]);
    }
    free(replies);
}

void handle_status(struct handle *h, char ret[HANDLE_STATUS_MAX])
{
    struct client *c = h->client;
    snprintf(ret, HANDLE_STATUS_MAX, "%" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64 " %s", client_session(c),
             client_sessions_lost(c) + h->n_lost_at_rest, client_replacements(c),
             client_failures(c) + h->n_lost_at_rest, client_node(c));
}

/* ---- Holds ---- */

void handle_watch_hold(struct handle *h, struct bytes name, uint64_t token)
{
    if (h->queue == nullptr)
        h->queue = client_queue_open(h->client, nullptr);
    if (h->queue != nullptr)
        hold_watches_add(&h->watches, h->queue, name, token);
}

void handle_unwatch_hold(struct handle *h, uint64_t token)
{
    hold_watches_remove(&h->watches, token);
}

void handle_ended_holds(struct handle *h, struct buf *body)
{
    uint64_t tokens[HOLD_WATCHES_ENDED_MAX];
    size_t n = hold_watches_take_ended(&h->watches, tokens);
    if (n > 0)
        resp_array(body, n);
    for (size_t i = 0; i < n; i++)
        resp_int(body, (int64_t)tokens[i]);
}

/* ---- What a session owns ---- */

/* Returns NULL if the cluster does not reply. */
static struct resp_value *session_info(struct handle *h)
{
    char session[24];
    const char *const argv[] = {"SESSION", "INFO", session};
    struct resp_value *info = NULL;
    snprintf(session, sizeof session, "%" PRIu64, client_session(h->client));
    return client_call(h->client, false, 3, argv, NULL, &info) == 0 ? info : NULL;
}

static bool has_none(const struct resp_value *info, const char *field)
{
    const struct resp_value *owned = resp_value_field(info, field);
    return owned != NULL && owned->n == 0;
}

static bool owns_nothing(const struct resp_value *info)
{
    return has_none(info, "locks") && has_none(info, "keys") && has_none(info, "jobs");
}

static void end_unused_session(struct handle *h)
{
    struct resp_value *info = session_info(h);
    bool has_expired = info != NULL && leader_conn_reply_is(info, "SESSIONEXPIRED");
    h->n_lost_at_rest += has_expired;
    if (has_expired || owns_nothing(info))
        client_end_session(h->client);
    resp_value_free(info);
}

bool handle_rest(struct handle *h)
{
    struct interrupt interrupt = interrupt_of(h, INTERRUPT_NEVER);
    interrupt_begin(&interrupt);
    if (client_session(h->client) != 0)
        end_unused_session(h);
    interrupt_end(&interrupt);
    client_disconnect(h->client);
    return client_session(h->client) == 0;
}

void handle_warn_of_locks(struct handle *h)
{
    if (h->unreleased.n_grants > 0 && client_session(h->client) != 0) {
        struct interrupt interrupt = interrupt_of(h, channel_now_ms() + client_cleanup_ms(h->client));
        interrupt_begin(&interrupt);
        struct resp_value *info = session_info(h);
        interrupt_end(&interrupt);
        if (resp_value_field(info, "locks") != NULL)
            unreleased_warn(&h->unreleased, resp_value_field(info, "locks"));
        resp_value_free(info);
    }
    unreleased_reset(&h->unreleased);
}
