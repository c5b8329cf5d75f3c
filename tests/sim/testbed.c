/* testbed.c - see testbed.h. */
#include "tests/sim/testbed.h"
#include "node/resp/resp.h"
#include "tests/sim/checks.h"
#include "tests/sim/net.h"
#include "tests/sim/os/tcp.h"
#include "tests/sim/profile.h"
#include "tests/sim/wall.h"
#include <errno.h>
#include <sqlite3.h>
#include <stdlib.h>

#define SETTLE_MS 250 /* Two rounds of a node's housekeeping. */
#define LEVEL_WAIT_MS 2000
#define READ_BYTES 65536

static struct testbed_options options;
static struct wire *wires;
static bool is_ending;

/* ---- Connections ---- */

struct wire *wire_open(int node)
{
    struct wire *w = must(calloc(1, sizeof *w));
    const struct sockaddr_in address = tcp_address(node, DAEMON_CLIENT_PORT);
    w->socket = tcp_open(NULL);
    tcp_connect(w->socket, (const struct sockaddr *)&address);
    w->next = wires;
    wires = w;
    return w;
}

void wire_close(struct wire *w)
{
    struct wire **at = &wires;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    tcp_close(w->socket);
    buf_release(&w->in);
    buf_release(&w->out);
    free(w);
}

void wire_send(struct wire *w, struct bytes bytes)
{
    must(buf_append(&w->out, bytes.base, bytes.len) ? w : NULL);
}

void wire_send_command(struct wire *w, size_t n, const struct bytes *args)
{
    resp_array(&w->out, n);
    for (size_t i = 0; i < n; i++)
        resp_bulk(&w->out, args[i].base, args[i].len);
}

static void wire_exchange(struct wire *w)
{
    long n = w->out.len > 0 ? tcp_write(w->socket, buf_bytes(&w->out)) : 0;
    if (n > 0)
        buf_drop_front(&w->out, (size_t)n);
    if (w->ends_output && w->out.len == 0)
        tcp_shut_down(w->socket);
    while (!w->has_ended && !w->ignores_input && tcp_is_readable(w->socket)) {
        must(buf_reserve(&w->in, READ_BYTES) ? w : NULL);
        n = tcp_read(w->socket, w->in.base + w->in.len, READ_BYTES, false);
        w->in.len += n > 0 ? (size_t)n : 0;
        w->has_ended = n <= 0;
    }
}

static bool has_reply(struct wire *w)
{
    w->scan.has_no_total_limit = true;
    enum resp_value_status status = w->in.len > 0 ? resp_value_scan(&w->scan, w->in.text, w->in.len) : RESP_VALUE_MORE;
    if (status == RESP_VALUE_BROKEN)
        fail("a reply is not valid RESP: %.*s", w->in.len < 80 ? (int)w->in.len : 80, w->in.text);
    return status == RESP_VALUE_DONE;
}

struct resp_value *wire_take(struct wire *w)
{
    struct resp_value *reply = NULL;
    if (!has_reply(w))
        return NULL;
    resp_value_build(&w->scan, w->in.text, &reply);
    buf_drop_front(&w->in, w->scan.pos);
    w->scan = (struct resp_scan){0};
    return must(reply);
}

struct awaited_reply {
    struct wire *wire;
    struct resp_value *reply;
};

static bool takes_reply(void *ctx)
{
    struct awaited_reply *a = ctx;
    a->reply = wire_take(a->wire);
    return a->reply != NULL || a->wire->has_ended;
}

struct resp_value *wire_await(struct wire *w)
{
    struct awaited_reply a = {.wire = w};
    testbed_run_until(takes_reply, &a);
    return a.reply;
}

/* ---- Time ---- */

static struct {
    bool (*holds)(void *ctx); /* NULL: never. */
    void *ctx;
} condition;

static bool between_events(void)
{
    for (struct wire *w = wires; w != NULL; w = w->next)
        wire_exchange(w);
    return condition.holds != NULL && condition.holds(condition.ctx);
}

static bool run(uint64_t limit_ms, bool (*holds)(void *ctx), void *ctx)
{
    condition.holds = holds;
    condition.ctx = ctx;
    return world_run_until(world.now_us + limit_ms * 1000, &daemons_hooks, between_events);
}

void testbed_run_ms(uint64_t ms)
{
    run(ms, NULL, NULL);
}

bool testbed_run_until(bool (*holds)(void *ctx), void *ctx)
{
    return run(TESTBED_WAIT_MS, holds, ctx);
}

/* ---- Leaders ---- */

static bool can_reach(int i, uint64_t id)
{
    int k = (int)id - 1;
    return k < n_nodes && node_counts(&nodes[k]) && nodes[k].paused_until_us <= world.now_us && !net_is_cut(i, k) &&
           !net_is_cut(k, i);
}

static bool follows(int i, uint64_t id)
{
    const struct replica *r = nodes[id - 1].cluster->replica;
    return replica_leader(r) == (uint64_t)i + 1 && replica_term(r) == replica_term(nodes[i].cluster->replica);
}

