/* net.c - see net.h. A connection has a number; whatever was sent on an older one is dropped on arrival, unless this
 * run has stragglers. */
#include "tests/sim/net.h"
#include "tests/sim/greet.h"
#include "tests/sim/nodes.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/profile.h"
#include "tests/sim/world.h"
#include "raft/link/frames.h"
#include <stdlib.h>
#include <string.h>

#define NET_REDIAL_US 50000
/* Frames of a connection that may come a second time after it broke. Raft's only: TCP does not repeat, and that a batch
 * was refused is certain because of it. */
#define NET_LAST 4

struct link {
    bool up;      /* As its sender was told. */
    bool stalled; /* Something was swallowed: nothing passes until the next connection. */
    bool cut;
    uint64_t slow_us; /* So much longer everything takes. */
    uint64_t rate;    /* net_limit_rate() */
    uint64_t number;  /* Of the connection. */
    uint64_t free_us; /* When the last frame under way arrives. */
    uint64_t busy_us; /* When the last frame has passed the limit on the rate. */
    size_t backlog;   /* net_backlog() */
    struct frame {
        uint8_t kind;
        size_t len;
        uint8_t *bytes;
    } last[NET_LAST];
    size_t n_sent;
};
static struct link links[NODES_MAX][NODES_MAX];
static bool (*frame_tap)(const struct net_frame *f);

static void forget_last(struct link *l)
{
    for (size_t i = 0; i < NET_LAST; i++)
        free(l->last[i].bytes);
    memset(l->last, 0, sizeof l->last);
    l->n_sent = 0;
}

void net_begin(void)
{
    memset(links, 0, sizeof links);
    frame_tap = NULL;
    greet_begin();
}

void net_forget_frames(void)
{
    for (int i = 0; i < NODES_MAX; i++)
        for (int k = 0; k < NODES_MAX; k++)
            forget_last(&links[i][k]);
}

void net_end(void)
{
    net_forget_frames();
}

/* ---- Frames ---- */

void net_set_tap(bool (*tap)(const struct net_frame *f))
{
    frame_tap = tap;
}

static void arrive(struct event *e)
{
    int from = (int)(e->a >> 8), to = e->node;
    struct link *l = &links[from][to];
    const struct net_frame f = {(uint64_t)from + 1, (uint64_t)to + 1, (uint8_t)e->a, e->bytes, e->len};
    if (l->number == e->b)
        l->backlog -= f.len;
    if (l->cut) {
        l->stalled = true;
        return;
    }
    if ((l->number != e->b && !profile.stragglers) || (profile.operators && !greet_accepts(from, to)))
        return;
    if (frame_tap != NULL && !frame_tap(&f))
        return;
    replica_receive(nodes[to].cluster->replica, f.from, f.kind, f.bytes, f.len);
    node_wants_turn(to);
}

static void deliver(int from, int to, uint64_t in_us, uint64_t number, uint8_t kind, uint8_t *bytes, size_t len)
{
    struct event *e = world_in(in_us, to, arrive);
    e->a = (uint64_t)from << 8 | kind;
    e->b = number;
    e->bytes = bytes;
    e->len = len;
}

static uint8_t *copy_of(const uint8_t *bytes, size_t len)
{
    uint8_t *copy = must(malloc(len + 1));
    memcpy(copy, bytes, len);
    return copy;
}

static void remember(struct link *l, uint8_t kind, const uint8_t *bytes, size_t len)
{
    struct frame *f = &l->last[l->n_sent++ % NET_LAST];
    free(f->bytes);
    *f = (struct frame){kind, len, copy_of(bytes, len)};
}

uint64_t net_travel_us(void)
{
    uint64_t us = profile.delay_us + below(CHANCE_NET, profile.jitter_us);
    return us + (percent(CHANCE_NET, profile.late_percent) ? below(CHANCE_NET, profile.late_us) : 0);
}

/* When so many more bytes have entered the link. */
static uint64_t pass_rate_limit(struct link *l, size_t len)
{
    if (l->rate == 0)
        return world.now_us;
    l->busy_us = (l->busy_us > world.now_us ? l->busy_us : world.now_us) + len * 1000000 / l->rate;
    return l->busy_us;
}

size_t net_backlog(int i, int k)
{
    return links[i][k].up ? links[i][k].backlog : SIZE_MAX;
}

void net_send(int from, uint64_t peer, uint8_t kind, const void *head, size_t head_len, const struct io_slice *slices,
              size_t n)
{
    int to = (int)peer - 1;
    if (peer > NODES_MAX)
        return;
    struct link *l = &links[from][to];
    l->stalled = l->stalled || l->cut;
    if (!l->up || l->stalled)
        return;
    if (l->backlog > FRAME_BYTES_MAX)
        fail("n%d has queued %zu bytes for n%d: a real link would be closed", from + 1, l->backlog, to + 1);
    size_t len = head_len, put = head_len;
    for (size_t k = 0; k < n; k++)
        len += slices[k].len;
    uint8_t *bytes = must(malloc(len + 1));
    if (head_len > 0)
        memcpy(bytes, head, head_len);
    for (size_t k = 0; k < n; put += slices[k++].len)
        memcpy(bytes + put, slices[k].blob->bytes + slices[k].offset, slices[k].len);
    uint64_t when = pass_rate_limit(l, len) + net_travel_us() + l->slow_us;
    if (when < l->free_us)
        when = l->free_us;
    l->free_us = when;
    l->backlog += len;
    if (profile.stragglers && kind < FRAME_OWNER)
        remember(l, kind, bytes, len);
    deliver(from, to, when - world.now_us, l->number, kind, bytes, len);
}

