/* connection.c - see connection.h */
#include "tests/sim/whole/connection.h"
#include "node/client/leader_conn.h"
#include "tests/sim/nodes.h"
#include "tests/sim/words.h"
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define SILENCE_MS_MAX 20000 /* A request's deadline on the slowest clock, and several pauses of the node. */
#define POWER_CHECK_MS 1000
#define INLINE_PERCENT 20
#define LINE_BYTES 256

static const struct resp_value nil = {.type = RESP_NIL};

/* ---- Values ---- */

bool value_is(const struct resp_value *v, const char *text)
{
    return leader_conn_reply_is(v, text) ||
           ((v->type == RESP_SIMPLE || v->type == RESP_BULK) && strcmp(v->bytes, text) == 0);
}

const struct resp_value *value_field(const struct resp_value *map, const char *name)
{
    for (int64_t i = 0; map->type == RESP_ARRAY && i + 1 < map->n; i += 2)
        if (value_is(&map->parts[i], name))
            return &map->parts[i + 1];
    return &nil;
}

int64_t value_number(const struct resp_value *v)
{
    return v->type == RESP_BULK ? atoll(v->bytes) : v->type == RESP_INT ? v->n : 0;
}

static bool is_list(const struct resp_value *v)
{
    return v->type == RESP_ARRAY || v->type == RESP_PUSH;
}

static void describe(const struct resp_value *v, char text[LINE_BYTES])
{
    const struct resp_value *part = is_list(v) ? v->parts : v, *end = part + (is_list(v) ? v->n : 1);
    size_t len = (size_t)sprintf(text, "%s", is_list(v) ? " array of" : "");
    for (; part < end && len < LINE_BYTES; part++) {
        if (part->type == RESP_SIMPLE || part->type == RESP_ERROR || part->type == RESP_BULK)
            len += (size_t)snprintf(text + len, LINE_BYTES - len, " \"%s\"", part->bytes);
        else if (part->type == RESP_INT)
            len += (size_t)snprintf(text + len, LINE_BYTES - len, " %lld", (long long)part->n);
        else
            len += (size_t)snprintf(text + len, LINE_BYTES - len, part->type == RESP_NIL ? " nil" : " [...]");
    }
}

void connection_check(const struct connection *c, bool holds, const char *format, ...)
{
    char message[LINE_BYTES], reply[LINE_BYTES];
    va_list args;
    if (holds)
        return;
    va_start(args, format);
    vsnprintf(message, sizeof message, format, args);
    va_end(args);
    describe(c->reply, reply);
    fail("%s %d at n%d: %s; the last reply is%s", c->program->name, c->client, c->node + 1, message, reply);
}

static void tell(const struct connection *c, const char *what, const char *text)
{
    say("%s %d at n%d %s%s", c->program->name, c->client, c->node + 1, what, text);
}

/* ---- Opening and closing ---- */

void connection_init(struct connection *c, const struct program *p, int client)
{
    *c = (struct connection){.errors = "", .program = p, .client = client, .reply = &nil};
    channel_init(&c->channel);
}

bool connection_is_open(const struct connection *c)
{
    return channel_is_open(&c->channel);
}

bool connection_open(struct connection *c)
{
    struct address to;
    if (connection_is_open(c))
        return true;
    c->node = (int)below(CHANCE_CLIENTS, (uint64_t)n_nodes);
    c->node = nodes[c->node].gone ? 0 : c->node;
    const char *name = program_node(c->node);
    if (!address_parse(name, strlen(name), &to) ||
        channel_connect(&c->channel, &to, channel_now_ms() + SILENCE_MS_MAX) != 0)
        return false;
    tell(c, "connects", "");
    if (program_password() != NULL && !c->is_revocable &&
        connection_call(c, "AUTH %s", program_password()) != RESULT_DONE)
        connection_close(c);
    return connection_is_open(c);
}

static void drop_reply(struct connection *c)
{
    resp_value_free(c->received);
    c->received = NULL;
    c->reply = &nil;
}

void connection_close(struct connection *c)
{
    if (connection_is_open(c))
        tell(c, "closes", "");
    channel_close(&c->channel);
    buf_release(&c->out);
    drop_reply(c);
}

/* ---- Requests ---- */

[[gnu::format(printf, 2, 0)]] static void queue(struct connection *c, const char *format, va_list args)
{
    char line[LINE_BYTES];
    const char *words[WORDS_MAX];
    vsnprintf(line, sizeof line, format, args);
    tell(c, "sends ", line);
    if (percent(CHANCE_CLIENTS, INLINE_PERCENT) && strchr(line, '\t') == nullptr) {
        buf_append(&c->out, line, strlen(line));
        buf_append(&c->out, "\r\n", 2);
    } else {
        leader_conn_encode(&c->out, (int)words_split(line, words), words, NULL);
    }
}

