/* test_node_deliveries.c - subscribers get exactly their messages, in order, however the slices of time fall. */
#include "node/server/events/pubsub.h"
#include "store/text/glob.h"
#include "tests/support/store_fixture.h"
#include "tests/support/unit.h"
#include <stdio.h>

#define CONNS 6
#define MESSAGES_MAX 2000
#define LONG_BYTES 900

struct conn {
    struct subscriptions subscriptions;
    unsigned wanted[MESSAGES_MAX], received[MESSAGES_MAX]; /* How many copies of each message. */
    unsigned newest;
    bool has_missed;
};

static struct conn conns[CONNS];
static struct pubsub pubsub;
static char long_channel[LONG_BYTES + 1], slow_pattern[LONG_BYTES / 2 + 1];

static void on_message(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel,
                       struct bytes message)
{
    unsigned number;
    (void)kind, (void)topic, (void)channel;
    memcpy(&number, message.base, sizeof number);
    assert_true(number >= c->newest);
    c->newest = number;
    c->received[number]++;
}

static void on_missed(struct conn *c)
{
    c->has_missed = true;
}

static uint64_t one_moment(void *ctx)
{
    (void)ctx;
    return 1;
}

static struct slice slice_of(uint64_t us)
{
    return (struct slice){one_moment, NULL, us};
}

static int begin(void **state)
{
    static const struct conn_calls calls = {on_message, on_missed};
    (void)state;
    memset(conns, 0, sizeof conns);
    memset(long_channel, 'a', LONG_BYTES);
    memset(slow_pattern, '?', LONG_BYTES / 2);
    slow_pattern[0] = '*';
    slow_pattern[LONG_BYTES / 2 - 1] = 'a';
    pubsub = (struct pubsub){.conns = &calls};
    return 0;
}

static int end(void **state)
{
    (void)state;
    for (int i = 0; i < CONNS; i++)
        pubsub_drop(&pubsub, &conns[i].subscriptions);
    pubsub_release(&pubsub);
    return 0;
}

static void subscribe(struct conn *c, enum topic_kind kind, const char *name)
{
    assert_int_equal(pubsub_subscribe(&pubsub, &c->subscriptions, c, kind, bytes_of_text(name)), 0);
}

static void publish(const char *channel, unsigned number, size_t len)
{
    static uint8_t message[1 << 20];
    memcpy(message, &number, sizeof number);
    pubsub_message(&pubsub, TOPIC_CHANNEL, bytes_of_text(channel), bytes_at(message, len));
}

TEST(each_subscription_gets_each_of_its_messages_once)
{
    const char *const channels[] = {"a", "b", "ab", long_channel};
    const char *const names[] = {"a", "ab", "a*", "*b", "*", slow_pattern};
    bool is_subscribed[CONNS][6] = {{false}};
    struct chance chance = {fixture_seed()};
    for (unsigned number = 0; number < MESSAGES_MAX; number++) {
        size_t i = chance_below(&chance, CONNS), k = chance_below(&chance, 6);
        enum topic_kind kind = k < 2 ? TOPIC_CHANNEL : TOPIC_PATTERN;
        if (!is_subscribed[i][k]) {
            subscribe(&conns[i], kind, names[k]);
            is_subscribed[i][k] = true;
        } else if (chance_below(&chance, 4) == 0) {
            for (uint64_t seq = 0; pubsub_owes_messages(&pubsub, &conns[i].subscriptions, &seq);)
                pubsub_deliver_queued(&pubsub, slice_of(0));
            assert_memory_equal(conns[i].received, conns[i].wanted, sizeof conns[i].wanted);
            pubsub_unsubscribe(&pubsub, &conns[i].subscriptions, kind, bytes_of_text(names[k]));
            is_subscribed[i][k] = false;
        }
        struct bytes channel = bytes_of_text(channels[chance_below(&chance, 4)]);
        for (i = 0; i < CONNS; i++)
            for (k = 0; k < 6; k++)
                conns[i].wanted[number] +=
                    is_subscribed[i][k] &&
                    glob_match((const uint8_t *)names[k], strlen(names[k]), channel.base, channel.len);
        pubsub.deliveries.slice = slice_of(chance_below(&chance, 3));
        publish((const char *)channel.base, number, sizeof number);
        for (size_t n = chance_below(&chance, 20); n > 0; n--)
            pubsub_deliver_queued(&pubsub, slice_of(0));
    }
    pubsub_deliver_queued(&pubsub, slice_of(1));
    for (size_t i = 0; i < CONNS; i++)
        assert_memory_equal(conns[i].received, conns[i].wanted, sizeof conns[i].wanted);
}

TEST(only_a_slow_subscriber_falls_behind_and_is_dropped)
{
    subscribe(&conns[0], TOPIC_PATTERN, slow_pattern);
    subscribe(&conns[1], TOPIC_PATTERN, "a*");
    unsigned number = 0;
    for (; !conns[0].has_missed; number++) {
        assert_true(number < 100);
        publish(long_channel, number, 1 << 20);
        assert_int_equal(conns[1].received[number], 1);
    }
    assert_true(number > 2 && conns[0].received[1] == 0 && !conns[1].has_missed);
}

int main(void)
{
    return unit_run(begin, end);
}