/* ---- Connections ---- */

/* What a broken connection may still bring. */
static void send_again(int i, int k)
{
    struct link *l = &links[i][k];
    for (size_t f = 0; f < NET_LAST && nodes[k].up; f++)
        if (l->last[f].bytes != NULL && percent(CHANCE_NET, 50))
            deliver(i, k, below(CHANCE_NET, 100000), l->number, l->last[f].kind,
                    copy_of(l->last[f].bytes, l->last[f].len), l->last[f].len);
    forget_last(l);
}

void net_down(int i, int k)
{
    struct link *l = &links[i][k];
    if (!l->up)
        return;
    l->up = false;
    replica_link(nodes[i].cluster->replica, (uint64_t)k + 1, false);
}

void net_up(int i, int k)
{
    struct link *l = &links[i][k];
    net_down(i, k);
    send_again(i, k);
    say("n%d links to n%d", i + 1, k + 1);
    l->number++;
    l->free_us = l->busy_us = world.now_us;
    l->backlog = 0;
    l->stalled = false;
    l->up = true;
    replica_link(nodes[i].cluster->replica, (uint64_t)k + 1, true);
    node_wants_turn(i);
}

static void dial(struct event *e)
{
    int i = e->node, k = (int)e->a;
    if (!nodes[k].up || (profile.operators && !greet_wants(i, k)))
        return; /* Its start makes the links, or a list of members that names it. */
    if (links[i][k].cut || links[k][i].cut) {
        world_in(NET_REDIAL_US, i, dial)->a = (uint64_t)k;
        return;
    }
    if (!profile.operators) {
        net_up(i, k);
        return;
    }
    net_down(i, k);
    greet_hello(i, k);
}

void net_dial(int i, int k, uint64_t in_us)
{
    world_in(in_us, i, dial)->a = (uint64_t)k;
}

bool net_is_up(int i, int k)
{
    return links[i][k].up;
}

uint64_t net_under_way_us(int i, int k)
{
    uint64_t free_us = links[i][k].free_us;
    return free_us > world.now_us ? free_us - world.now_us : 0;
}

static void reset_sockets(struct event *e)
{
    tcp_reset_between((int)e->a, (int)e->b);
    tcp_reset_between((int)e->a, PROCESS_CLIENT_HOST);
}

void net_reset(int i, int k, uint64_t in_us)
{
    if (profile.whole) {
        world_in_with(in_us, -1, reset_sockets, (uint64_t)i, (uint64_t)k);
        return;
    }
    if (nodes[i].up)
        net_dial(i, k, in_us);
    if (nodes[k].up)
        net_dial(k, i, in_us);
}

void net_node_started(int i)
{
    for (int k = 0; k < n_nodes; k++)
        if (k != i && nodes[k].up)
            net_reset(i, k, 1000 + below(CHANCE_NET, 5000));
}

static void ended(struct event *e)
{
    int i = e->node, k = (int)e->a;
    net_down(i, k);
    replica_lost(nodes[i].cluster->replica, (uint64_t)k + 1);
    net_dial(i, k, 1000 + below(CHANCE_NET, 50000));
    node_wants_turn(i);
}

void net_node_ended(int i)
{
    greet_node_ended(i);
    for (int k = 0; k < n_nodes; k++) {
        struct link *l = &links[i][k];
        l->up = false;
        if (k == i || !nodes[k].up)
            continue;
        world_in(net_under_way_us(i, k) + 100 + below(CHANCE_NET, 1000), k, ended)->a = (uint64_t)i;
    }
}

/* ---- Cuts ---- */

/* A sender that hears nothing for long gives the connection up. */
static void give_up(struct event *e)
{
    int i = e->node, k = (int)e->a;
    struct link *l = &links[i][k];
    if (!l->up || !l->stalled || !l->cut || l->number != e->b)
        return;
    say("n%d gives up its link to n%d", i + 1, k + 1);
    net_down(i, k);
    net_dial(i, k, NET_REDIAL_US);
    node_wants_turn(i);
}

void net_cut(int i, int k)
{
    struct link *l = &links[i][k];
    if (l->cut)
        return;
    l->cut = true;
    if (!nodes[i].up)
        return;
    world_in_with(1000000 + below(CHANCE_NET, 2000000), i, give_up, (uint64_t)k, l->number);
}

void net_slow(int i, int k, uint64_t us)
{
    links[i][k].slow_us = us;
}

uint64_t net_slowness_us(int i, int k)
{
    return links[i][k].slow_us;
}

void net_limit_rate(int i, int k, uint64_t bytes_per_s)
{
    links[i][k].rate = bytes_per_s;
}

uint64_t net_rate(int i, int k)
{
    return links[i][k].rate;
}

bool net_is_cut(int i, int k)
{
    return links[i][k].cut;
}

void net_heal(void)
{
    for (int i = 0; i < n_nodes; i++) {
        for (int k = 0; k < i; k++) {
            links[i][k].slow_us = links[k][i].slow_us = 0;
            links[i][k].rate = links[k][i].rate = 0;
            bool was = links[i][k].cut || links[k][i].cut;
            links[i][k].cut = links[k][i].cut = false;
            if (was && !profile.whole) /* TCP retransmits. */
                net_reset(i, k, 1000 + below(CHANCE_NET, 20000));
        }
    }
}
