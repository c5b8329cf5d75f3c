/* test_node_conn.c - the tests of connections that no transcript can express: random input, exact bytes, and the sizes
 * of buffers. The others are in tests/transcripts/connections/. */
#include "node/server/conn/conn.h"
#include "node/server/conn/server.h"
#include "tests/sim/net.h"
#include "tests/sim/os/wrap.h"
#include "tests/support/seed.h"
#include "tests/support/wire_expect.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <stdlib.h>

static struct server *server; /* Of the node that started last. */

WRAPPED(server_open);
int __wrap_server_open(uv_loop_t *loop, struct node *node, char error[256], struct server **ret)
{
    int rc = __real_server_open(loop, node, error, ret);
    server = *ret;
    return rc;
}

/* ---- Random input ---- */

static void begin_random(int n_nodes_wanted)
{
    uint64_t seed = fixture_seed();
    testbed_begin(&(struct testbed_options){.seed = seed, .n_nodes = n_nodes_wanted});
}

static void put_text(struct buf *b, const char *text)
{
    assert_true(buf_append(b, text, strlen(text)));
}

/* Adds a request whose reply follows from the requests before it. */
static void add_request(struct buf *requests, struct buf *replies, unsigned *counter, unsigned i)
{
    char request[64] = "get k\r\n", reply[64] = "$-1\r\n";
    uint64_t kind = below(CHANCE_CLIENTS, 5);
    if (kind < 2) {
        snprintf(request, sizeof request, "*2\r\n$4\r\nINCR\r\n$1\r\nk\r\n");
        snprintf(reply, sizeof reply, ":%u\r\n", ++*counter);
    } else if (kind == 2) {
        snprintf(request, sizeof request, "ECHO %04u\r\n", i);
        snprintf(reply, sizeof reply, "$4\r\n%04u\r\n", i);
    } else if (kind == 3) {
        snprintf(request, sizeof request, "INCRBY k abc\r\n");
        snprintf(reply, sizeof reply, "-ERR value is not an integer or out of range\r\n");
    } else if (*counter > 0) {
        snprintf(reply, sizeof reply, "$%d\r\n%u\r\n", snprintf(NULL, 0, "%u", *counter), *counter);
    }
    put_text(requests, request);
    put_text(replies, reply);
}

/* The client is on a follower, whose link to the leader keeps changing its delay. */
TEST(random_pipelines_are_answered_in_order)
{
    struct buf requests = {0}, replies = {0};
    unsigned counter = 0;
    char limit[64];
    begin_random(2);
    struct wire *w = wire_open(1);
    snprintf(limit, sizeof limit, "CONFIG SET max_pipeline %u\r\n", (unsigned)between(CHANCE_CLIENTS, 1, 50));
    wire_talk(w, limit, "+OK\r\n");
    for (unsigned i = 0; i < 1000; i++)
        add_request(&requests, &replies, &counter, i);
    for (size_t sent = 0, len; sent < requests.len; sent += len) {
        len = between(CHANCE_CLIENTS, 1, requests.len - sent < 300 ? requests.len - sent : 300);
        wire_send(w, bytes_at(requests.base + sent, len));
        net_slow(0, 1, below(CHANCE_CLIENTS, 2000));
        testbed_run_ms(below(CHANCE_CLIENTS, 30));
    }
    assert_true(buf_append(&replies, "", 1));
    wire_expect(w, replies.text);
    wire_expect_silence(w);
    buf_release(&requests);
    buf_release(&replies);
}

TEST(garbage_ends_only_its_connection)
{
    begin_random(1);
    struct wire *good = wire_open(0);
    for (int i = 0; i < 200; i++) {
        char garbage[256];
        for (size_t at = 0; at < sizeof garbage; at++)
            garbage[at] = (char)below(CHANCE_CLIENTS, 256);
        if (percent(CHANCE_CLIENTS, 50))
            garbage[0] = '*';
        struct wire *w = wire_open(0);
        wire_send(w, bytes_at(garbage, between(CHANCE_CLIENTS, 1, sizeof garbage)));
        w->ends_output = true;
        wire_need(w, SIZE_MAX);
        assert_true(w->has_ended);
        wire_close(w);
    }
    wire_talk(good, "PING\r\n", "+PONG\r\n");
}

/* ---- Exact bytes ---- */

