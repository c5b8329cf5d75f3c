/* neighbors.c - see neighbors.h. */
#include "tests/sim/neighbors.h"
#include "tests/sim/net.h"
#include "tests/sim/os/process.h"
#include "tests/sim/os/wrap.h"
#include "tests/sim/testbed.h"
#include "node/resp/resp.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define NODES 3
#define WRITERS_MAX 64
#define COLD_KEYS 1500
#define COLD_VALUE_BYTES 3000
#define BYSTANDER_US_MAX 1000000 /* Well below the deadline of a request. */

static const uint8_t filler[64 << 10];

/* ---- A slow processor: each report of the work meter takes time ---- */

static void (*nodes_progress)(void *ctx);

static void report_slowly(void *ctx)
{
    if (process_current() != NULL && nodes[process_current()->host].report_us != 0)
        process_sleep_us(nodes[process_current()->host].report_us);
    nodes_progress(ctx);
}

WRAPPED(store_on_progress);
void __wrap_store_on_progress(struct store *s, void (*progress)(void *ctx), void *ctx)
{
    nodes_progress = progress;
    __real_store_on_progress(s, report_slowly, ctx);
}

/* ---- Clients ---- */

static void send_text(struct wire *w, const char *text)
{
    wire_send(w, bytes_of_text(text));
}

static struct resp_value *checked(struct resp_value *reply, const char *who)
{
    if (reply == NULL || reply->type == RESP_ERROR)
        fail("%s got %s", who, reply == NULL ? "no reply" : reply->bytes);
    return reply;
}

static int64_t await_number(struct wire *w, const char *who)
{
    struct resp_value *reply = checked(wire_await(w), who);
    int64_t n = reply->n;
    resp_value_free(reply);
    return n;
}

static void send_set(struct wire *w, int key, size_t len)
{
    char name[16];
    snprintf(name, sizeof name, "key:%d", key);
    wire_send_command(w, 3, (struct bytes[]){bytes_of_text("SET"), bytes_of_text(name), bytes_at(filler, len)});
}

static struct bystander {
    struct wire *wire;
    int64_t session;
    uint64_t sent_us; /* 0: no request is pending. */
    unsigned n_sent;
} bystanders[NODES];
static uint64_t slowest_us;

static void open_bystanders(void)
{
    slowest_us = 0;
    for (int i = 0; i < NODES; i++) {
        bystanders[i] = (struct bystander){wire_open(i)};
        send_text(bystanders[i].wire, "SESSION OPEN TTL 3000\r\n");
        bystanders[i].session = await_number(bystanders[i].wire, "a bystander");
    }
}

static void step_bystander(struct bystander *b)
{
    char renewal[64];
    struct resp_value *reply = wire_take(b->wire);
    if (reply != NULL) {
        resp_value_free(checked(reply, "a bystander"));
        slowest_us = world.now_us - b->sent_us > slowest_us ? world.now_us - b->sent_us : slowest_us;
        b->sent_us = 0;
    }
    if (b->sent_us != 0 && world.now_us > b->sent_us + BYSTANDER_US_MAX)
        fail("the bystander at n%d has waited for %d ms", (int)(b - bystanders) + 1, BYSTANDER_US_MAX / 1000);
    if (b->sent_us != 0)
        return;
    snprintf(renewal, sizeof renewal, "SESSION KEEPALIVE %" PRId64 "\r\n", b->session);
    const char *const requests[] = {"SET small 1\r\n", "GET small\r\n", renewal};
    send_text(b->wire, requests[b->n_sent++ % 3]);
    b->sent_us = world.now_us;
}

static void step(void)
{
    for (int i = 0; i < NODES; i++)
        step_bystander(&bystanders[i]);
    testbed_run_ms(5);
}

static uint64_t term(void)
{
    return replica_term(nodes[testbed_leader()].cluster->replica);
}

static void check_term(uint64_t before)
{
    if (term() != before)
        fail("there was an election: term %" PRIu64 " became %" PRIu64, before, term());
}

/* ---- Narrow links ---- */

