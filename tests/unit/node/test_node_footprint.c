/* test_node_footprint.c - a command that would change too much data stops soon after the limit, and changes nothing. */
#include "tests/support/job_words.h"
#include "store/context/footprint.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define ELEMENTS 6000
#define STRIDE 20                   /* Between two elements that a command names. */
#define OVERSHOOT_BYTES (100 << 10) /* One more step of a loop. */
#define LINE_BYTES 16384
#define SCRIPT(call) "EVAL redis.call('SET','before',1);redis.pcall(" call ",unpack(ARGV)) 0"

/* The command is `head`, followed by many numbers, each with the text before and after it. */
static const struct heavy {
    const char *head, *before, *after;
} heavies[] = {
    {"COPY list to", ""},
    {"COPY hash to", ""},
    {"COPY set to", ""},
    {"COPY zset hash REPLACE", ""},
    {"COPY stream to", ""},
    {"LREM list 0 x", ""},
    {"HSET hash", " ", " v"},
    {"HDEL hash", " ", ""},
    {"SADD set", " new", ""},
    {"SREM set", " ", ""},
    {"SPOP set 500", ""},
    {"ZADD zset", " 0 ", ""},
    {"ZREM zset", " ", ""},
    {"ZPOPMIN zset 200", ""},
    {"ZMPOP 1 zset MAX COUNT 200", ""},
    {"BZMPOP 0 1 zset MAX COUNT 200", ""},
    {"ZREMRANGEBYRANK zset 10 4000", ""},
    {"ZRANGESTORE to zset 0 -1", ""},
    {"ZUNIONSTORE zset 2 zset set", ""},
    {"SUNIONSTORE to set", ""},
    {"SORT list ALPHA STORE to", ""},
    {"XDEL stream", " ", "-1"},
    {"XACK stream g", " ", "-1"},
    {"XCLAIM stream g other 0", " ", "-1"},
    {"XGROUP DELCONSUMER stream g c", ""},
    {SCRIPT("'LTRIM','list',1,1"), ""},
    {SCRIPT("'DEL'"), " k", ""},
    {SCRIPT("'MSET'"), " k", " v"},
    {SCRIPT("'HDEL','hash'"), " ", ""},
    {"EVAL for\ni=1,300\ndo\nredis.call('PUBLISH','c',('x'):rep(999))end 0", ""},
};

static void fill(struct coord *f, const char *head)
{
    for (int i = 0; i < ELEMENTS; i++) {
        if (strstr(head, "list") != NULL)
            run(f, "RPUSH list x %040d", i);
        if (strstr(head, "hash") != NULL)
            run(f, "HSET hash %040d %040d", i, i);
        if (strstr(head, " set") != NULL)
            run(f, "SADD set %040d", i);
        if (strstr(head, "zset") != NULL)
            run(f, "ZADD zset %d %040d", i, i);
        if (strstr(head, "stream") != NULL) {
            run(f, "XADD stream %d-1 f %040d", i, i);
            run(f, "XGROUP CREATE stream g 0");
            run(f, "XREADGROUP GROUP g %c STREAMS stream >", "cd"[i % 2]);
        }
        if (i % STRIDE == 0)
            run(f, "SETRANGE k%040d 1000 x", i);
    }
}

static struct buf encode(const struct heavy *h)
{
    static struct bytes words[LINE_BYTES / 2];
    char line[LINE_BYTES], *rest = line;
    struct buf b = {0};
    size_t len = (size_t)sprintf(line, "%s", h->head), n = 0;
    for (int i = 0; h->after != NULL && i < ELEMENTS; i += STRIDE)
        len += (size_t)snprintf(line + len, sizeof line - len, "%s%040d%s", h->before, i, h->after);
    for (char *word; (word = strsep(&rest, " ")) != NULL; n++)
        words[n] = bytes_of_text(word);
    words_encode(&b, words, n, WALL_MS, 1);
    return b;
}

/* A script needs its dry run, so its limit comes from the header of a batch. */
static bool run_script_within(struct coord *f, const struct command *c, size_t limit)
{
    struct buf b = {0};
    enum store_applied applied;
    batch_begin(&b, 0, 0, 0);
    command_add(&b, c->op, c->flags, c->nums, c->n_nums, c->args, c->n_args);
    batch_set_count(b.base, 1);
    batch_set_value_max(b.base, 4096);
    batch_set_change_max(b.base, limit);
    f->out.len = 0;
    assert_int_equal(leader_apply(f->store, store_applied(f->store) + 1, 1, b.base, b.len, &f->out, &applied), 0);
    buf_release(&b);
    return f->out.base[0] != OUTCOME_REFUSAL;
}

static bool run_within(struct coord *f, const struct command *c, size_t limit)
{
    if (c->op == OP_EVAL)
        return run_script_within(f, c, limit);
    struct op_context context = store_context(f->store, &f->out, f->clock_ms);
    context.ready = &f->store->ready;
    footprint_begin(&context, 0);
    context.footprint.max = limit;
    f->out.len = 0;
    op_run(&context, c);
    assert_int_equal(store_check_run(f->store, &f->out), 0);
    return f->out.base[0] != OUTCOME_REFUSAL;
}

