/* clients.c - see clients.h. Each connection is a pipeline, as in node/server/conn/. */
#include "tests/sim/clients.h"
#include "node/server/dispatch/reply.h"
#include "node/server/requests/pipeline.h"
#include "tests/sim/checks.h"
#include "tests/sim/long_scripts.h"
#include "tests/sim/members.h"
#include "tests/sim/nodes.h"
#include "tests/sim/profile.h"
#include "tests/sim/words.h"
#include "tests/sim/workloads/work_pubsub.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NOTICED_LATE_US 400000 /* That somebody has hung up. */
#define DEADLINE_SLACK_MS 150
#define LONG_READ_SLACK_MS 6000 /* A long read runs to its end, also past its deadline. */
#define EASY_THINK_US 200000
#define CALM_WRITES_MIN 8 /* So many asked of a node, and none done: it is stuck. */
#define WORKLOADS_MAX 20
#define WORKLOADS_FIRST 9 /* So many of them are drawn with everything else. */
#define LATER_PERCENT 40
#define PUBSUB_EVERY 11
#define SCRIPT_EVERY 5
#define MOVE_PERCENT 60
#define EPHEMERAL_PERCENT 25
#define ANY_PERCENT 4 /* They take three times as long as others. */

struct conn {
    struct pipeline pipeline;
    unsigned refs;
    int client; /* -1: the client has gone away. */
};

struct client {
    const struct workload *work;
    struct conn *conn; /* NULL: it thinks, or is */
    bool calling;      /* under way to its node. */
    int node;
    struct op *first, **last;
};
static struct client clients[CLIENTS];
static bool quiet;
static uint64_t held_until_us;
static int only_node = -1;
static uint64_t calm_us; /* Since when; UINT64_MAX: not yet. */
static uint64_t answers, order;
static struct {
    unsigned life;
    uint64_t asked, done;
} calm_writes[NODES_MAX];

const struct workload *const workloads[] = {&work_counter,  &work_register, &work_set,    &work_pair,   &work_ttl,
                                            &work_pipeline, &work_once,     &work_lock,   &work_bank,   &work_list,
                                            &work_limit,    &work_breaker,  &work_watch,  &work_await,  &work_any,
                                            &work_move,     &work_revoke,   &work_rotate, &work_retry,  &work_ephemeral,
                                            &work_members,  &work_zset,     &work_stream, &work_queue,  &work_flow,
                                            &work_workflow, &work_schedule, &work_pubsub, &work_deploy, &work_script,
                                            &work_versions, &work_machines, NULL};

static void conn_ref(struct pipeline *p)
{
    ((struct conn *)p)->refs++;
}

static void conn_unref(struct pipeline *p)
{
    if (--((struct conn *)p)->refs == 0)
        free(p);
}

static bool has_client(struct pipeline *p)
{
    const struct conn *c = (struct conn *)p;
    if (c->client >= 0)
        clients[c->client].first->queued_order = clients_order();
    return c->client >= 0;
}

static void on_reply(struct pipeline *p, const struct request *r, const struct request_result *result);
static const struct pipeline_calls calls = {on_reply, has_client, conn_ref, conn_unref};

static struct requests *requests_at(int i)
{
    return nodes[i].cluster->requests;
}

uint64_t clients_answers(void)
{
    return answers;
}

uint64_t clients_order(void)
{
    return ++order;
}

/* ---- Between bursts ---- */

static void begin_burst(struct event *e);

static void think(int k)
{
    world_in(100 + below(CHANCE_CLIENTS, profile.think_us), -1, begin_burst)->a = (uint64_t)k;
}

static void leave(int k)
{
    struct client *c = &clients[k];
    c->conn->client = -1;
    conn_unref(&c->conn->pipeline);
    c->conn = NULL;
    think(k);
}

static struct op *pop(struct client *c)
{
    struct op *op = c->first;
    c->first = op->next;
    if (c->first == NULL)
        c->last = &c->first;
    return op;
}

static void end_op(struct op *op, enum op_end how)
{
    if (op->work->ended != NULL)
        op->work->ended(op, how);
    free(op);
}