/* Sends a new write for each reply. Returns the number of writes that have succeeded. */
static uint64_t step_writers(struct wire **writers, int n, size_t len)
{
    uint64_t n_done = 0;
    for (int i = 0; i < n; i++) {
        for (struct resp_value *reply; (reply = wire_take(writers[i])) != NULL; n_done++) {
            resp_value_free(checked(reply, "a writer"));
            send_set(writers[i], i, len);
        }
    }
    return n_done;
}

static void writers_share_narrow_links(void)
{
    enum { SECONDS = 15 };
    struct wire *writers[WRITERS_MAX];
    uint64_t rate = between(CHANCE_NET, 1000000, 3000000), before = term(), n_done = 0;
    bool are_many = percent(CHANCE_WORKLOADS, 50), are_spread = percent(CHANCE_WORKLOADS, 50);
    int n = are_many ? WRITERS_MAX : 2, depth = are_many ? 1 : 100, node = (int)below(CHANCE_WORKLOADS, NODES);
    size_t len = are_many || percent(CHANCE_WORKLOADS, 50) ? sizeof filler : 8000;
    open_bystanders();
    for (int i = 0; i < NODES * NODES; i++)
        net_limit_rate(i / NODES, i % NODES, rate);
    for (int i = 0; i < n; i++) {
        writers[i] = wire_open(are_spread ? i % NODES : node);
        for (int k = 0; k < depth; k++)
            send_set(writers[i], i, len);
    }
    for (uint64_t end_us = world.now_us + SECONDS * UINT64_C(1000000); world.now_us < end_us; step())
        n_done += step_writers(writers, n, len);
    check_term(before);
    uint64_t used_percent = 100 * n_done * len / (rate * SECONDS);
    say("%d writers of %zu bytes used %" PRIu64 "%% of %" PRIu64 " bytes/s; the slowest bystander took %" PRIu64 " ms",
        n, len, used_percent, rate, slowest_us / 1000);
    if (used_percent < 80)
        fail("the writers have used only %" PRIu64 "%% of the link", used_percent);
    net_heal();
}

/* The majority commits far more than the third node can receive. Its clients still get the leader's replies. */
static void one_follower_has_a_narrow_link(void)
{
    uint64_t before = term();
    struct wire *writer = wire_open(0);
    open_bystanders();
    net_limit_rate(0, 1, 8000000);
    net_limit_rate(0, 2, between(CHANCE_NET, 1500000, 3000000));
    for (int i = 0; i < 100; i++)
        send_set(writer, 0, sizeof filler);
    for (uint64_t end_us = world.now_us + 4000000; world.now_us < end_us; step())
        step_writers(&writer, 1, sizeof filler);
    check_term(before);
    net_heal();
}

/* ---- Slow disk reads ---- */

/* The keys are several times larger than the cache. */
static void store_cold_keys(void)
{
    struct wire *w = wire_open(0);
    for (int i = 0; i < COLD_KEYS; i++)
        send_set(w, i, COLD_VALUE_BYTES);
    for (int i = 0; i < COLD_KEYS; i++)
        await_number(w, "the loader");
    wire_close(w);
    for (int i = 0; i < NODES; i++)
        store_checkpoint_soon(nodes[i].cluster->store);
    testbed_run_ms(5000);
}

static struct wire *send_with_cold_keys(int node, const char *command)
{
    char word[16];
    struct wire *w = wire_open(node);
    send_text(w, command);
    for (int i = 0; i < COLD_KEYS; i++) {
        snprintf(word, sizeof word, " key:%d", i);
        send_text(w, word);
    }
    send_text(w, "\r\n");
    return w;
}

static struct resp_value *await_beside_bystanders(struct wire *w)
{
    struct resp_value *reply;
    for (uint64_t end_us = world.now_us + TESTBED_WAIT_MS * UINT64_C(1000);
         (reply = wire_take(w)) == NULL && world.now_us < end_us;)
        step();
    return checked(reply, "the heavy client");
}

