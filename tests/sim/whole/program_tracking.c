/* program_tracking.c - all clients increment a few counters. All but client 0 also cache them, with CLIENT TRACKING in
 * one of its modes. Unless the connection ends, a cached value is invalidated:
 *   - directly after the reply to the connection's own write, except with NOLOOP;
 *   - before the reply to PING, if a write was acknowledged before the PING;
 *   - within 3 s of a write, unless the client's node is frozen. */
#include "tests/sim/nodes.h"
#include "tests/sim/whole/connection.h"
#include <stdlib.h>

#define KEYS 12
#define IDLE_MS_MAX 800
#define STALE_US_MAX 3000000
#define PREFIX "tracking:"

enum mode { PLAIN, BCAST, OPTIN, NOLOOP, MODES };

static int64_t acknowledged[KEYS]; /* The highest value that a write has returned. */

static struct cache {
    enum mode mode;
    struct entry {
        bool is_valid;
        int64_t value;
        uint64_t stale_us;   /* When the value was found to be stale; 0: not yet. */
        uint64_t expires_us; /* On the clock of the node, */
        unsigned life;       /* in this life of the node. */
    } entries[KEYS];
} caches[PROGRAM_CLIENTS];

static void on_invalidation(struct connection *c, const struct resp_value *push)
{
    struct cache *cache = &caches[c->client];
    const struct resp_value *keys = &push->parts[1];
    if (keys->type == RESP_NIL)
        *cache = (struct cache){.mode = cache->mode};
    for (int64_t i = 0; keys->type == RESP_ARRAY && i < keys->n; i++) {
        connection_check(c, strncmp(keys->parts[i].bytes, PREFIX, strlen(PREFIX)) == 0, "the key is not tracked");
        cache->entries[atoi(keys->parts[i].bytes + strlen(PREFIX))].is_valid = false;
        program_progresses(&program_tracking);
    }
}

static bool is_stale(const struct connection *c, int key, int64_t value)
{
    const struct entry *e = &caches[c->client].entries[key];
    return e->is_valid && e->value < value;
}

static void start_tracking(struct connection *c, struct cache *cache)
{
    static const char *const options[] = {"", (" BCAST PREFIX " PREFIX), " OPTIN", " NOLOOP"};
    *cache = (struct cache){.mode = below(CHANCE_CLIENTS, MODES)};
    if (connection_call(c, "HELLO 3") != RESULT_DONE ||
        connection_call(c, "CLIENT TRACKING ON%s", options[cache->mode]) != RESULT_DONE)
        connection_close(c);
}

static void read_key(struct connection *c, struct cache *cache, int key)
{
    if (cache->mode == OPTIN && connection_call(c, "CLIENT CACHING YES") != RESULT_DONE)
        return;
    if (connection_call(c, "GET " PREFIX "%d", key) == RESULT_DONE)
        cache->entries[key] = (struct entry){.is_valid = true, .value = value_number(c->reply)};
}

/* ECHO waits for nothing, so only what the node has sent with the write's reply can come before its own. */
static void write_key(struct connection *c, struct cache *cache, int key)
{
    if (connection_call(c, "INCR " PREFIX "%d", key) != RESULT_DONE)
        return;
    int64_t value = c->reply->n;
    acknowledged[key] = value > acknowledged[key] ? value : acknowledged[key];
    if (cache->mode == NOLOOP)
        cache->entries[key].is_valid = false;
    if (is_stale(c, key, value) && connection_call(c, "ECHO written") == RESULT_DONE)
        connection_check(c, !is_stale(c, key, value), "the client's own write leaves key %d in its cache", key);
}

static void ping(struct connection *c)
{
    int64_t before[KEYS];
    memcpy(before, acknowledged, sizeof before);
    if (connection_call(c, "PING") != RESULT_DONE)
        return;
    for (int key = 0; key < KEYS; key++)
        connection_check(c, !is_stale(c, key, before[key]), "PING has overtaken the invalidation of key %d", key);
}

/* The 3 s are those of the node's clock, and begin again when the node has been frozen. */
static void check_age(const struct connection *c, int key)
{
    const struct sim_node *n = &nodes[c->node];
    struct entry *e = &caches[c->client].entries[key];
    if (!connection_is_open(c) || !is_stale(c, key, acknowledged[key]))
        return;
    if (e->stale_us <= n->paused_until_us || e->life != n->life) {
        e->stale_us = world.now_us;
        e->expires_us = node_now_us(n) + STALE_US_MAX;
        e->life = n->life;
    }
    connection_check(c, node_now_us(n) < e->expires_us, "key %d is still cached 3 s after a write", key);
}

static void run(struct connection *c)
{
    struct cache *cache = &caches[c->client];
    c->on_push = on_invalidation;
    while (program_goes_on()) {
        int key = (int)below(CHANCE_CLIENTS, KEYS);
        uint64_t draw = below(CHANCE_CLIENTS, 100);
        if (percent(CHANCE_CLIENTS, c->client == 0 ? 10 : 2))
            connection_close(c);
        if (!connection_is_open(c)) {
            if (connection_open(c) && c->client > 0)
                start_tracking(c, cache);
        } else if (c->client == 0 || draw < 10) {
            write_key(c, cache, key);
        } else if (draw < 35) {
            connection_listen(c, (unsigned)between(CHANCE_CLIENTS, 1, percent(CHANCE_CLIENTS, 70) ? IDLE_MS_MAX : 1));
            if (c->client > 1 && percent(CHANCE_CLIENTS, 60)) /* A PING would hide a late invalidation from client 1. */
                ping(c);
        } else {
            read_key(c, cache, key);
        }
        for (key = 0; key < KEYS; key++)
            check_age(c, key);
    }
}

const struct program program_tracking = {.name = "tracking", .run = run};