/* The connection breaks: what was asked may have been done. */
static void hang_up(int k)
{
    struct client *c = &clients[k];
    while (c->first != NULL)
        end_op(pop(c), OP_UNKNOWN);
    leave(k);
}

static void notice(struct event *e)
{
    struct conn *conn;
    int node = (int)e->a;
    memcpy(&conn, e->bytes, sizeof conn);
    if (node_counts(&nodes[node]) && nodes[node].life == e->b) { /* A restart has freed the pipeline's node. */
        pipeline_abandon(&conn->pipeline);
        node_wants_turn(node);
    }
    conn_unref(&conn->pipeline);
}

/* Its client may have asked elsewhere by then. */
static void notice_late(const struct client *c)
{
    struct event *e = world_in(below(CHANCE_HANGUPS, NOTICED_LATE_US), -1, notice);
    struct conn *conn = c->conn;
    conn->refs++;
    e->a = (uint64_t)c->node;
    e->b = nodes[c->node].life;
    e->len = sizeof conn; /* Not a number of the event: those count in the digest. */
    e->bytes = must(malloc(e->len));
    memcpy(e->bytes, &conn, sizeof conn);
}

/* The client hangs up; its node notices, and takes a request out of the queue of the lock it waits for. */
static void lose_patience(struct event *e)
{
    int k = (int)e->a;
    struct client *c = &clients[k];
    if (c->conn == NULL || c->first == NULL || c->first->ask_order != e->b)
        return; /* It has its answer. */
    struct requests *q = requests_at(c->node);
    size_t waiting = requests_n_waiting(q);
    c->conn->client = -1;
    if (c->first->remembered && percent(CHANCE_HANGUPS, 30)) {
        notice_late(c);
        c->first->left_queue = c->first->queued_order != 0;
    } else {
        pipeline_abandon(&c->conn->pipeline);
        c->first->left_queue = requests_n_waiting(q) < waiting;
    }
    say("client %d, %s: hangs up%s", k, c->work->name, c->first->left_queue ? " while it waits" : "");
    node_wants_turn(c->node);
    hang_up(k);
}

/* ---- Asking ---- */

static void ask(struct client *c, struct op *op)
{
    struct request *r = must(request_new(requests_at(c->node)));
    words_node = c->node;
    op->work->encode(op, &r->bytes);
    r->command_len = r->bytes.len;
    r->path = op->is_write ? PATH_LOG : PATH_READ;
    r->begun_us = requests_now_us(requests_at(c->node));
    calm_writes[c->node].asked += op->is_write;
    pipeline_submit(&c->conn->pipeline, r);
}

static void add_op(int k, uint64_t deadline_ms)
{
    struct client *c = &clients[k];
    struct op *op = must(calloc(1, sizeof *op));
    op->work = c->work;
    op->client = k;
    op->node = c->node;
    op->began_us = world.now_us;
    op->ask_order = clients_order();
    op->deadline_ms = deadline_ms;
    c->work->choose(op);
    *c->last = op;
    c->last = &op->next;
    if (op->patience_us == 0)
        return;
    world_in_with(op->patience_us, c->node, lose_patience, (uint64_t)k, op->ask_order);
}

/* What has been sent to a node arrives: at once, or when it wakes up from a pause. */
static void burst_arrives(struct event *e)
{
    int k = (int)e->a;
    struct client *c = &clients[k];
    c->calling = false;
    c->conn = must(calloc(1, sizeof *c->conn));
    c->conn->refs = 1;
    c->conn->client = k;
    c->conn->pipeline = (struct pipeline){requests_at(c->node), &calls, between(CHANCE_CLIENTS, 300, 2000)};
    for (uint64_t n = between(CHANCE_CLIENTS, 1, c->work->burst_max); n > 0; n--)
        add_op(k, node_now_us(&nodes[c->node]) / 1000 + c->conn->pipeline.timeout_ms);
    for (struct op *op = c->first; op != NULL; op = op->next)
        ask(c, op);
    node_wants_turn(c->node);
}

