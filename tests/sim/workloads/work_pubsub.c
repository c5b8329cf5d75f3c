/* work_pubsub.c - clients publish numbered messages. Subscribers come and go at all nodes, and wait for a barrier
 * before each change, as connections do.
 *   - A message that was acknowledged before SUBSCRIBE began never arrives, and no message arrives twice.
 *   - A message that was sent after SUBSCRIBE ended, and acknowledged before UNSUBSCRIBE began, arrives, unless the node
 *     reports a gap.
 *   - In a healthy cluster, no barrier times out. */
#include "tests/sim/workloads/work_pubsub.h"

#define SUBSCRIBERS 8
#define CHANNEL "news"
#define BARRIER_MS 5000

static struct message {
    uint64_t acknowledged_order; /* UINT64_MAX: not acknowledged. */
    bool is_received[SUBSCRIBERS];
} *messages;
static size_t n_messages, messages_cap;

static struct subscriber {
    struct barrier barrier; /* The first member, so that it converts to its subscriber. */
    struct subscriptions subscriptions;
    int node; /* -1: not connected. */
    bool has_gap, is_calm;
    uint64_t subscribe_order, unsubscribe_order; /* When those commands began. */
    size_t first_message;                        /* The first that was sent after SUBSCRIBE ended. */
} subscribers[SUBSCRIBERS];

/* ---- Publishers ---- */

static void choose(struct op *op)
{
    must_reserve(&messages, &messages_cap, n_messages + 1);
    op->is_write = true;
    op->key = n_messages++;
    messages[op->key] = (struct message){.acknowledged_order = UINT64_MAX};
}

/* Outside a script, the reply would count subscribers, and the simulator requires equal outcomes on all nodes. */
static long encode(const struct op *op, struct buf *buf)
{
    return words_encode(buf,
                        WORDS("EVAL", "return redis.call('PUBLISH', ARGV[1], ARGV[2])", "0", CHANNEL, digits(op->key)));
}

static void answered(struct op *op, struct response r)
{
    if (r.head.tag == OUTCOME_INT)
        messages[op->key].acknowledged_order = clients_order();
}

/* ---- Subscribers ---- */

void subscriber_message(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel,
                        struct bytes message)
{
    const struct subscriber *s = (const struct subscriber *)c;
    char text[24];
    (void)kind, (void)topic, (void)channel;
    if (!node_counts(&nodes[s->node]))
        return;
    snprintf(text, sizeof text, "%.*s", (int)message.len, (const char *)message.base);
    struct message *m = &messages[strtoull(text, NULL, 10)];
    if (m->acknowledged_order < s->subscribe_order)
        fail("n%d delivers message %s, which was acknowledged before SUBSCRIBE", s->node + 1, text);
    if (m->is_received[s - subscribers])
        fail("n%d delivers message %s a second time", s->node + 1, text);
    m->is_received[s - subscribers] = true;
    tally("pubsub: deliveries", 1);
}

void subscriber_missed_messages(struct conn *c)
{
    ((struct subscriber *)c)->has_gap = true;
    tally("pubsub: gaps", 1);
}

static void disconnect(struct subscriber *s)
{
    barrier_cancel(&s->barrier);
    pubsub_drop(&nodes[s->node].cluster->listeners.pubsub, &s->subscriptions);
    *s = (struct subscriber){.node = -1};
}

void subscribers_leave(int node)
{
    for (size_t i = 0; i < SUBSCRIBERS; i++)
        if (subscribers[i].node == node)
            disconnect(&subscribers[i]);
}

static void check_complete(const struct subscriber *s)
{
    for (size_t i = s->first_message; i < n_messages; i++)
        if (messages[i].acknowledged_order < s->unsubscribe_order && !messages[i].is_received[s - subscribers])
            fail("n%d did not deliver message %zu, which was acknowledged before UNSUBSCRIBE", s->node + 1, i);
    tally("pubsub: complete subscriptions", 1);
}

static void barrier_ended(struct barrier *b)
{
    struct subscriber *s = (struct subscriber *)b;
    if (!b->has_passed && s->is_calm && members_count(s->node))
        fail("a barrier timed out at n%d in a healthy cluster", s->node + 1);
    if (b->has_passed &&
        pubsub_owes_messages(&nodes[s->node].cluster->listeners.pubsub, &s->subscriptions, &(uint64_t){0}))
        return; /* The subscriber tries again later. */
    if (b->has_passed && !pubsub_is_subscribed(&s->subscriptions)) {
        s->first_message = n_messages;
        if (pubsub_subscribe(&nodes[s->node].cluster->listeners.pubsub, &s->subscriptions, (struct conn *)s,
                             TOPIC_CHANNEL, bytes_of_text(CHANNEL)) == 0)
            return;
    } else if (b->has_passed && !s->has_gap && node_counts(&nodes[s->node])) {
        check_complete(s);
    }
    disconnect(s);
}

/* Subscriptions last from milliseconds to seconds, depending on the subscriber. */
static void step(struct event *e)
{
    struct subscriber *s = &subscribers[e->a];
    world_in(1 + below(CHANCE_WORKLOADS, (uint64_t)40000 << e->a), -1, step)->a = e->a;
    int node = s->node >= 0 ? s->node : (int)below(CHANCE_WORKLOADS, (uint64_t)n_nodes);
    struct sim_node *n = &nodes[node];
    if (clients_are_quiet() || barrier_is_waiting(&s->barrier) || !node_counts(n) || n->paused_until_us > world.now_us)
        return;
    *(s->node < 0 ? &s->subscribe_order : &s->unsubscribe_order) = clients_order();
    s->node = node;
    s->is_calm = clients_are_calm(world.now_us) && members_count(node) && checks_caught_up(node);
    barrier_begin(n->cluster->requests, &s->barrier, node_now_us(n) / 1000 + BARRIER_MS, barrier_ended);
    node_wants_turn(node);
}

static void begin(void)
{
    n_messages = 0;
    for (uint64_t i = 0; i < SUBSCRIBERS; i++) {
        subscribers[i] = (struct subscriber){.node = -1};
        if (workload_runs(&work_pubsub))
            world_in(i * 1000, -1, step)->a = i;
    }
}

static void finish(void)
{
    for (int i = 0; i < n_nodes; i++)
        subscribers_leave(i);
}

const struct workload work_pubsub = {"pubsub", 2, begin, choose, encode, answered, .finish = finish};
