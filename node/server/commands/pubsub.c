/* pubsub.c - the subscribe and publish commands for channels, patterns and shard channels, and PUBSUB.
 * What SUBSCRIBE answers are messages themselves, one for each name. A message goes through the log, so that the
 * subscribers of all nodes hear it, in one order. Source: https://redis.io/docs/latest/develop/pubsub/ */
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/events/listeners.h"
#include "node/server/member/node.h"
#include <stdlib.h>
#include <string.h>

#define REPLY_SUBSCRIPTIONS_FULL                                                                                       \
    "OVERLOADED the user's subscriptions have used up its share of this node's memory; nothing was done"

static struct pubsub *pubsub_of(const struct call *call)
{
    return &node_listeners(call->node)->pubsub;
}

static const char *const subscribed[TOPIC_KINDS] = {"subscribe", "psubscribe", "ssubscribe"};
static const char *const unsubscribed[TOPIC_KINDS] = {"unsubscribe", "punsubscribe", "sunsubscribe"};

/* name NULL: there was none. Channels and patterns are counted together, and shard channels separately. */
static void put_confirmation(struct call *call, const char *const *types, enum topic_kind kind,
                             const struct bytes *name)
{
    const size_t *n = conn_subscriptions(call->conn)->n;
    resp_push(call->out, call->proto, 3);
    resp_text(call->out, types[kind]);
    if (name != NULL)
        resp_bulk(call->out, name->base, name->len);
    else
        resp_nil(call->out, call->proto);
    resp_int(call->out, (int64_t)(kind == TOPIC_SHARD ? n[TOPIC_SHARD] : n[TOPIC_CHANNEL] + n[TOPIC_PATTERN]));
}

static void subscribe(struct call *call, enum topic_kind kind)
{
    size_t bytes = 0;
    for (size_t i = 1; i < call->n; i++)
        bytes += PUBSUB_SUBSCRIPTION_BYTES + call->args[i].len;
    if (!buffer_budget_admit_subscriptions(call->conn, bytes)) {
        resp_error(call->out, REPLY_SUBSCRIPTIONS_FULL);
        return;
    }
    for (size_t i = 1; i < call->n; i++) {
        struct bytes name = call->args[i];
        if (pubsub_subscribe(pubsub_of(call), conn_subscriptions(call->conn), call->conn, kind, name) != 0)
            resp_error(call->out, REPLY_NO_MEMORY);
        else
            put_confirmation(call, subscribed, kind, &name);
    }
}

static void run_subscribe(struct call *call)
{
    subscribe(call, TOPIC_CHANNEL);
}

static void run_psubscribe(struct call *call)
{
    subscribe(call, TOPIC_PATTERN);
}

static void run_ssubscribe(struct call *call)
{
    subscribe(call, TOPIC_SHARD);
}

/* The name is told before it is taken out: it may be the table's own. */
static void unsubscribe_one(struct call *call, enum topic_kind kind, struct bytes name)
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
    pubsub_unsubscribe(pubsub_of(call), s, kind, name);
    put_confirmation(call, unsubscribed, kind, &name);
    if (kept != copy)
        free(kept);
}

static void unsubscribe(struct call *call, enum topic_kind kind)
{
    struct bytes name;
    for (size_t i = 1; i < call->n; i++)
        unsubscribe_one(call, kind, call->args[i]);
    if (call->n > 1)
        return;
    if (!pubsub_any(conn_subscriptions(call->conn), kind, &name)) {
        put_confirmation(call, unsubscribed, kind, NULL);
        return;
    }
    do {
        size_t before = call->out->len;
        unsubscribe_one(call, kind, name);
        if (call->out->failed || call->out->len == before)
            return;
    } while (pubsub_any(conn_subscriptions(call->conn), kind, &name));
}

static void run_unsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_CHANNEL);
}

static void run_punsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_PATTERN);
}

static void run_sunsubscribe(struct call *call)
{
    unsubscribe(call, TOPIC_SHARD);
}

/* ---- PUBSUB: of all nodes that are linked ---- */

static bool is_hidden(struct bytes rights, enum topic_kind kind, struct bytes name)
{
    return user_hides_names(rights) && !login_rights_hear(rights, kind, name);
}

struct listing {
    struct bytes rights;
    const struct pubsub *own;
    enum topic_kind kind;
    const struct bytes *glob; /* NULL: all */
    struct buf *out;          /* NULL: count only */
    size_t n;
};

static void list_name(struct listing *l, struct bytes channel)
{
    if ((l->glob != NULL && !pattern_matches(*l->glob, channel)) || is_hidden(l->rights, l->kind, channel))
        return;
    l->n++;
    if (l->out != NULL)
        resp_bulk(l->out, channel.base, channel.len);
}

static void list_own(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n)
{
    struct listing *l = ctx;
    (void)n;
    if (kind == l->kind)
        list_name(l, name);
}

static void list_others(void *ctx, struct bytes name)
{
    struct listing *l = ctx;
    if (pubsub_n_listeners(l->own, l->kind, name) == 0)
        list_name(l, name);
}