static void begin_burst(struct event *e)
{
    int k = (int)e->a;
    struct client *c = &clients[k];
    if (quiet)
        return;
    if (held_until_us > world.now_us) {
        world_in(held_until_us - world.now_us + below(CHANCE_CLIENTS, 10000), -1, begin_burst)->a = (uint64_t)k;
        return;
    }
    c->node = only_node >= 0 ? only_node : (int)below(CHANCE_CLIENTS, (uint64_t)n_nodes);
    if (!node_counts(&nodes[c->node])) {
        world_in(5000, -1, begin_burst)->a = (uint64_t)k;
        return;
    }
    c->calling = true;
    world_in(0, c->node, burst_arrives)->a = (uint64_t)k;
}

/* ---- Answers ---- */

static void take_outcome(struct client *c, struct op *op, struct bytes outcome)
{
    struct response r = response_of(outcome.base, outcome.len);
    answers++;
    trace((uint64_t)op->client << 32 ^ (uint64_t)r.head.n ^ (uint64_t)r.head.tag << 16 ^ op->ask_order);
    say("client %d, %s: n%d answers its request %llu (%d, key %llu): %c %lld", op->client, op->work->name, c->node + 1,
        (unsigned long long)op->ask_order, op->kind, (unsigned long long)op->key, (int)r.head.tag, (long long)r.head.n);
    if (response_is_refusal(r, REFUSAL_SCRIPT_BLOCKED)) {
        end_op(op, OP_REFUSED); /* A crash or a cut link can come between the two announcements of a script. */
    } else {
        calm_writes[c->node].done += op->is_write && clients_are_calm(op->began_us);
        op->work->answered(op, r);
        free(op);
    }
}

static void take_failure(struct client *c, struct op *op, enum request_failure why)
{
    struct buf text = {0};
    if (why == REQUEST_UNKNOWN && !op->is_write && c->conn->pipeline.sent_path != PATH_LOG)
        fail("client %d was told that the outcome of a read is unknown", op->client);
    trace((uint64_t)op->client << 32 ^ (uint64_t)why);
    reply_failure(&text, requests_at(c->node), why);
    say("client %d, %s: n%d fails its request %llu: %.*s", op->client, op->work->name, c->node + 1,
        (unsigned long long)op->ask_order, (int)text.len - 3, text.text + 1);
    buf_release(&text);
    op->unblocked = why == REQUEST_UNBLOCKED;
    end_op(op, why == REQUEST_UNKNOWN || why == REQUEST_UNBLOCKED ? OP_UNKNOWN : OP_REFUSED);
}

static void on_reply(struct pipeline *p, const struct request *r, const struct request_result *result)
{
    int k = ((struct conn *)p)->client;
    (void)r;
    if (k < 0 || !node_counts(&nodes[clients[k].node]))
        return;
    struct client *c = &clients[k];
    if (c->first == NULL)
        fail("client %d got an answer to nothing", k);
    if (result->failure == REQUEST_OK)
        take_outcome(c, pop(c), result->outcome);
    else
        take_failure(c, pop(c), result->failure);
    if (c->first == NULL)
        leave(k);
    node_wants_turn(c->node);
}

void clients_node_ended(int i)
{
    subscribers_leave(i);
    for (int k = 0; k < CLIENTS; k++) {
        struct client *c = &clients[k];
        if (c->conn != NULL && c->node == i)
            hang_up(k);
        if (c->calling && c->node == i)
            think(k);
        c->calling = c->calling && c->node != i;
    }
}

void clients_check_deadlines(int i)
{
    struct sim_node *n = &nodes[i];
    uint64_t now_ms = node_now_us(n) / 1000;
    for (int k = 0; k < CLIENTS; k++) {
        const struct client *c = &clients[k];
        if (c->conn == NULL || c->node != i || c->first == NULL)
            continue;
        const struct pipeline *p = &c->conn->pipeline;
        /* What it waits for it may have begun to wait for when it woke up. */
        uint64_t from_ms = c->first->deadline_ms > n->awake_ms ? c->first->deadline_ms : n->awake_ms;
        if (p->answered_ms != 0 && p->answered_ms + p->timeout_ms > from_ms)
            from_ms = p->answered_ms + p->timeout_ms;
        bool reads_long = p->long_read.request != NULL;
        for (struct op *later = c->first->next; reads_long && later != NULL; later = later->next)
            if (later->deadline_ms < now_ms) /* Replies keep their order. */
                later->deadline_ms = now_ms;
        uint64_t slack_ms = (reads_long ? LONG_READ_SLACK_MS : DEADLINE_SLACK_MS) + long_scripts_extension_ms(n);
        if (now_ms > from_ms + c->first->wait_ms + slack_ms)
            fail("client %d has had no answer from n%d since its deadline %llu ms ago", k, i + 1,
                 (unsigned long long)(now_ms - c->first->deadline_ms));
    }
}

