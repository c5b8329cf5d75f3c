/* sweep_conn.c - a client's session with a whole node whose request path finds no memory at any one call: each request
 * gets its usual reply, or is rejected with nothing done, or the connection ends. The node keeps running. */
#include "node/server/conn/conn_internal.h"
#include "node/server/requests/requests_internal.h"
#include "node/server/member/node.h"
#include "tests/sim/os/loop.h"
#include "tests/sim/os/wrap.h"
#include "tests/support/wire_expect.h"
#include "tests/sweep/sweep.h"
#include <stdcountof.h>

struct exchange {
    const char *bytes;
    bool varies; /* The answer is not the same each time. */
    char *want;  /* Learned from a session in which nothing fails. */
    size_t want_len;
};

static const struct testbed_options one_node = {.seed = 1, .n_nodes = 1};
static char big_set[100000];
static struct exchange script[] = {
    {"SET a 1\r\n"},
    {"GET a\r\n"},
    {"*3\r\n$3\r\nSET\r\n$1\r\nb\r\n$5\r\nhello\r\n"},
    {"MSET c 3 d 4 \"e e\" 'five'\r\n"},
    {"MGET a b c d \"e e\" none\r\n"},
    {"INCR a\r\n"},
    {"INCRBY a 5\r\n"},
    {big_set},
    {"GET big\r\n"},
    {"SET a\r\n"},
    {"NOSUCH thing\r\n"},
    {"KEYS *\r\n"},
    {"CLIENT SETNAME somebody\r\n"},
    {"CLIENT GETNAME\r\n"},
    {"COMMAND COUNT\r\n"},
    {"COMMAND INFO get set\r\n"},
    {"CONFIG GET max*\r\n"},
    {"CONFIG SET client_idle_s 100\r\n"},
    {"INFO\r\n", true},
    {"CLIENT LIST\r\n", true},
    {"COMMAND DOCS\r\n"},
    {"RPUSH list a b c\r\n"},
    {"LRANGE list 0 -1\r\n"},
    {"HSET hash f v g w\r\n"},
    {"HGETALL hash\r\n"},
    {"HSCAN hash 0\r\n"},
    {"EVAL \"return redis.call('GET',KEYS[1])\" 1 a\r\n"},
    {"SCRIPT LOAD \"return 1\"\r\n"},
    {"SESSION OPEN NAME sweep\r\n"},
    {"LOCK ACQUIRE lock 999999 TTL 5000\r\n"},
    {"LOCK LIST\r\n"},
    {"LIMIT rate ALGO gcra RATE 5 PER 1000 BURST 3\r\n", true},
    {"BREAKER circuit STATE\r\n"},
    {"PUBLISH channel message\r\n"},
    {"HISTORY a FROM 100000\r\n", true},
    {"HELLO 3\r\n", true},
    {"GET none\r\n"},
    {"HGETALL hash\r\n"},
    {"SUBSCRIBE channel\r\n"},
    {"UNSUBSCRIBE channel\r\n"},
};
#define SCRIPT_N countof(script)

/* ---- Where allocations fail ---- */

static bool may_fail;

/* Returns the earlier value. */
static bool set_may_fail(bool now)
{
    bool before = may_fail;
    if (now && !before)
        failing_resume();
    if (before && !now)
        failing_pause();
    may_fail = now;
    return before;
}

static void restore_may_fail(const bool *before)
{
    set_may_fail(*before);
}

/* Until the end of the block. */
#define MAY_FAIL(now) [[gnu::cleanup(restore_may_fail), maybe_unused]] const bool before = set_may_fail(now)

#define BOUND(now, type, name, parameters, arguments)                                                                  \
    WRAPPED(name);                                                                                                     \
    type __wrap_##name parameters                                                                                      \
    {                                                                                                                  \
        MAY_FAIL(now);                                                                                                 \
        return __real_##name arguments;                                                                                \
    }

/* Allocations fail inside these functions of the request path. */
BOUND(true, int, conn_accept, (struct server * s, uv_stream_t *listener, bool tls_only), (s, listener, tls_only))
BOUND(true, bool, conn_tick, (struct conn * c), (c))
BOUND(true, void, conn_cron, (struct conn * c, uint64_t now_ms), (c, now_ms))
BOUND(true, void, batch_answer, (struct requests * q, struct batch *b, struct bytes outcomes, uint64_t at_us),
      (q, b, outcomes, at_us))
