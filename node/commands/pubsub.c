/* pubsub.c - SUBSCRIBE and its kin, PUBSUB, PUBLISH, WAITFOR.
 * What SUBSCRIBE answers are messages themselves, one for each name. A message goes through the log, so that the
 * subscribers of all nodes hear it, in one order. Source: https://redis.io/docs/latest/develop/pubsub/ */
#include "node/dispatch/table.h"
#include "node/listeners/listeners.h"
#include "node/member/node.h"
#include "node/dispatch/reply.h"
#include "store/language/glob.h"
#include <stdlib.h>
#include <string.h>

static struct pubsub *pubsub_of(const struct call *call)
{
    return &node_listeners(call->node)->pubsub;
}

/* name NULL: there was none. */
static void put_subscribed(struct call *call, const char *kind, const struct bytes *name)
{
    const struct subscriptions *s = conn_subscriptions(call->conn);
    resp_push(call->out, call->proto, 3);
    resp_text(call->out, kind);
    if (name != NULL)
        resp_bulk(call->out, name->base, name->len);
    else
        resp_nil(call->out, call->proto);
    resp_int(call->out, (int64_t)(s->n_channels + s->n_patterns));
}

static void subscribe(struct call *call, bool pattern)
{
    const struct log_place now = node_log_end(call->node);
    for (size_t i = 1; i < call->n; i++) {
        struct bytes name = call->args[i];
        if (pubsub_subscribe(pubsub_of(call), conn_subscriptions(call->conn), call->conn, pattern, name, now) != 0)
            resp_error(call->out, REPLY_NO_MEMORY);
        else
            put_subscribed(call, pattern ? "psubscribe" : "subscribe", &name);
    }
}

void run_subscribe(struct call *call)
{
    subscribe(call, false);
}

void run_psubscribe(struct call *call)
{
    subscribe(call, true);
}

/* The name is told before it is taken out: it may be the table's own. */
static void unsubscribe_one(struct call *call, bool pattern, struct bytes name)
{
    struct subscriptions *s = conn_subscriptions(call->conn);
    uint8_t copy[256], *kept = name.len <= sizeof copy ? copy : malloc(name.len);
    if (kept == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return;
    }
    if (name.len > 0)
        memcpy(kept, name.base, name.len);
    name.base = kept;
    pubsub_unsubscribe(pubsub_of(call), s, pattern, name);
    put_subscribed(call, pattern ? "punsubscribe" : "unsubscribe", &name);
    if (kept != copy)
        free(kept);
}

static void unsubscribe(struct call *call, bool pattern)
{
    struct bytes name;
    for (size_t i = 1; i < call->n; i++)
        unsubscribe_one(call, pattern, call->args[i]);
    if (call->n > 1)
        return;
    if (!pubsub_any(conn_subscriptions(call->conn), pattern, &name)) {
        put_subscribed(call, pattern ? "punsubscribe" : "unsubscribe", NULL);
        return;
    }
    do {
        size_t before = call->out->len;
        unsubscribe_one(call, pattern, name);
        if (call->out->failed || call->out->len == before)
            return;
    } while (pubsub_any(conn_subscriptions(call->conn), pattern, &name));
}

void run_unsubscribe(struct call *call)
{
    unsubscribe(call, false);
}

void run_punsubscribe(struct call *call)
{
    unsubscribe(call, true);
}

/* ---- PUBSUB: of all nodes that are linked ---- */

struct listing {
    const struct pubsub *own;
    bool patterns;            /* Rather than channels. */
    const struct bytes *glob; /* NULL: all */
    struct resp_buf *out;     /* NULL: count only */
    size_t n;
};

static void list_name(struct listing *l, struct bytes channel)
{
    if (l->glob != NULL && !glob_match((const uint8_t *)l->glob->base, l->glob->len, channel.base, channel.len))
        return;
    l->n++;
    if (l->out != NULL)
        resp_bulk(l->out, channel.base, channel.len);
}

static void list_own(void *ctx, bool pattern, struct bytes name, uint32_t n)
{
    struct listing *l = ctx;
    (void)n;
    if (pattern == l->patterns)
        list_name(l, name);
}

static void list_others(void *ctx, struct bytes name)
{
    struct listing *l = ctx;
    if (pubsub_n_listeners(l->own, l->patterns, name) == 0)
        list_name(l, name);
}

/* Each once, whoever listens to it. */
static void list(const struct call *call, struct listing *l)
{
    l->own = pubsub_of(call);
    pubsub_each_topic(l->own, list_own, l);
    audience_each(&node_listeners(call->node)->audience, l->patterns, list_others, l);
}