/* ---- A run ---- */

/* Add some of the workloads from `first` on. */
static size_t draw_some(const struct workload **list, size_t n, size_t first, size_t last, enum stream chance_of,
                        unsigned share)
{
    size_t before = n;
    for (size_t i = first; i < last; i++)
        if (percent(chance_of, share))
            list[n++] = workloads[i];
    if (n == before)
        list[n++] = workloads[first + below(chance_of, last - first)];
    return n;
}

bool workload_script_may_run(void)
{
    return profile.workload != NULL ? profile.workload == &work_script : world.seed % SCRIPT_EVERY == 3;
}

/* Which workloads a run has: some of them, so that those have more clients. Those that came later are drawn apart, so
 * that runs without them are what they were; every other run that has them has no others. */
static void draw_workloads(void)
{
    static const struct workload *list[WORKLOADS_MAX];
    size_t n_all = 0;
    while (workloads[n_all] != &work_any)
        n_all++;
    size_t n = draw_some(list, 0, 0, WORKLOADS_FIRST, CHANCE_PROFILE, 45);
    if (percent(CHANCE_WORKLOADS, LATER_PERCENT)) {
        n = percent(CHANCE_WORKLOADS, 50) ? 0 : n;
        n = draw_some(list, n, WORKLOADS_FIRST, n_all, CHANCE_WORKLOADS, 30);
    }
    if (percent(CHANCE_EPHEMERAL, EPHEMERAL_PERCENT))
        list[n++] = &work_ephemeral;
    if (world.seed % PUBSUB_EVERY == 5)
        list[n++] = &work_pubsub;
    if (workload_script_may_run())
        list[n++] = &work_script;
    if (profile.crowd) { /* Only then do queues grow long enough to take more than one row. */
        list[0] = world.seed % 2 == 0 ? &work_lock : &work_list;
        n = 1;
    }
    if (nodes_have_small_budgets() && percent(CHANCE_BUDGETS, MOVE_PERCENT))
        list[n++] = &work_move;
    if (profile.jobs) {
        list[0] = (const struct workload *[]){&work_queue, &work_workflow, &work_schedule}[world.seed % 3];
        if (world.seed % 6 == 0)
            list[0] = &work_flow;
        else if (world.seed % 6 == 4)
            list[0] = &work_deploy;
        n = 1;
    } else if (percent(CHANCE_ANY, ANY_PERCENT) ||
               profile.anything) { /* It leaves nothing alone that others count on. */
        list[0] = &work_any;
        n = 1;
    } else if (profile.revoke) { /* Its users would change the revisions that others count. */
        list[0] = list[1] = &work_revoke;
        list[2] = &work_rotate;
        list[3] = &work_retry;
        n = 4;
    } else if (profile.types) { /* They share their records, and need many clients on few keys. */
        list[0] = (const struct workload *[]){&work_members, &work_zset, &work_stream}[world.seed % 3];
        n = 1;
    }
    for (size_t k = 0; k < CLIENTS; k++)
        clients[k].work = profile.workload != NULL ? profile.workload : list[k % n];
}

const struct workload *workload_named(const char *name)
{
    for (size_t i = 0; workloads[i] != &work_any; i++)
        if (strcmp(workloads[i]->name, name) == 0)
            return workloads[i];
    if (strcmp(work_script.name, name) == 0)
        return &work_script;
    if (strcmp(work_versions.name, name) == 0)
        return &work_versions;
    if (strcmp(work_machines.name, name) == 0)
        return &work_machines;
    return strcmp(work_pubsub.name, name) == 0 ? &work_pubsub : NULL;
}