BOUND(true, void, requests_flush, (struct requests * q), (q))
BOUND(true, void, listeners_end, (struct listeners * l, uint64_t own_seq), (l, own_seq))

/* Raft and the store have their own sweeps, and a node may exit when they lack memory. */
BOUND(false, void, proposer_flush, (struct requests * q), (q))
BOUND(false, void, node_keep_alive, (struct node * n), (n))
BOUND(false, int, store_read_within,
      (struct store * s, const uint8_t *command, size_t len, uint64_t now_ms, uint64_t limit, struct outcome_buf *out,
       struct store_read_result *ret),
      (s, command, len, now_ms, limit, out, ret))

/* The simulator itself. */
BOUND(false, struct handle *, handle_new, (uv_loop_t * loop, void *uv, uv_handle_type type), (loop, uv, type))
BOUND(false, int, uv_try_write, (uv_stream_t * s, const uv_buf_t *bufs, unsigned n), (s, bufs, n))
BOUND(false, int, uv_write, (uv_write_t * w, uv_stream_t *s, const uv_buf_t *bufs, unsigned n, uv_write_cb done),
      (w, s, bufs, n, done))
BOUND(false, struct event *, world_in, (uint64_t us, int node, void (*run)(struct event *e)), (us, node, run))
BOUND(false, struct event *, world_in_with,
      (uint64_t us, int node, void (*run)(struct event *e), uint64_t a, uint64_t b), (us, node, run, a, b))

/* Allocations also fail in the callbacks for input. A single node reads only from clients, so there is one pair. */
static uv_alloc_cb nodes_on_alloc;
static uv_read_cb nodes_on_read;

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    MAY_FAIL(true);
    nodes_on_alloc(handle, suggested, buf);
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
    MAY_FAIL(true);
    nodes_on_read(stream, n, buf);
}

WRAPPED(uv_read_start);
int __wrap_uv_read_start(uv_stream_t *stream, uv_alloc_cb alloc, uv_read_cb read)
{
    nodes_on_alloc = alloc;
    nodes_on_read = read;
    return __real_uv_read_start(stream, on_alloc, on_read);
}

/* ---- Talking ---- */

/* The length of the first whole reply; 0: the connection ended before. */
static size_t reply_len(struct wire *c)
{
    struct resp_scan scan = {0};
    for (;;) {
        enum resp_value_status status = resp_value_scan(&scan, c->in.text, c->in.len);
        assert_int_not_equal(status, RESP_VALUE_BROKEN);
        if (status == RESP_VALUE_DONE)
            return scan.pos;
        if (!wire_need(c, c->in.len + 1)) {
            if (!c->has_ended)
                fail_msg("call %" PRIu64 " failed, and a request is neither answered nor cut off", sweep_plan.nth);
            return 0;
        }
    }
}

static bool is_no_memory(const struct wire *c, size_t len)
{
    static const char word[] = "-OVERLOADED ";
    return len > sizeof word && memcmp(c->in.text, word, sizeof word - 1) == 0;
}

static void assert_answer(const struct wire *c, const struct exchange *r, size_t len)
{
    bool right = r->varies ? c->in.text[0] != '-' : len == r->want_len && memcmp(c->in.text, r->want, len) == 0;
    if (!right)
        fail_msg("call %" PRIu64 " failed, and %.40s is answered by %.*s", sweep_plan.nth, r->bytes,
                 (int)(len < 200 ? len : 200), c->in.text);
}

/* False: the connection ended. */
static bool ask(struct wire *c, const struct exchange *r)
{
    wire_send_text(c, r->bytes);
    size_t len = reply_len(c);
    if (len == 0)
        return false;
    if (!is_no_memory(c, len)) {
        assert_answer(c, r, len);
        wire_consume(c, len);
        return true;
    }
    wire_consume(c, len); /* Refused, so nothing was done: now it is done for the first time. */
    failing_pause();
    wire_send_text(c, r->bytes);
    len = reply_len(c);
    failing_resume();
    if (len == 0)
        return false;
    assert_answer(c, r, len);
    wire_consume(c, len);
    return true;
}