TEST(requests_may_be_split_anywhere)
{
    static const char requests[] =
        "\r\nPING\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\na\r\nb\r\n*2\r\n$3\r\nget\r\n$1\r\nk\r\n"
        "set k \"x\\x41 y\"\r\n*2\r\n$6\r\nSTRLEN\r\n$1\r\nk\r\n*0\r\nECHO a\r\n*1\r\n$abc\r\nPING\r\n";
    BEGIN_NODE(NULL);
    for (size_t first = 0; first < sizeof requests - 1; first++) {
        struct wire *w = wire_open(0);
        wire_send(w, bytes_at(requests, first));
        testbed_run_ms(1);
        wire_talk(w, requests + first,
                  "+PONG\r\n+OK\r\n$4\r\na\r\nb\r\n+OK\r\n:4\r\n$1\r\na\r\n"
                  "-ERR Protocol error: invalid bulk length\r\n");
        assert_false(wire_need(w, 1));
        assert_true(w->has_ended);
        wire_close(w);
    }
}

/* A transcript shows all three kinds of nil alike. */
TEST(nil_follows_the_protocol_even_inside_a_transaction)
{
    struct wire *w = BEGIN_NODE(NULL);
    wire_talk(w, "SENTINEL GET-MASTER-ADDR-BY-NAME other\r\n", "*-1\r\n");
    wire_talk(w, "WATCH k\r\nSET k 1\r\nMULTI\r\nEXEC\r\n", "+OK\r\n+OK\r\n+OK\r\n*-1\r\n");
    wire_talk(w, "MULTI\r\nGET none\r\nHELLO 3\r\nGET none\r\nEXEC\r\n",
              "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n$-1\r\n");
    struct resp_value *hello = wire_await(w);
    assert_true(hello->type == RESP_MAP && hello->n == 7);
    resp_value_free(hello);
    wire_expect(w, "_\r\n");
    wire_talk(w, "WATCH k\r\nSET k 2\r\nMULTI\r\nPING\r\nEXEC\r\n", "+OK\r\n+OK\r\n+OK\r\n+QUEUED\r\n_\r\n");
}

/* ---- Large replies ---- */

static char big[5 << 20];

static void set_big(struct wire *w, size_t len)
{
    for (size_t i = 0; i < len; i++)
        big[i] = (char)(i % 251);
    wire_send_command(w, 3, (struct bytes[]){bytes_of_text("SET"), bytes_of_text("big"), bytes_at(big, len)});
    wire_expect(w, "+OK\r\n");
}

static void expect_big(struct wire *w, size_t len, int times)
{
    for (int i = 0; i < times; i++) {
        struct resp_value *reply = wire_await(w);
        assert_true(reply != NULL && reply->type == RESP_BULK && reply->len == len);
        assert_true(memcmp(reply->bytes, big, len) == 0);
        resp_value_free(reply);
    }
    wire_expect_silence(w);
}

TEST(a_large_value_arrives_intact)
{
    struct wire *w = BEGIN_NODE(NULL);
    set_big(w, sizeof big);
    wire_send_text(w, "GET big\r\n");
    expect_big(w, sizeof big, 1);
}

TEST(requests_wait_while_their_client_does_not_read)
{
    enum { LEN = 100000, N = 100 };
    struct wire *w = BEGIN_NODE("--max-pipeline", "5", NULL);
    set_big(w, LEN);
    w->ignores_input = true;
    for (int i = 0; i < N; i++)
        wire_send_text(w, "GET big\r\n");
    testbed_run_ms(100);
    assert_in_range(conn_output_bytes(server_first_conn(server)), 1, 2 << 20);
    w->ignores_input = false;
    expect_big(w, LEN, N);
}

static bool has_waiting_read(void *ctx)
{
    (void)ctx;
    return requests_stats(nodes[1].cluster->requests)->pending_reads > 0;
}

TEST(large_values_are_read_in_portions)
{
    enum { LEN = 1 << 20, N = 40 };
    static const char *const flags[] = {"--max-output-bytes", "16m", NULL};
    testbed_begin(&(struct testbed_options){.seed = 1, .n_nodes = 2, .flags = flags});
    struct wire *w = wire_open(1);
    set_big(w, LEN);
    for (int i = 0; i < N; i++)
        wire_send_text(w, i % 2 == 0 ? "GET big\r\n" : "GETEX big\r\n");
    expect_big(w, LEN, N);
    wire_send_text(w, "GET big\r\nGET big\r\nGET big\r\n");
    assert_true(testbed_run_until(has_waiting_read, NULL));
    assert_int_equal(requests_stats(nodes[1].cluster->requests)->pending_reads,
                     1); /* The replies are known to be long by now. */
}

int main(void)
{
    disks_init();
    return unit_run(NULL, end_testbed);
}