bool workload_runs(const struct workload *w)
{
    for (size_t k = 0; k < CLIENTS; k++)
        if (clients[k].work == w)
            return true;
    return false;
}

void clients_begin(void)
{
    memset(clients, 0, sizeof clients);
    draw_workloads();
    for (size_t i = 0; workloads[i] != NULL; i++)
        workloads[i]->begin();
    quiet = false;
    held_until_us = 0;
    calm_us = UINT64_MAX;
    answers = order = 0;
    for (int k = 0; k < CLIENTS; k++) {
        clients[k].last = &clients[k].first;
        think(k);
    }
}

void clients_use_node(int i)
{
    only_node = i;
}

void clients_hold(uint64_t us)
{
    held_until_us = world.now_us + us;
}

/* That a healed cluster answers does not take more to see, and most of a run's time went into it. */
void clients_ease(void)
{
    held_until_us = 0;
    if (profile.think_us < EASY_THINK_US)
        profile.think_us = EASY_THINK_US;
}

void clients_quiet(void)
{
    quiet = true;
}

bool clients_are_quiet(void)
{
    return quiet;
}

void clients_calm(void)
{
    calm_us = world.now_us;
    memset(calm_writes, 0, sizeof calm_writes);
    for (int i = 0; i < n_nodes; i++)
        calm_writes[i].life = nodes[i].life;
}

void clients_check_nodes(void)
{
    for (int i = 0; i < n_nodes; i++)
        if (node_counts(&nodes[i]) && calm_writes[i].life == nodes[i].life && members_count(i) && checks_caught_up(i) &&
            calm_writes[i].asked >= CALM_WRITES_MIN && calm_writes[i].done == 0)
            fail("n%d has been asked for %llu writes since all is calm, and has done none", i + 1,
                 (unsigned long long)calm_writes[i].asked);
}

bool clients_are_calm(uint64_t since_us)
{
    return calm_us != UINT64_MAX && since_us >= calm_us; /* Early in a run, since_us may have wrapped around. */
}

bool clients_expect_prompt_nodes(uint64_t since_us)
{
    return clients_are_calm(since_us) && profile.backlog_bytes == 0;
}

/* Some limits and breakers, and one counter, have a long TTL. */
static uint64_t n_that_may_last(int node)
{
    return response_int(response_of_state(node, "EXISTS n-window n-gcra n-window-short n-gcra-short k0 k1 c1"));
}

/* What is due is really gone, not only hidden from those who ask. */
static void check_overdue(int node)
{
    uint64_t n = store_keys_with_ttl(nodes[node].cluster->store);
    if (n > 0 && n > n_that_may_last(node))
        fail("n%d still has %llu keys whose time was over long ago", node + 1,
             (unsigned long long)(n - n_that_may_last(node)));
    if (response_of_state(node, "SESSION LIST").head.n != 0)
        fail("nobody has renewed a session for long, and n%d still has some", node + 1);
}

static void finish_workload(const struct workload *w)
{
    if (w->finish != NULL)
        w->finish();
    for (int i = 0; i < n_nodes && w->check_node != NULL; i++)
        if (node_is_judged(i))
            w->check_node(i);
}

void clients_finish(void)
{
    for (int k = 0; k < CLIENTS; k++)
        if (clients[k].conn != NULL)
            fail("client %d never had an answer", k);
    for (int i = 0; i < n_nodes; i++)
        if (node_is_judged(i))
            check_overdue(i);
    for (size_t i = 0; workloads[i] != NULL; i++)
        if (workload_runs(workloads[i]))
            finish_workload(workloads[i]);
}

void clients_end(void)
{
    for (int k = 0; k < CLIENTS; k++)
        if (clients[k].conn != NULL)
            hang_up(k);
}

/* ---- For workloads ---- */

struct bytes padded(uint64_t number)
{
    static char text[4096];
    size_t len = (size_t)snprintf(text, sizeof text, "%llu ", (unsigned long long)number);
    size_t more = below(CHANCE_CLIENTS, profile.value_bytes);
    memset(text + len, 'x', more);
    return bytes_at(text, len + more);
}

const struct conn_calls clients_conns = {.message = subscriber_message, .missed_messages = subscriber_missed_messages};