static void a_cold_read_yields(void)
{
    store_cold_keys();
    open_bystanders();
    bool follows_write = percent(CHANCE_WORKLOADS, 50);
    uint64_t before = term(), begun_us = world.now_us;
    for (int i = 0; i < NODES; i++)
        nodes[i].read_us = between(CHANCE_DISKS, 2000, 5000);
    struct wire *w =
        send_with_cold_keys((int)below(CHANCE_WORKLOADS, NODES), follows_write ? "INCR n\r\nMGET" : "MGET");
    if (follows_write)
        resp_value_free(await_beside_bystanders(w));
    struct resp_value *reply = await_beside_bystanders(w);
    for (int i = 0; i < COLD_KEYS; i++)
        if (reply->n != COLD_KEYS || reply->parts[i].len != COLD_VALUE_BYTES)
            fail("MGET has not returned the value of key:%d", i);
    resp_value_free(reply);
    if (world.now_us < begun_us + 2 * BYSTANDER_US_MAX)
        fail("the read was too fast to disturb anybody");
    check_term(before);
}

/* The pipeline starts short, because the nodes learn only by applying writes that they are slow. */
static void a_pipeline_of_cold_writes_is_paced(void)
{
    enum { FIRST_KEYS = 300, FIRST_DEPTH = 50 };
    char command[32];
    store_cold_keys();
    open_bystanders();
    uint64_t before = term(), begun_us = world.now_us;
    for (int i = 0; i < NODES; i++)
        nodes[i].read_us = between(CHANCE_DISKS, 1800, 2200);
    struct wire *w = wire_open((int)below(CHANCE_WORKLOADS, NODES));
    for (int n_sent = 0, n_done = 0; n_done < COLD_KEYS; n_done++) {
        for (; n_sent < (n_done < FIRST_KEYS ? n_done + FIRST_DEPTH : COLD_KEYS); n_sent++) {
            snprintf(command, sizeof command, "DEL key:%d\r\n", n_sent);
            send_text(w, command);
        }
        resp_value_free(await_beside_bystanders(w));
    }
    say("the writes took %" PRIu64 " ms, and the slowest bystander %" PRIu64 " ms", (world.now_us - begun_us) / 1000,
        slowest_us / 1000);
    if (world.now_us < begun_us + 2 * BYSTANDER_US_MAX)
        fail("the writes were too fast to disturb anybody");
    check_term(before);
}

/* The followers apply the write at once, while the leader's disk takes more than 10 s. */
static void a_leader_that_is_stalled_alone_is_replaced(void)
{
    store_cold_keys();
    uint64_t before = term();
    nodes[0].read_us = 10000;
    send_with_cold_keys(1, "DEL");
    testbed_run_ms(6000);
    if (replica_term(nodes[1].cluster->replica) == before)
        fail("the stalled leader is still in office");
    struct wire *w = wire_open(2);
    send_text(w, "INCR n\r\n");
    await_number(w, "a client of a healthy node");
}

/* ---- A slow processor ---- */

/* The entry takes the leader longer than both the limit on stalls and apply_timeout_ms. */
static void a_long_entry_keeps_the_leader(void)
{
    uint64_t before = term(), begun_us = world.now_us;
    nodes[0].report_us = between(CHANCE_APPLY, 100000, 200000);
    struct wire *w = wire_open(0);
    send_text(w, "CLIENT DEADLINE 60000\r\n");
    resp_array(&w->out, 1 + 2 * 10000);
    for (int i = 0; i <= 2 * 10000; i++)
        resp_text(&w->out, i == 0 ? "MSET" : "k");
    await_number(w, "the writer");
    await_number(w, "the writer");
    if (world.now_us < begun_us + 5000000)
        fail("the entry was too fast to need heartbeats");
    testbed_run_ms(1000);
    check_term(before);
}

uint64_t neighbors_run_seed(uint64_t seed)
{
    static const char *const flags[] = {"--cache-bytes", "1m", "--apply-timeout-ms", "3000", NULL};
    static void (*const cases[])(void) = {a_long_entry_keeps_the_leader,
                                          writers_share_narrow_links,
                                          a_cold_read_yields,
                                          a_leader_that_is_stalled_alone_is_replaced,
                                          one_follower_has_a_narrow_link,
                                          a_pipeline_of_cold_writes_is_paced};
    testbed_begin(&(struct testbed_options){.seed = seed, .n_nodes = NODES, .flags = flags});
    cases[seed % countof(cases)]();
    for (int i = 0; i < NODES; i++)
        nodes[i].read_us = nodes[i].report_us = 0;
    uint64_t digest = world.digest;
    testbed_end();
    return digest;
}
