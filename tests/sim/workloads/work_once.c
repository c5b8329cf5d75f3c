/* work_once.c - ONCE: each client counts on a key of its own through a session, one serial for each step, and asks
 * again for a step, through any node, until it is told. So serial n answers n, however often it is asked.
 *   - a step is done once, and a repeat gets the first answer, until the client has acknowledged it;
 *   - what has been acknowledged is refused;
 *   - a session does not end before its time to live is over;
 *   - at the end each key holds the steps that were told, and at most the one that was not, on every node. */
#include "tests/sim/workloads/workload.h"

#define REPEAT_MAX 50 /* Far fewer than a session remembers. */

enum { OPEN, STEP, REPEAT };

static struct counter {
    uint64_t session; /* 0: none. */
    uint64_t ttl_ms, renewed_us;
    uint64_t told;       /* Serials up to here have been answered. */
    uint64_t acked;      /* The highest acknowledgement that was asked for, */
    uint64_t acked_told; /* and that was answered. */
    bool pending;        /* told + 1 has been asked. */
} counters[CLIENTS];

/* What a key holds when its session is over. */
static struct result {
    int client;
    uint64_t session, least, most;
} *results;
static size_t n_results, cap;

static void begin(void)
{
    memset(counters, 0, sizeof counters);
    n_results = 0;
}

static void put_result(int client)
{
    const struct counter *c = &counters[client];
    must_reserve(&results, &cap, n_results + 1);
    results[n_results++] = (struct result){client, c->session, c->told, c->told + c->pending};
}

static void choose_step(struct op *op, struct counter *c)
{
    op->kind = STEP;
    op->key = c->told + 1;
    if (!c->pending && percent(CHANCE_CLIENTS, 30)) /* What a repeat says beside its serial is not looked at. */
        c->acked = c->told;
    op->value = c->acked;
    c->pending = true;
}

static void choose(struct op *op)
{
    struct counter *c = &counters[op->client];
    op->is_write = true;
    if (c->session == 0) {
        op->kind = OPEN;
        op->value = between(CHANCE_CLIENTS, 300, 1200);
    } else if (c->told == 0 || percent(CHANCE_CLIENTS, 75)) {
        choose_step(op, c);
    } else {
        uint64_t first = c->told > REPEAT_MAX ? c->told - REPEAT_MAX : 1;
        op->kind = REPEAT;
        op->key = between(CHANCE_CLIENTS, first, c->told);
        op->floor = c->acked_told; /* Serials up to here are to be refused. */
    }
}

static long encode(const struct op *op, struct buf *buf)
{
    const char *session = digits(counters[op->client].session), *serial = digits(op->key);
    if (op->kind == OPEN)
        return words_format(buf, "SESSION OPEN TTL %s", digits(op->value));
    if (op->kind == REPEAT)
        return words_format(buf, "ONCE %s %s INCRBY o%d.%s 1", session, serial, op->client, session);
    return words_format(buf, "ONCE %s %s ACK %s INCRBY o%d.%s 1", session, serial, digits(op->value), op->client,
                        session);
}

static void session_over(const struct op *op)
{
    struct counter *c = &counters[op->client];
    if (world.now_us < c->renewed_us + shortest_us(c->ttl_ms) - 2000)
        fail("session %llu was to live for %llu ms from %.3f on, and is gone", (unsigned long long)c->session,
             (unsigned long long)c->ttl_ms, (double)c->renewed_us / 1e3);
    put_result(op->client);
    tally("once: sessions expired", 1);
    *c = (struct counter){0};
}

static void take_number(const struct op *op, struct counter *c, int64_t n)
{
    if (n != (int64_t)op->key)
        fail("serial %llu of session %llu was done %s: its answer is %lld", (unsigned long long)op->key,
             (unsigned long long)c->session, n > (int64_t)op->key ? "more than once" : "in vain", (long long)n);
    if (op->kind == REPEAT && op->key <= op->floor)
        fail("serial %llu of session %llu was acknowledged, and is answered", (unsigned long long)op->key,
             (unsigned long long)c->session);
    c->renewed_us = op->began_us;
    tally("once: retries", op->kind == REPEAT);
    if (op->kind == REPEAT)
        return;
    tally("once: steps", 1);
    c->told = op->key;
    c->acked_told = op->value;
    c->pending = false;
}

static void answered(struct op *op, struct response r)
{
    struct counter *c = &counters[op->client];
    if (op->kind == OPEN && r.head.tag == OUTCOME_INT)
        *c = (struct counter){.session = (uint64_t)r.head.n, .ttl_ms = op->value, .renewed_us = op->began_us};
    else if (response_is_refusal(r, REFUSAL_SESSION_EXPIRED))
        session_over(op);
    else if (op->kind == REPEAT && response_is_refusal(r, REFUSAL_SERIAL_PAST) && op->key <= c->acked)
        c->renewed_us = op->began_us;
    else if (op->kind != OPEN && r.head.tag == OUTCOME_INT)
        take_number(op, c, r.head.n);
    else
        fail("serial %llu of session %llu was answered with '%c' %lld", (unsigned long long)op->key,
             (unsigned long long)c->session, (int)r.head.tag, (long long)r.head.n);
}

static void finish(void)
{
    for (int k = 0; k < CLIENTS; k++)
        if (counters[k].session != 0)
            put_result(k);
}

static void check_node(int node)
{
    for (const struct result *r = results; r < results + n_results; r++) {
        uint64_t n = response_value(response_of_state(node, "GET o%d.%s", r->client, digits(r->session)));
        if (n < r->least || n > r->most)
            fail("n%d has %llu steps of session %llu, which were %llu to %llu", node + 1, (unsigned long long)n,
                 (unsigned long long)r->session, (unsigned long long)r->least, (unsigned long long)r->most);
    }
}

const struct workload work_once = {
    "once", 1, begin, choose, encode, answered, .finish = finish, .check_node = check_node};
