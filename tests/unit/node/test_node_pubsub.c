/* test_node_pubsub.c - what subscribers hear, and that nothing of those who have gone is left behind. */
#include "node/server/conn/conn.h"
#include "store/base/pulse.h"
#include "tests/support/nodeharness.h"
#include <stdarg.h>
#include <setjmp.h>
#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MESSAGE_BYTES 60000

static int setup(void **state)
{
    struct harness *h = harness_new();
    h->config.max_output_bytes = 1 << 20;
    harness_start(h);
    *state = h;
    return 0;
}

static void messages_and_changes_are_heard_once(void **state)
{
    struct client *listener = client_new(*state), *other = client_new(*state);
    client_talk(
        listener, "SUBSCRIBE news __keyspace@0__:k\r\n",
        "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$16\r\n__keyspace@0__:k\r\n:2\r\n");
    client_talk(other, "PUBLISH news hello\r\n", ":1\r\n");
    client_expect(listener, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n");
    client_talk(other, "SET other 1\r\nSET k 1\r\nDEL k\r\n", "+OK\r\n+OK\r\n:1\r\n");
    client_expect(listener, "*3\r\n$7\r\nmessage\r\n$16\r\n__keyspace@0__:k\r\n$3\r\nset\r\n"
                            "*3\r\n$7\r\nmessage\r\n$16\r\n__keyspace@0__:k\r\n$3\r\ndel\r\n");
    client_talk(listener, "UNSUBSCRIBE news\r\n", "*3\r\n$11\r\nunsubscribe\r\n$4\r\nnews\r\n:1\r\n");
    client_talk(other, "PUBLISH news again\r\n", ":0\r\n");
    client_expect_silence(listener);
    client_free(listener);
    client_free(other);
}

/* Nobody can ask anything of a subscriber: its silence says nothing. */
static void subscribers_are_not_idle(void **state)
{
    struct client *listener = client_new(*state), *idle = client_new(*state);
    client_talk(listener, "SUBSCRIBE news\r\n", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
    client_talk(idle, "CONFIG SET client_idle_s 1\r\n", "+OK\r\n");
    client_expect_eof(idle);
    struct client *other = client_new(*state);
    client_talk(other, "PUBLISH news hello\r\n", ":1\r\n");
    client_expect(listener, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n");
    client_free(listener);
    client_free(idle);
    client_free(other);
}

/* It is cut off while it is told something, and its channel and pattern must go all the same. */
static void who_reads_too_slowly_leaves_nothing(void **state)
{
    struct harness *h = *state;
    struct client *deaf = client_new(h), *other = client_new(h);
    char *message = calloc(1, MESSAGE_BYTES + 1);
    assert_non_null(message);
    memset(message, 'm', MESSAGE_BYTES);
    client_talk(deaf, "SUBSCRIBE news\r\n", "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n");
    client_talk(deaf, "PSUBSCRIBE n*\r\n", "*3\r\n$10\r\npsubscribe\r\n$2\r\nn*\r\n:2\r\n");
    const char *const args[] = {"PUBLISH", "news", message};
    const size_t lens[] = {7, 4, MESSAGE_BYTES};
    for (int i = 0; i < 500 && server_stats(h->server)->output_cut_off == 0; i++) {
        client_send_args(other, 3, args, lens);
        assert_true(client_need(other, 4));
        client_consume(other, 4);
    }
    assert_int_equal(server_stats(h->server)->output_cut_off, 1);
    client_talk(other, "PUBSUB CHANNELS\r\nPUBSUB NUMPAT\r\nPUBLISH news x\r\n", "*0\r\n:0\r\n:0\r\n");
    free(message);
    client_free(deaf);
    client_free(other);
}

/* The total capacity of all output buffers, and the most that it grew between two pulses. */
struct growth {
    struct server *server;
    size_t capacity, largest_capacity, largest_step;
};

static void measure_growth(void *ctx)
{
    struct growth *g = ctx;
    size_t capacity = 0;
    for (struct conn *c = server_first_conn(g->server); c != NULL; c = server_next_conn(c))
        capacity += conn_output_cap(c);
    if (capacity > g->capacity + g->largest_step)
        g->largest_step = capacity - g->capacity;
    if (capacity > g->largest_capacity)
        g->largest_capacity = capacity;
    g->capacity = capacity;
}

static void heartbeats_continue_while_output_buffers_grow(void **state)
{
    enum { SUBSCRIBERS = 40, KEYS = 2000 };
    struct harness *h = *state;
    struct client *subscribers[SUBSCRIBERS], *writer = client_new(h);
    for (int i = 0; i < SUBSCRIBERS; i++) {
        subscribers[i] = client_new(h);
        client_talk(subscribers[i], "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    }
    char mset[KEYS * 16] = "MSET";
    size_t len = strlen(mset);
    for (int i = 0; i < KEYS; i++)
        len += (size_t)snprintf(mset + len, sizeof mset - len, " key:%d v", i);
    snprintf(mset + len, sizeof mset - len, "\r\n");

    struct growth growth = {.server = h->server};
    pulse_observe((struct work_observer){measure_growth, &growth});
    client_talk(writer, mset, "+OK\r\n");
    assert_true(client_need(subscribers[0], 1));
    pulse_observe((struct work_observer){0});

    assert_true(growth.largest_capacity > (8 << 20));
    assert_in_range(growth.largest_step, 1, 1 << 20);
    for (int i = 0; i < SUBSCRIBERS; i++)
        client_free(subscribers[i]);
    client_free(writer);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(messages_and_changes_are_heard_once, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(subscribers_are_not_idle, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(who_reads_too_slowly_leaves_nothing, setup, harness_teardown),
        cmocka_unit_test_setup_teardown(heartbeats_continue_while_output_buffers_grow, setup, harness_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