void connection_queue(struct connection *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    queue(c, format, args);
    va_end(args);
}

/* The next receive notices a failure. */
void connection_send(struct connection *c)
{
    if (c->out.len == 0)
        return;
    c->is_calm = program_is_calm();
    c->sent_us = world.now_us;
    if (connection_is_open(c))
        channel_send(&c->channel, c->out.text, c->out.len, channel_now_ms() + SILENCE_MS_MAX);
    buf_release(&c->out);
}

enum result connection_call(struct connection *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    queue(c, format, args);
    va_end(args);
    return connection_receive(c);
}

/* ---- Replies ---- */

static bool has_code_of(const struct resp_value *error, const char *codes)
{
    return memmem(codes, strlen(codes), error->bytes, strcspn(error->bytes, " ")) != NULL;
}

static enum result classify(const struct connection *c)
{
    if (c->reply->type != RESP_ERROR)
        return RESULT_DONE;
    if (value_is(c->reply, "UNKNOWN"))
        return RESULT_UNKNOWN;
    if (strstr(c->reply->bytes, "retry AUTH first") != NULL && c->is_revocable) /* Its last login was refused. */
        return RESULT_REFUSED;
    if (has_code_of(c->reply, c->errors))
        return RESULT_ERROR;
    connection_check(c, has_code_of(c->reply, "CLUSTERDOWN TRYAGAIN LOADING UNBLOCKED OVERLOADED MISCONF"),
                     "the error is not expected");
    return RESULT_REFUSED;
}

static bool is_push(const struct resp_value *v)
{
    return is_list(v) && v->n > 0 &&
           (value_is(v->parts, "message") || value_is(v->parts, "pmessage") || value_is(v->parts, "invalidate") ||
            value_is(v->parts, "lock"));
}

/* A machine without power closes nothing, so the client gives up on it. */
static int await_value(struct connection *c, int64_t deadline_ms)
{
    while (connection_is_open(c)) {
        int64_t check_ms = channel_now_ms() + POWER_CHECK_MS;
        int rc = channel_receive(&c->channel, check_ms < deadline_ms ? check_ms : deadline_ms, &c->received);
        if (rc == CHANNEL_EDEADLINE && !nodes[c->node].up)
            break;
        if (rc != CHANNEL_EDEADLINE || check_ms >= deadline_ms)
            return rc;
    }
    return CHANNEL_ECLOSED;
}

static enum result receive(struct connection *c, unsigned ms)
{
    char text[LINE_BYTES];
    connection_send(c);
    for (int64_t deadline_ms = channel_now_ms() + ms;; c->on_push(c, c->reply)) {
        drop_reply(c);
        int rc = await_value(c, deadline_ms);
        if (rc == CHANNEL_EDEADLINE)
            return RESULT_PENDING;
        if (rc != 0) {
            connection_check(c, rc == CHANNEL_ECLOSED, "%s", c->channel.why);
            connection_close(c);
            return RESULT_LOST;
        }
        c->reply = c->received;
        if (world.verbose) {
            describe(c->reply, text);
            tell(c, "receives", text);
        }
        if (c->on_push == NULL || !is_push(c->reply))
            return classify(c);
    }
}

enum result connection_receive_within(struct connection *c, unsigned ms)
{
    enum result r = receive(c, ms);
    if (c->is_calm && !c->is_revocable) {
        connection_check(c, r != RESULT_LOST, "the node closes the connection in a calm cluster");
        connection_check(c, r != RESULT_REFUSED && r != RESULT_UNKNOWN, "a request fails in a calm cluster");
    }
    return r;
}

enum result connection_receive(struct connection *c)
{
    enum result r = connection_receive_within(c, SILENCE_MS_MAX);
    connection_check(c, r != RESULT_PENDING, "a request has no reply after %d ms", SILENCE_MS_MAX);
    return r;
}

void connection_listen(struct connection *c, unsigned ms)
{
    enum result r = connection_receive_within(c, ms);
    connection_check(c, r == RESULT_PENDING || r == RESULT_LOST, "a reply arrives without a request");
}

void connection_await_end(struct connection *c)
{
    connection_check(c, receive(c, SILENCE_MS_MAX) == RESULT_LOST, "the connection should have ended");
}
