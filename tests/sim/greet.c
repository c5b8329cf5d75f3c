/* greet.c - see greet.h. HELLO and its answer are events of the node they come to, so that a paused one keeps the other
 * waiting; one that is lost is said again after GREET_TIMEOUT_US. */
#include "tests/sim/greet.h"
#include "tests/sim/net.h"
#include "tests/sim/nodes.h"
#include "tests/sim/world.h"
#include "raft/link/frames.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define GREET_TIMEOUT_US 2000000
#define GREET_REFUSED_US 1000000 /* link.h's longest backoff. */
#define GREET_NOBODY_US 200000

static struct tie {
    bool wanted, accepted;
    bool greeting; /* HELLO is on its way, or its answer. */
    char address[NODE_ADDRESS_BYTES];
    uint64_t attempt;
} ties[NODES_MAX][NODES_MAX];

struct hello {
    struct frame_greeting g;
    uint64_t dialled, attempt; /* The id that the dialler is after. */
    unsigned life;             /* Of who says it. */
};

void greet_begin(void)
{
    memset(ties, 0, sizeof ties);
}

bool greet_wants(int i, int k)
{
    return ties[i][k].wanted;
}

const char *greet_address(int i, int k)
{
    return ties[i][k].wanted ? ties[i][k].address : "";
}

bool greet_accepts(int i, int k)
{
    return ties[i][k].accepted;
}

void greet_node_ended(int i)
{
    for (int k = 0; k < NODES_MAX; k++) {
        ties[i][k].wanted = ties[i][k].greeting = false;
        ties[k][i].accepted = false;
    }
}

/* ---- Hanging up ---- */

static void we_hung_up(struct event *e)
{
    if (!ties[e->node][e->a].wanted)
        net_down(e->node, (int)e->a);
}

static void other_hung_up(struct event *e)
{
    int k = e->node, i = (int)e->a;
    net_down(k, i);
    replica_lost(nodes[k].cluster->replica, (uint64_t)i + 1);
    net_dial(k, i, 50000);
    node_wants_turn(k);
}

/* Node i has no use for k any more: both connections end. */
static void hang_up(int i, int k)
{
    ties[i][k].wanted = ties[k][i].accepted = false;
    world_in(0, i, we_hung_up)->a = (uint64_t)k;
    if (nodes[k].up)
        world_in(net_under_way_us(i, k) + 100, k, other_hung_up)->a = (uint64_t)i;
}

static void dialler_hung_up(struct event *e)
{
    replica_lost(nodes[e->node].cluster->replica, e->a + 1);
    node_wants_turn(e->node);
}

/* Node i does not care for who answered it: the connection it dialled ends. */
static void hang_up_on(int i, int k)
{
    ties[i][k].accepted = false;
    if (nodes[k].up)
        world_in(net_travel_us(), k, dialler_hung_up)->a = (uint64_t)i;
}

void greet_peer(int i, uint64_t peer, const char *address)
{
    int k = (int)peer - 1;
    if (peer == 0 || peer > NODES_MAX)
        return;
    struct tie *t = &ties[i][k];
    if (address == NULL) {
        if (t->wanted || ties[k][i].accepted)
            hang_up(i, k);
        return;
    }
    if (t->wanted && strcmp(t->address, address) == 0)
        return;
    say("n%d wants a link to n%d at %s", i + 1, k + 1, address);
    t->wanted = true;
    snprintf(t->address, sizeof t->address, "%s", address);
    net_dial(i, k, 100);
}

/* ---- The handshake ---- */

static void say_hello(uint64_t in_us, int to, void (*arrives)(struct event *e), int from, const struct hello *hello)
{
    struct event *e = world_in(in_us, to, arrives);
    e->a = (uint64_t)from;
    e->bytes = must(malloc(sizeof *hello));
    e->len = sizeof *hello;
    memcpy(e->bytes, hello, sizeof *hello);
}

static void introduce(int i, struct frame_greeting *g)
{
    struct replica *r = nodes[i].cluster->replica;
    g->from = (uint64_t)i + 1;
    g->start = replica_start(r);
    g->version_max = FRAME_VERSION_MAX;
    replica_introduce(r, g);
}

static void answer_arrives(struct event *e)
{
    int i = e->node;
    struct hello h;
    char why[FRAME_GREETING_TEXT_MAX + 1] = "";
    memcpy(&h, e->bytes, sizeof h);
    int k = (int)h.dialled - 1;
    if (h.attempt != ties[i][k].attempt || !ties[i][k].wanted || net_is_cut(k, i))
        return;
    ties[i][k].attempt++;
    ties[i][k].greeting = false;
    if (!nodes[e->a].up || nodes[e->a].life != h.life) {
        net_dial(i, k, GREET_NOBODY_US); /* It ended with its answer under way. */
        return;
    }
    struct replica *r = nodes[i].cluster->replica;
    if (h.g.kind == FRAME_WELCOME && replica_judge(r, &h.g, why) == 0) {
        net_up(i, k);
        return;
    }
    say("n%d does not link to n%d: %s", i + 1, k + 1, h.g.kind == FRAME_WELCOME ? why : h.g.text);
    if (h.g.kind == FRAME_REFUSED)
        replica_refused(r, (uint64_t)k + 1, &h.g);
    else
        hang_up_on(i, k);
    net_dial(i, k, GREET_REFUSED_US);
}

static void hello_arrives(struct event *e)
{
    int k = e->node, i = (int)e->a;
    struct hello h, answer = {.g = {.kind = FRAME_WELCOME, .to = (uint64_t)i + 1}};
    memcpy(&h, e->bytes, sizeof h);
    if (!node_counts(&nodes[k]) || !nodes[i].up || net_is_cut(i, k))
        return;
    answer.attempt = h.attempt;
    answer.dialled = h.dialled;
    answer.life = nodes[k].life;
    answer.g.code = (uint16_t)(h.g.to == (uint64_t)k + 1 ? replica_judge(nodes[k].cluster->replica, &h.g, answer.g.text)
                                                         : FRAME_REFUSED_TO);
    if (answer.g.code != 0)
        answer.g.kind = FRAME_REFUSED;
    introduce(k, &answer.g);
    ties[i][k].accepted |= answer.g.code == 0; /* One that is refused leaves an older connection alone. */
    say_hello(net_travel_us(), i, answer_arrives, k, &answer);
    if (answer.g.code == 0 && ties[k][i].wanted && !ties[k][i].greeting && !net_is_up(k, i))
        net_dial(k, i, 100); /* It lives. */
    node_wants_turn(k);
}

/* A greeting that went astray. */
static void time_out(struct event *e)
{
    struct tie *t = &ties[e->node][e->a];
    if (t->attempt != e->b)
        return;
    t->greeting = false;
    net_dial(e->node, (int)e->a, 0);
}

void greet_hello(int i, int k)
{
    struct tie *t = &ties[i][k];
    struct hello hello = {
        .g = {.kind = FRAME_HELLO, .to = (uint64_t)k + 1}, .dialled = (uint64_t)k + 1, .attempt = ++t->attempt};
    int at = node_at(t->address);
    if (at < 0 || at == i) {
        net_dial(i, k, GREET_NOBODY_US);
        return;
    }
    t->greeting = true;
    introduce(i, &hello.g);
    say_hello(net_travel_us(), at, hello_arrives, i, &hello);
    world_in_with(GREET_TIMEOUT_US, i, time_out, (uint64_t)k, hello.attempt);
}