/* Each once, whoever listens to it. */
static void list(const struct call *call, struct listing *l)
{
    l->rights = call_rights(call);
    l->own = pubsub_of(call);
    pubsub_each_topic(l->own, false, list_own, l);
    audience_each(&node_listeners(call->node)->audience, l->kind, list_others, l);
}

static void put_channels(struct call *call, enum topic_kind kind)
{
    struct listing count = {.kind = kind, .glob = call->n > 2 ? &call->args[2] : NULL}, all = count;
    if (call->n > 3) {
        resp_errorf(call->out, REPLY_ARITY, call->row->name);
        return;
    }
    all.out = call->out;
    list(call, &count);
    resp_array(call->out, count.n);
    list(call, &all);
}

static void put_subscriber_counts(struct call *call, enum topic_kind kind)
{
    resp_map(call->out, 2, call->n - 2);
    for (size_t i = 2; i < call->n; i++) {
        resp_bulk(call->out, call->args[i].base, call->args[i].len);
        struct bytes name = call->args[i];
        int64_t n = pubsub_n_listeners(pubsub_of(call), kind, name) +
                    audience_listeners(&node_listeners(call->node)->audience, kind, name);
        resp_int(call->out, is_hidden(call_rights(call), kind, name) ? 0 : n);
    }
}

static void run_pubsub_channels(struct call *call)
{
    put_channels(call, TOPIC_CHANNEL);
}

static void run_pubsub_numsub(struct call *call)
{
    put_subscriber_counts(call, TOPIC_CHANNEL);
}

static void run_pubsub_shardchannels(struct call *call)
{
    put_channels(call, TOPIC_SHARD);
}

static void run_pubsub_shardnumsub(struct call *call)
{
    put_subscriber_counts(call, TOPIC_SHARD);
}

static void run_pubsub_numpat(struct call *call)
{
    struct listing count = {.kind = TOPIC_PATTERN};
    list(call, &count);
    resp_int(call->out, (int64_t)count.n);
}

/* ---- PUBLISH channel message ---- */

const struct command_row pubsub_commands[] = {
    {"publish", 3, FAST | SUB, NO_KEYS, DATA(encode_as_is), "pubsub", "2.0.0", "O(N) in the number of subscribers",
     "Send a message to a channel's subscribers on all nodes", "channel message", .reach = REACH_CHANNEL,
     .op = OP_PUBLISH},
    {"subscribe", -2, SUBSCRIBES, NO_KEYS, LOCAL(run_subscribe), "pubsub", "2.0.0", "O(N) in the number of channels",
     "Start receiving the messages of channels", "channel...", .reach = REACH_CHANNELS, .view = VIEW_SUBSCRIBE},
    {"unsubscribe", -1, SUBSCRIBES, NO_KEYS, LOCAL(run_unsubscribe), "pubsub", "2.0.0",
     "O(N) in the number of channels", "Stop receiving the messages of channels", "[channel...]",
     .view = VIEW_UNSUBSCRIBE},
    {"psubscribe", -2, SUBSCRIBES, NO_KEYS, LOCAL(run_psubscribe), "pubsub", "2.0.0", "O(N) in the number of patterns",
     "Start receiving the messages of channels that match patterns", "pattern...", .reach = REACH_PATTERNS,
     .view = VIEW_SUBSCRIBE},
    {"punsubscribe", -1, SUBSCRIBES, NO_KEYS, LOCAL(run_punsubscribe), "pubsub", "2.0.0",
     "O(N) in the number of patterns", "Cancel pattern subscriptions", "[pattern...]", .view = VIEW_UNSUBSCRIBE},
    {"spublish", 3, FAST | SUB, NO_KEYS, DATA(encode_as_is), "pubsub", "7.0.0", "O(N) in the number of subscribers",
     "Send a message to a shard channel's subscribers on all nodes", "shardchannel message", .level = LEVEL_THIRD,
     .reach = REACH_CHANNEL, .op = OP_SPUBLISH},
    {"ssubscribe", -2, SUBSCRIBES, NO_KEYS, LOCAL(run_ssubscribe), "pubsub", "7.0.0",
     "O(N) in the number of shard channels", "Start receiving the messages of shard channels", "shardchannel...",
     .level = LEVEL_THIRD, .reach = REACH_CHANNELS, .view = VIEW_SUBSCRIBE},
    {"sunsubscribe", -1, SUBSCRIBES, NO_KEYS, LOCAL(run_sunsubscribe), "pubsub", "7.0.0",
     "O(N) in the number of shard channels", "Stop receiving the messages of shard channels", "[shardchannel...]",
     .level = LEVEL_THIRD, .view = VIEW_UNSUBSCRIBE},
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
    {"pubsub|shardchannels", -2, SUB, NO_KEYS, LOCAL(run_pubsub_shardchannels), "pubsub", "7.0.0",
     "O(N) in the number of shard channels", "List the shard channels that have a subscriber on any node", "[pattern]",
     .level = LEVEL_THIRD},
    {"pubsub|shardnumsub", -2, SUB, NO_KEYS, LOCAL(run_pubsub_shardnumsub), "pubsub", "7.0.0",
     "O(N) in the number of shard channels requested", "Count the subscribers of each given shard channel on all nodes",
     "[shardchannel...]", .level = LEVEL_THIRD},
    {NULL},
};
