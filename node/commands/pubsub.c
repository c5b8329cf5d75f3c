/* pubsub.c - SUBSCRIBE and its kin, PUBSUB, PUBLISH.
 * What SUBSCRIBE answers are messages themselves, one for each name. A message goes through the log, so that the
 * subscribers of all nodes hear it, in one order. Source: https://redis.io/docs/latest/develop/pubsub/ */
#include "node/commands/commands_internal.h"
#include "node/listeners/listeners.h"
#include "node/member/node.h"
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

static void run_subscribe(struct call *call)
{
    subscribe(call, false);
}

static void run_psubscribe(struct call *call)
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

static void run_unsubscribe(struct call *call)
{
    unsubscribe(call, false);
}

static void run_punsubscribe(struct call *call)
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
    if (l->glob != NULL && !pattern_matches(*l->glob, channel))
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
    pubsub_each_topic(l->own, false, list_own, l);
    audience_each(&node_listeners(call->node)->audience, l->patterns, list_others, l);
}

static void run_pubsub_channels(struct call *call)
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

static void run_pubsub_numsub(struct call *call)
{
    resp_map(call->out, 2, call->n - 2);
    for (size_t i = 2; i < call->n; i++) {
        resp_bulk(call->out, call->args[i].base, call->args[i].len);
        struct bytes name = call->args[i];
        resp_int(call->out, pubsub_n_listeners(pubsub_of(call), false, name) +
                                audience_listeners(&node_listeners(call->node)->audience, name));
    }
}

static void run_pubsub_numpat(struct call *call)
{
    struct listing count = {.patterns = true};
    list(call, &count);
    resp_int(call->out, (int64_t)count.n);
}

/* ---- PUBLISH channel message ---- */

static int encode_publish(struct encoding *e)
{
    return encode_args(e, OP_PUBLISH, 1, 2);
}

const struct command_row pubsub_commands[] = {
    {"publish", 3, FAST | SUB, NO_KEYS, DATA(encode_publish), "pubsub", "2.0.0", "O(N) in the number of subscribers",
     "Send a message to a channel's subscribers on all nodes", "channel message", .reach = REACH_CHANNEL},
    {"subscribe", -2, SUBSCRIBES, NO_KEYS, LOCAL(run_subscribe), "pubsub", "2.0.0", "O(N) in the number of channels",
     "Start receiving the messages of channels", "channel...", .reach = REACH_CHANNELS},
    {"unsubscribe", -1, SUBSCRIBES, NO_KEYS, LOCAL(run_unsubscribe), "pubsub", "2.0.0",
     "O(N) in the number of channels", "Stop receiving the messages of channels", "[channel...]"},
    {"psubscribe", -2, SUBSCRIBES, NO_KEYS, LOCAL(run_psubscribe), "pubsub", "2.0.0", "O(N) in the number of patterns",
     "Start receiving the messages of channels that match patterns", "pattern...", .reach = REACH_PATTERNS},
    {"punsubscribe", -1, SUBSCRIBES, NO_KEYS, LOCAL(run_punsubscribe), "pubsub", "2.0.0",
     "O(N) in the number of patterns", "Cancel pattern subscriptions", "[pattern...]"},
    {"pubsub", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "pubsub", "2.8.0", "depends on the subcommand",
     "Inspect the subscriptions on all nodes"},
    {"pubsub|channels", -2, SUB, NO_KEYS, LOCAL(run_pubsub_channels), "pubsub", "2.8.0",
     "O(N) in the number of channels", "List the channels that have a subscriber on any node", "[pattern]"},
    {"pubsub|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "pubsub", "6.2.0", "O(1)", "List the subcommands"},
    {"pubsub|numpat", 2, SUB, NO_KEYS, LOCAL(run_pubsub_numpat), "pubsub", "2.8.0", "O(1)",
     "Count the distinct subscribed patterns on all nodes"},
    {"pubsub|numsub", -2, SUB, NO_KEYS, LOCAL(run_pubsub_numsub), "pubsub", "2.8.0",
     "O(N) in the number of channels requested", "Count the subscribers of each given channel on all nodes",
     "[channel...]"},
    {NULL},
};