static bool leads_majority(int i)
{
    struct replica_status s;
    int balance = 0;
    if (!can_reach(i, (uint64_t)i + 1) || !replica_ready(nodes[i].cluster->replica))
        return false;
    replica_status(nodes[i].cluster->replica, &s);
    for (size_t m = 0; m < s.n_members; m++)
        if (s.members[m].member.voter)
            balance += can_reach(i, s.members[m].member.id) && follows(i, s.members[m].member.id) ? 1 : -1;
    return balance > 0;
}

static bool finds_leader(void *ret)
{
    int i = n_nodes - 1;
    while (i >= 0 && !leads_majority(i))
        i--;
    *(int *)ret = i;
    return i >= 0;
}

int testbed_leader(void)
{
    int leader;
    testbed_run_until(finds_leader, &leader);
    return leader;
}

static bool all_agree(void *ctx)
{
    struct replica_status s;
    int i;
    (void)ctx;
    if (!finds_leader(&i))
        return false;
    replica_status(nodes[i].cluster->replica, &s);
    for (size_t m = 0; m < s.n_members; m++) {
        uint64_t id = s.members[m].member.id;
        if (can_reach(i, id) && (!follows(i, id) || (id != s.id && !s.members[m].link_up) ||
                                 store_applied(nodes[id - 1].cluster->store) < s.last))
            return false;
    }
    return true;
}

bool testbed_await_agreement(void)
{
    return testbed_run_until(all_agree, NULL);
}

static bool is_elected(void *ctx)
{
    int leader, wanted = *(int *)ctx;
    if (finds_leader(&leader) && leader != wanted)
        daemon_transfer(&nodes[leader], (uint64_t)wanted + 1);
    return leader == wanted;
}

bool testbed_elect(int i)
{
    return testbed_run_until(is_elected, &i) && testbed_await_agreement();
}

/* ---- Starting and ending ---- */

static bool has_started(void *ctx)
{
    const struct sim_node *n = ctx;
    return !n->up || node_is_open(n);
}

bool testbed_start(int i, const char *const *flags)
{
    nodes_extend(i);
    nodes[i].gone = false;
    nodes[i].stays_down = true;
    daemon_set_flags(&nodes[i], flags);
    node_start(i);
    return testbed_run_until(has_started, &nodes[i]);
}

static void start_again(struct event *e)
{
    if (!nodes[e->a].up)
        node_start((int)e->a);
}

static void on_exit_of(struct sim_node *n, int status, const char *why)
{
    if (status == DAEMON_RESTARTS)
        world_in(1000, -1, start_again)->a = (uint64_t)n->index;
    if (options.on_exit != NULL && !is_ending)
        options.on_exit(n, status, why);
    else if (status != NODE_EXIT_DRAINED)
        fail("node %d exits with status %d: %s", n->index + 1, status, why);
}

static bool are_all_down(void *ctx)
{
    (void)ctx;
    for (int i = 0; i < n_nodes; i++)
        if (nodes[i].up)
            return false;
    return true;
}

static bool has_final_level(void *ctx)
{
    (void)ctx;
    return !node_is_open(&nodes[0]) || store_level(nodes[0].cluster->store) >= nodes[0].level_max;
}

void testbed_begin(const struct testbed_options *o)
{
    options = *o;
    is_ending = false;
    sqlite3_randomness(0, NULL);
    world_begin(o->seed);
    profile = (struct profile){.whole = true,
                               .n_nodes = o->n_nodes,
                               .delay_us = 50,
                               .jitter_us = 20,
                               .disk_us = 100,
                               .clock_slowest = 1000,
                               .clock_fastest = 1000};
    wall_begin(0);
    checks_begin();
    net_begin();
    daemons_begin(&(struct daemons_options){.flags = o->flags, .on_exit = on_exit_of, .on_idle = o->on_idle});
    nodes_begin();
    for (int i = 0; i < n_nodes; i++)
        nodes[i].stays_down = true;
    testbed_run_until(has_started, &nodes[0]);
    if (nodes[0].up && !testbed_elect(0))
        fail("the cluster does not elect node 1");
    run(LEVEL_WAIT_MS, has_final_level, NULL);
    testbed_run_ms(SETTLE_MS);
}

void testbed_end(void)
{
    is_ending = true;
    while (wires != NULL)
        wire_close(wires);
    net_heal();
    for (int i = 0; i < n_nodes; i++) {
        struct sim_node *n = &nodes[i];
        if (n->paused_until_us > world.now_us || n->disk_hangs || n->wounded || n->disk_lost)
            node_stop(i, NODE_KILLED, 0);
        daemon_terminate(n);
    }
    if (!testbed_run_until(are_all_down, NULL))
        fail("a node does not exit after SIGTERM");
    nodes_end();
    daemons_end();
    checks_release();
    world_end();
}