static bool is_result_too_large(const struct outcome_buf *out)
{
    return outcome_is_refusal(out->base, out->len, REFUSAL_RESULT_TOO_LARGE) ||
           outcome_is_refusal(out->base, out->len, REFUSAL_SORT_TOO_LARGE);
}

static void check_heavy(struct coord *f, const struct heavy *h)
{
    struct buf encoded = encode(h);
    struct command c = {0};
    size_t used, limit = 15000;
    assert_int_equal(command_decode(encoded.base, encoded.len, &c, &used), 0);
    fill(f, h->head);
    if (c.op == OP_EVAL)
        run(f, "SCRIPT LOAD %.*s", (int)c.args[0].len, c.args[0].base);
    assert_int_equal(store_flush_now(f->store), 0);
    for (uint64_t before = store_fingerprint(f->store); !run_within(f, &c, limit); limit += limit / 2) {
        bool exceeds_budget = c.op == OP_EVAL && strstr(coord_text(f), "exceed the memory budget") != NULL;
        if (!is_result_too_large(&f->out) && !exceeds_budget) /* The budget derives from the same limit. */
            assert_contains(coord_text(f), c.op == OP_EVAL ? "changed too much data" : "!129");
        if (store_fingerprint(f->store) != before || store_dirty_bytes(f->store) > 3 * limit / 2 + OVERSHOOT_BYTES)
            fail_msg("%s: %zu bytes are dirty at a limit of %zu", h->head, store_dirty_bytes(f->store), limit);
    }
    if (limit < 50000)
        fail_msg("%s succeeded at a limit of %zu", h->head, limit);
    run(f, "FLUSHALL");
    command_release(&c);
    buf_release(&encoded);
}

TEST(a_command_can_be_stopped_at_any_point)
{
    coord_raise_level(*state, LEVEL_FOURTH);
    for (size_t i = 0; i < countof(heavies); i++)
        check_heavy(*state, &heavies[i]);
}

static void push_mebibytes(struct coord *f, int n)
{
    for (int i = 0; i < n; i++)
        run(f, "EVAL redis.call('RPUSH','huge',('x'):rep(1024):rep(1024)) 0");
}

TEST(the_limit_begins_at_level_four)
{
    struct coord *f = *state;
    push_mebibytes(f, 65);
    assert_string_equal(run(f, "COPY huge to"), "1");
    coord_raise_level(f, LEVEL_FOURTH);
    assert_string_equal(run(f, "COPY huge to REPLACE"), "!129 67108864");
    run(f, "FLUSHALL");
}

TEST(waiters_beyond_the_limit_are_unblocked)
{
    if (test_skips_large_cases())
        skip();
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_FOURTH);
    push_mebibytes(f, 70);
    for (int i = 0; i < 70; i++)
        block(run(f, "BLPOP awaited 0"));
    run(f, "RENAME huge awaited");
    assert_contains(f->events, "wait-ended");
    assert_in_range(atoi(run(f, "LLEN awaited")), 6, 8);
}

TEST(large_rows_displace_small_ones_from_the_cache)
{
    struct coord *f = *state;
    f->options.cache_bytes = 4 << 20;
    push_mebibytes(f, 32);
    coord_reopen(f);
    for (int i = 0; i < 10000; i++)
        run(f, "SET k%d v", i);
    assert_string_equal(run(f, "LPOS huge absent"), "nil");
    assert_in_range(store_cache_bytes(f->store), 0, 2 * f->options.cache_bytes);
}

/* Looks up n values in turn, 30 times. */
static const char *cycle(struct coord *f, int n)
{
    return run(f, "EVAL for\ti=1,%d\tdo\tredis.call('STRLEN','s'..i%%%d)end\treturn(1) 0", 30 * n, n);
}

TEST(rereading_more_values_than_the_limit_costs_work)
{
    if (test_skips_large_cases())
        skip();
    struct coord *f = *state;
    f->options.cache_bytes = 128 << 20;
    coord_reopen(f);
    for (int i = 0; i < 70; i++)
        run(f, "EVAL redis.call('SET',KEYS[1],('x'):rep(1024):rep(1024)) 1 s%d", i);
    assert_string_equal(cycle(f, 70), "1");
    coord_raise_level(f, LEVEL_FOURTH);
    assert_string_equal(cycle(f, 60), "1");
    assert_contains(cycle(f, 70), "script stopped");
    assert_string_equal(run(f, "EVAL for\ti=0,6999\tdo\tredis.call('STRLEN','s'..math.floor(i/100))end\treturn(1) 0"),
                        "1");
    run(f, "FLUSHALL");
}

int main(void)
{
    return unit_run(job_words_setup, coord_teardown);
}