void run_pubsub_channels(struct call *call)
{
    struct listing count = {.glob = call->n > 2 ? &call->args[2] : NULL}, all = count;
    if (call->n > 3) {
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
        return;
    }
    all.out = call->out;
    list(call, &count);
    resp_array(call->out, count.n);
    list(call, &all);
}

void run_pubsub_numsub(struct call *call)
{
    resp_map(call->out, 2, call->n - 2);
    for (size_t i = 2; i < call->n; i++) {
        resp_bulk(call->out, call->args[i].base, call->args[i].len);
        struct bytes name = call->args[i];
        resp_int(call->out, pubsub_n_listeners(pubsub_of(call), false, name) +
                                audience_listeners(&node_listeners(call->node)->audience, name));
    }
}

void run_pubsub_numpat(struct call *call)
{
    struct listing count = {.patterns = true};
    list(call, &count);
    resp_int(call->out, (int64_t)count.n);
}

void run_pubsub_help(struct call *call)
{
    static const char *const lines[] = {
        "PUBSUB <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CHANNELS [<pattern>]",
        "    The channels that clients are subscribed to, at whatever node.",
        "NUMPAT",
        "    How many patterns clients are subscribed to.",
        "NUMSUB [<channel> ...]",
        "    How many clients are subscribed to each channel.",
        "HELP",
        "    Print this help.",
    };
    resp_array(call->out, sizeof lines / sizeof *lines);
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++)
        resp_simple(call->out, lines[i]);
}

/* ---- PUBLISH channel message ---- */

int encode_publish(struct encoding *e)
{
    e->op = OP_PUBLISH;
    e->args = e->argv + 1;
    e->n_args = 2;
    return 0;
}

/* ---- WAITFOR key [VERSION n | EQ value | ABSENT | EXISTS] TIMEOUT ms ---- */

#define WAITFOR_MS_MAX ((int64_t)1 << 40)

struct waitfor {
    int64_t mode, version, timeout_ms; /* mode -1: not given yet. */
    const struct bytes *value;
};

static int set_mode(struct encoding *e, struct waitfor *w, enum await_mode mode)
{
    if (w->mode >= 0)
        return encode_refuse(e, "ERR syntax error: WAITFOR waits for one of VERSION, EQ, ABSENT and EXISTS");
    w->mode = mode;
    return 0;
}

static int take_number(struct encoding *e, size_t i, int64_t max, const char *what, int64_t *ret)
{
    if (i >= e->argc || !arg_int(&e->argv[i], ret) || *ret < 0 || *ret > max)
        return encode_refuse(e, "ERR %s must be an integer from 0 to %lld", what, (long long)max);
    return 0;
}

/* One option at *i, which is moved to its last argument. */
static int take_option(struct encoding *e, struct waitfor *w, size_t *i)
{
    const struct bytes *arg = &e->argv[*i];
    if (arg_is(arg, "ABSENT"))
        return set_mode(e, w, AWAIT_ABSENT);
    if (arg_is(arg, "EXISTS"))
        return set_mode(e, w, AWAIT_EXISTS);
    if (++*i >= e->argc)
        return encode_refuse(e, "ERR syntax error");
    if (arg_is(arg, "TIMEOUT"))
        return take_number(e, *i, WAITFOR_MS_MAX, "TIMEOUT (ms)", &w->timeout_ms);
    if (arg_is(arg, "EQ")) {
        w->value = &e->argv[*i];
        return set_mode(e, w, AWAIT_EQ);
    }
    if (arg_is(arg, "VERSION"))
        return set_mode(e, w, AWAIT_VERSION) != 0 ? -1 : take_number(e, *i, INT64_MAX, "VERSION", &w->version);
    return encode_refuse(e, "ERR syntax error");
}

int encode_waitfor(struct encoding *e)
{
    struct waitfor w = {.mode = -1, .timeout_ms = -1};
    for (size_t i = 2; i < e->argc; i++)
        if (take_option(e, &w, &i) != 0)
            return -1;
    if (w.timeout_ms < 0)
        return encode_refuse(e, "ERR syntax error: WAITFOR needs a TIMEOUT in ms");
    e->op = OP_AWAIT;
    e->nums[0] = w.mode < 0 ? AWAIT_EXISTS : w.mode;
    e->nums[1] = w.version;
    e->nums[2] = w.timeout_ms;
    e->n_nums = 3;
    e->few[0] = e->argv[1];
    if (w.value != NULL)
        e->few[1] = *w.value;
    e->args = e->few;
    e->n_args = w.value != NULL ? 2 : 1;
    e->blocks = w.timeout_ms > 0;
    return 0;
}