static void learn(void)
{
    testbed_begin(&one_node);
    struct wire *c = wire_open(0);
    for (size_t i = 0; i < SCRIPT_N; i++) {
        wire_send_text(c, script[i].bytes);
        script[i].want_len = reply_len(c);
        assert_true(script[i].want_len > 0);
        script[i].want = malloc(script[i].want_len);
        assert_non_null(script[i].want);
        memcpy(script[i].want, c->in.text, script[i].want_len);
        wire_consume(c, script[i].want_len);
    }
    wire_close(c);
    testbed_end();
}

static void session(void)
{
    struct wire *c = wire_open(0);
    bool open = true;
    for (size_t i = 0; i < SCRIPT_N && open; i++)
        open = ask(c, &script[i]);
    wire_close(c);
    testbed_run_ms(WIRE_SETTLE_MS);
}

/* All at once: the answers that come are those wanted, or refusals, in order. */
static void pipeline(void)
{
    struct wire *c = wire_open(0);
    for (int i = 0; i < 200; i++)
        wire_send_text(c, "ECHO 12345678901234567890\r\n");
    for (int i = 0; i < 200; i++) {
        size_t len = reply_len(c);
        if (len == 0)
            break;
        if (!is_no_memory(c, len))
            assert_memory_equal(c->in.text, "$20\r\n12345678901234567890\r\n", len);
        wire_consume(c, len);
    }
    wire_close(c);
    testbed_run_ms(WIRE_SETTLE_MS);
}

/* ---- Transactions ---- */

static const char *const transaction[] = {"WATCH seen\r\n",         "MULTI\r\n",      "INCR one\r\n",
                                          "SET other 1 EX 100\r\n", "GET none\r\n",   "CLIENT GETNAME\r\n",
                                          "INCR two\r\n",           "LPUSH one x\r\n"};
#define TRANSACTION_N countof(transaction)
static const char parts[] = "*6\r\n:1\r\n+OK\r\n$-1\r\n$-1\r\n:1\r\n-WRONGTYPE ";

/* Done is all of it, and only when nothing of it was refused. False: the connection ended, or it was refused. */
static bool exec(struct wire *c)
{
    bool refused = false;
    for (size_t i = 0; i < TRANSACTION_N; i++) {
        wire_send_text(c, transaction[i]);
        size_t len = reply_len(c);
        if (len == 0)
            return false;
        refused = refused || c->in.text[0] == '-';
        wire_consume(c, len);
    }
    wire_send_text(c, "EXEC\r\n");
    size_t len = reply_len(c);
    bool done = len > 0 && c->in.text[0] == '*';
    if (len > 0 && (refused ? done : !done && !is_no_memory(c, len)))
        fail_msg("call %" PRIu64 " failed, and EXEC is answered by %.*s", sweep_plan.nth, (int)len, c->in.text);
    if (done)
        assert_memory_equal(c->in.text, parts, sizeof parts - 1);
    wire_consume(c, len);
    return done;
}

static void transact(void)
{
    struct wire *c = wire_open(0);
    bool done = exec(c), ended = c->has_ended;
    wire_close(c);
    testbed_run_ms(WIRE_SETTLE_MS);
    failing_pause();
    c = wire_open(0);
    wire_send_text(c, "MGET one two\r\n");
    if (done || (ended && wire_need(c, 6) && c->in.text[4] == '$' && c->in.text[5] == '1'))
        wire_expect(c, "*2\r\n$1\r\n1\r\n$1\r\n1\r\n");
    else
        wire_expect(c, "*2\r\n$-1\r\n$-1\r\n");
    wire_close(c);
    failing_resume();
}

static void assert_serves(void)
{
    struct wire *c = wire_open(0);
    wire_send_text(c, "SET after 1\r\nGET after\r\n");
    wire_expect(c, "+OK\r\n$1\r\n1\r\n");
    wire_close(c);
}

static void scenario(void)
{
    testbed_begin(&one_node);
    sweep_arm();
    session();
    transact();
    pipeline();
    sweep_disarm();
    assert_serves();
    testbed_end();
}

TEST(memory)
{
    sweep(FAILING_MEMORY, 1, 20, scenario);
}

int main(void)
{
    strcpy(big_set, "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$90000\r\n");
    memset(big_set + strlen(big_set), 'x', 90000);
    strcat(big_set, "\r\n");
    disks_init();
    failing_pause(); /* Until set_may_fail(). */
    learn();
    int failed = unit_run(NULL, NULL);
    for (size_t i = 0; i < SCRIPT_N; i++)
        free(script[i].want);
    return failed;
}
