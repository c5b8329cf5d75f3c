/* program_subscriptions.c - two clients publish numbered messages. The others subscribe to the channel or to a pattern,
 * listen for a while, and leave. Until its connection ends, a subscriber receives:
 *   - every message that was published after the reply to SUBSCRIBE, once, in the same order as all other subscribers;
 *   - no message that was refused, or acknowledged before SUBSCRIBE was sent, and none after UNSUBSCRIBE;
 *   - before the reply to UNSUBSCRIBE or RESET, the messages that were acknowledged before that command was sent. The
 *     same holds for PING, unless it times out or the node is about to disconnect the subscriber, and for QUIT in a
 *     calm cluster. */
#include "tests/sim/profile.h"
#include "tests/sim/whole/connection.h"

#define PUBLISHERS 2
#define MESSAGES_MAX 65536
#define LISTEN_MS_MAX 300
#define REQUEST_TIMEOUT_MS 1450 /* A little less than the default. */

static struct message {
    uint64_t sent_us, acknowledged_us; /* The latter is UINT64_MAX without an acknowledgment. */
    bool is_refused, is_received;
    struct message *next;                  /* In the order of delivery, once a subscriber has received both. */
    unsigned received_in[PROGRAM_CLIENTS]; /* The number of the client's last subscription that has received it. */
} messages[MESSAGES_MAX];
static int n_messages;

static struct subscription {
    unsigned number;
    bool is_active, is_pattern;
    uint64_t sent_us;
    int first;            /* The first message that was published after the confirmation. */
    struct message *last; /* The last one received. */
} subscriptions[PROGRAM_CLIENTS];

static void publish(struct connection *c)
{
    if (n_messages == MESSAGES_MAX)
        fail("subscriptions: the run is too long");
    struct message *m = &messages[n_messages++];
    *m = (struct message){.sent_us = world.now_us, .acknowledged_us = UINT64_MAX};
    enum result r = connection_call(c, "PUBLISH news %td", m - messages);
    m->acknowledged_us = r == RESULT_DONE ? world.now_us : UINT64_MAX;
    m->is_refused = r == RESULT_REFUSED;
    connection_check(c, !m->is_refused || !m->is_received, "a refused message was delivered");
}

/* Returns a message that was acknowledged before this time and should have arrived, or -1. */
static int find_missed(const struct connection *c, uint64_t before_us)
{
    struct subscription *s = &subscriptions[c->client];
    while (s->first < n_messages && messages[s->first].received_in[c->client] == s->number)
        s->first++;
    for (int i = s->first; i < n_messages; i++)
        if (messages[i].acknowledged_us < before_us && messages[i].received_in[c->client] != s->number)
            return i;
    return -1;
}

static void on_message(struct connection *c, const struct resp_value *push)
{
    struct subscription *s = &subscriptions[c->client];
    int64_t id = value_number(&push->parts[push->n - 1]);
    connection_check(c, s->is_active && push->n == 3 + s->is_pattern && id >= 0 && id < n_messages,
                     "a message arrives that the client has not subscribed to");
    struct message *m = &messages[id];
    connection_check(c, !m->is_refused, "a refused message is delivered");
    connection_check(c, m->acknowledged_us >= s->sent_us, "a message from before SUBSCRIBE arrives");
    connection_check(c, m->received_in[c->client] != s->number, "a message arrives twice");
    int missed = find_missed(c, m->sent_us);
    connection_check(c, missed < 0, "message %d was skipped", missed);
    if (s->last != NULL) {
        connection_check(c, (s->last->next == NULL || s->last->next == m) && m->acknowledged_us >= s->last->sent_us,
                         "the messages arrive in another order");
        s->last->next = m;
    }
    s->last = m;
    m->is_received = true;
    m->received_in[c->client] = s->number;
    program_progresses(&program_subscriptions);
}

static void subscribe(struct connection *c, struct subscription *s)
{
    *s = (struct subscription){.number = s->number + 1, .is_pattern = percent(CHANCE_CLIENTS, 30)};
    if (connection_call(c, "HELLO %d", (int)between(CHANCE_CLIENTS, 2, 3)) != RESULT_DONE ||
        connection_call(c, s->is_pattern ? "PSUBSCRIBE ne*" : "SUBSCRIBE news") != RESULT_DONE)
        return;
    s->is_active = true;
    s->sent_us = c->sent_us;
    s->first = n_messages;
}

static void ping(struct connection *c)
{
    if (connection_call(c, "PING") != RESULT_DONE)
        return;
    bool may_be_late = (world.now_us - c->sent_us) * profile.clock_fastest / 1000000 >= REQUEST_TIMEOUT_MS;
    int missed = find_missed(c, c->sent_us);
    if (missed >= 0 && !may_be_late)
        connection_check(c, connection_call(c, "PING") == RESULT_LOST, "PING has overtaken message %d", missed);
}

static void leave(struct connection *c, struct subscription *s)
{
    enum { UNSUBSCRIBE, RESET, QUIT } how = below(CHANCE_CLIENTS, QUIT + 1);
    const char *commands[] = {s->is_pattern ? "PUNSUBSCRIBE" : "UNSUBSCRIBE", "RESET", "QUIT"};
    enum result r = connection_call(c, "%s", commands[how]);
    int missed = r == RESULT_DONE && (how != QUIT || c->is_calm) ? find_missed(c, c->sent_us) : -1;
    connection_check(c, missed < 0, "%s has overtaken message %d", commands[how], missed);
    s->is_active = false;
    if (r != RESULT_DONE || how == QUIT)
        connection_await_end(c);
    else if (how == RESET) /* It has logged the client out. */
        connection_close(c);
}

static void run(struct connection *c)
{
    struct subscription *s = &subscriptions[c->client];
    c->on_push = on_message;
    while (program_goes_on()) {
        if (c->client < PUBLISHERS && percent(CHANCE_CLIENTS, 10))
            connection_close(c);
        s->is_active &= connection_is_open(c);
        if (!connection_open(c))
            continue;
        if (c->client < PUBLISHERS)
            publish(c);
        else if (!s->is_active)
            subscribe(c, s);
        else if (percent(CHANCE_CLIENTS, 60))
            connection_listen(c, (unsigned)below(CHANCE_CLIENTS, LISTEN_MS_MAX));
        else if (c->client > PUBLISHERS || percent(CHANCE_CLIENTS, 60)) /* The last client outlasts partitions. */
            ping(c);
        else
            leave(c, s);
    }
}

const struct program program_subscriptions = {.name = "subscriptions", .run = run};
