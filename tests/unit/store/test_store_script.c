/* test_store_script.c - scripts inside the state: the same everywhere, bounded, and without a trace when a bound stops
 * them. The host here knows a handful of commands, which is all the state needs to be told. */
#include "tests/support/store_fixture.h"
#include "tests/support/leader_apply.h"
#include "store/script/frozen/dialect.h"
#include "store/script/script.h"
#include "store/store_internal.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"
#include <stdcountof.h>
#include <strings.h>

/* ---- A host ---- */

static const struct host_row {
    const char *name;
    enum command_op op;
    size_t n_args;
    bool writes;
    int64_t nums[3];
    uint8_t n_nums;
    uint16_t flags;
} host_rows[] = {
    {"set", OP_SET, 2, true, {0}, 0, 0},
    {"get", OP_GET, 1, false, {0}, 0, 0},
    {"incr", OP_INCRBY, 1, true, {1}, 1, 0},
    {"del", OP_DEL, 1, true, {0}, 0, 0},
    {"append", OP_APPEND, 2, true, {0}, 0, 0},
    {"rename", OP_RENAME, 2, true, {0}, 0, 0},
    {"keys", OP_KEYS, 1, false, {0}, 0, 0},
    {"soon", OP_EXPIRE, 1, true, {5000, 1}, 2, 0},
    {"persist", OP_PERSIST, 1, true, {0}, 0, 0},
    {"flushall", OP_FLUSHALL, 0, true, {0}, 0, 0},
    {"tenth", OP_LINDEX, 1, false, {9}, 1, 0},
    {"lcs", OP_LCS, 2, false, {1}, 1, 0},
    {"first", OP_SCAN, 1, false, {0, 10, -1}, 3, 0},
};

static enum script_verdict host_encode(const struct script_request *r, struct buf *ret, bool *ret_writes,
                                       char error[SCRIPT_ERROR_MAX])
{
    (void)error;
    for (size_t i = 0; i < countof(host_rows); i++) {
        const struct host_row *row = &host_rows[i];
        if (strlen(row->name) != r->args[0].len ||
            strncasecmp(row->name, (const char *)r->args[0].base, r->args[0].len) != 0)
            continue;
        if (r->n != row->n_args + 1)
            return SCRIPT_ARITY;
        *ret_writes = row->writes;
        command_add(ret, row->op, row->flags, row->nums, row->n_nums, r->args + 1, (uint32_t)row->n_args);
        return SCRIPT_ENCODED;
    }
    return SCRIPT_UNKNOWN;
}

static void host_words(const struct outcome *refusal, unsigned level, char text[SCRIPT_ERROR_MAX])
{
    (void)level;
    snprintf(text, SCRIPT_ERROR_MAX, "ERR refused %d", (int)refusal->n);
}

static const struct script_host host = {.encode = host_encode, .words = host_words};

/* ---- Stores ---- */

struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    struct outcome_buf out;
    uint64_t clock_ms;
    char text[8192];
};

static void open_one(struct fixture *f)
{
    char error[256];
    struct store_options options = fixture_options(f->dir);
    options.script_host = &host;
    if (store_open(&options, error, &f->store) != 0)
        fail_msg("%s", error);
}

static struct fixture *fixture_new(void)
{
    struct fixture *f = calloc(1, sizeof *f);
    fixture_dir(f->dir);
    open_one(f);
    f->clock_ms = 1000;
    return f;
}

static void fixture_free(struct fixture *f)
{
    store_abandon(f->store);
    outcome_buf_release(&f->out);
    fixture_remove_dir(f->dir);
    free(f);
}

static int setup(void **state)
{
    *state = fixture_new();
    return 0;
}

static int teardown(void **state)
{
    fixture_free(*state);
    return 0;
}

/* The outcome as text: 5 'bulk' +status !refusal [parts] nil */
static size_t show(struct fixture *f, size_t at)
{
    struct outcome o;
    size_t used = outcome_next(f->out.base + at, f->out.len - at, &o), len = strlen(f->text);
    char *to = f->text + len;
    size_t room = sizeof f->text - len;
    assert_true(used > 0);
    at += used;
    if (o.tag == OUTCOME_NIL)
        snprintf(to, room, "nil");
    else if (o.tag == OUTCOME_OK)
        snprintf(to, room, "+OK");
    else if (o.tag == OUTCOME_INT)
        snprintf(to, room, "%" PRId64, o.n);
    else if (o.tag == OUTCOME_ARRAY) {
        strcat(f->text, "[");
        for (int64_t i = 0; i < o.n; i++) {
            strcat(f->text, i > 0 ? " " : "");
            at = show(f, at);
        }
        strcat(f->text, "]");
    } else
        snprintf(to, room, "%s%.*s%s",
                 o.tag == OUTCOME_BULK     ? "'"
                 : o.tag == OUTCOME_SIMPLE ? "+"
                                           : "!",
                 (int)o.len, o.bytes, o.tag == OUTCOME_BULK ? "'" : "");
    return at;
}

static const char *outcome_text(struct fixture *f)
{
    f->text[0] = '\0';
    assert_int_equal(show(f, 0), f->out.len);
    return f->text;
}

static const char *apply(struct fixture *f, enum command_op op, uint16_t flags, const struct bytes *args,
                         uint32_t n_args)
{
    struct buf b = {0};
    enum store_applied what;
    int64_t nums[] = {1700000000123, 42};
    batch_begin(&b, 0, 0, 0);
    batch_set_count(b.base, 1);
    batch_stamp(b.base, f->clock_ms);
    command_add(&b, op, flags, nums, 2, args, n_args);
    f->out.len = 0;
    assert_int_equal(leader_apply(f->store, store_applied(f->store) + 1, 1, b.base, b.len, &f->out, &what), 0);
    buf_release(&b);
    return outcome_text(f);
}

static const char *eval(struct fixture *f, const char *source)
{
    struct bytes args[] = {bytes_of_text(source), bytes_of_text("1"), bytes_of_text("key"), bytes_of_text("arg")};
    return apply(f, OP_EVAL, 0, args, 4);
}

/* An error ends with where it was. */
static void expect_at(struct fixture *f, int line, const char *source, const char *want)
{
    const char *got = eval(f, source);
    if (strncmp(got, want, strlen(want)) != 0 || (*want != '!' && strcmp(got, want) != 0))
        fail_msg("line %d: %s\n gives %s,\n  not %s", line, source, got, want);
}
#define EXPECT(source, want) expect_at(f, __LINE__, source, want)

/* ---- The same everywhere ---- */

static const char *const busy_scripts[] = {
    "local t = {} for i = 1, 2000 do t['k' .. i] = {i} end return #KEYS",
    "for i = 1, 50 do redis.call('set', 'a' .. i, string.rep('x', i)) end return redis.call('keys', 'a*')",
    "local t = {} for i = 1, 300 do t[i] = math.random(1000) end table.sort(t) return table.concat(t, ',')",
    "local s = '' for k, v in pairs({z = 1, a = 2, [3] = 'x', [1] = 'y', [true] = 0}) do s = s .. tostring(k) .. "
    "tostring(v) end "
    "redis.call('append', 'log', s) return s",
    "error('on purpose')",
    "local t = setmetatable({}, {__mode = 'k'}) for i = 1, 1000 do t[{}] = 1 end return 1",
    "while true do end",
    "redis.call('set', 'gone', 1) return string.rep('x', 50000000) .. string.rep('y', 50000000)",
};
#define BUSY_N countof(busy_scripts)

TEST(same_on_stores_of_different_pasts)
{
    struct fixture *a = *state, *b = fixture_new();
    struct chance chance = {fixture_seed()};
    for (int i = 0; i < 40; i++) {
        const char *script = busy_scripts[chance_below(&chance, BUSY_N - (i % 8 != 0 ? 2 : 0))];
        for (uint64_t n = chance_below(&chance, 3); n > 0; n--) { /* Reads leave no trace, and garbage. */
            struct buf read = {0};
            struct bytes args[] = {bytes_of_text("local t = {} for i = 1, 500 do t[i] = {} end return t"),
                                   bytes_of_text("0")};
            int64_t nums[] = {0, 7};
            size_t used;
            command_add(&read, OP_EVAL_RO, 0, nums, 2, args, 2);
            b->out.len = 0;
            assert_int_equal(store_read(b->store, read.base, read.len, b->clock_ms, &b->out, &used), 0);
            buf_release(&read);
        }
        char want[sizeof a->text];
        strcpy(want, eval(a, script));
        assert_string_equal(eval(b, script), want);
        assert_true(store_hash(a->store) == store_hash(b->store));
        assert_int_equal(store_revision(a->store), store_revision(b->store));
    }
    fixture_free(b);
}

TEST(nothing_shows_addresses_or_order)
{
    struct fixture *f = *state;
    EXPECT("return {tostring({}), tostring(print_ or redis.call), tostring(redis)}",
           "!ERR user_script:1: Script attempted");
    EXPECT("return {tostring({}), tostring(redis.call), string.format('%s', {})}",
           "['table: 0x0' 'function: 0x0' 'table: 0x0']");
    EXPECT("return string.format('%p', {})", "!ERR user_script:1: invalid option '%p' to 'format'");
    EXPECT("local s = '' for k in pairs({b=1, a=1, [2]=1, [10]=1, [1.5]=1, [false]=1, [true]=1}) do s = s .. "
           "tostring(k) .. ' ' end return s",
           "'1.5 2 10 a b false true '");
    EXPECT("local t = {x=1, y=2, z=3} local s, k, v = '', next(t) while k do s = s .. k .. v k, v = next(t, k) end "
           "return s",
           "'x1y2z3'");
    EXPECT("local t = {} for i = 1, 5 do t[i] = i end for k in pairs(t) do t[k] = nil end return next(t)", "nil");
    EXPECT("local n = 0 for _ in pairs({[{}] = 1}) do n = n + 1 end return n",
           "!ERR user_script:1: a table with a key that is no number, string or boolean");
    EXPECT("return _G[{}]", "!ERR user_script:1: Script attempted to access nonexistent global variable 'table'");
    EXPECT("return {redis.call('time')[1], redis.call('time')[2]}", "['1700000000' '123000']");
    EXPECT("return collectgarbage('count')", "0");
    EXPECT("local n = 0 local t = setmetatable({}, {__gc = function() redis.call('set', 'gc', 1) end}) t = nil "
           "for i = 1, 100000 do n = {} end return redis.call('get', 'gc')",
           "nil");
    EXPECT("local n, t = 0, setmetatable({}, {__mode = 'v'}) for i = 1, 1000 do t[i] = {} end "
           "for i = 1, 100000 do n = {} end return #t",
           "1000");
}

/* Tables with holes that have been through much: Lua itself says for some of these one thing today, another
 * tomorrow. */
TEST(tables_end_where_their_elements_do)
{
    struct fixture *f = *state;
    const char *script = "local ends = {} "
                         "for seed = 1, 300 do "
                         "  local t, x = {}, seed * 7919 "
                         "  local function random(n) "
                         "    x = (x * 1103515245 + 12345) % 2147483648 "
                         "    return math.floor(x / 65536) % n + 1 "
                         "  end "
                         "  for i = 1, 60 do "
                         "    local what = random(3) "
                         "    if what < 3 then t['k' .. random(12)] = what == 1 and i or nil "
                         "    else t[random(24)] = random(4) > 1 and i or nil end "
                         "  end "
                         "  ends[seed] = #t .. ':' .. table.getn(t) .. ':' .. select('#', unpack(t)) "
                         "end "
                         "return table.concat(ends, ' ')";
    char want[sizeof f->text];
    strcpy(want, eval(f, script));
    assert_non_null(strstr(want, " 8:8:8 "));
    for (int i = 0; i < 10; i++)
        EXPECT(script, want);
    EXPECT("return {#{}, #{1, nil, 3}, #{nil, 2}, #{nil}, #{[2 ^ 40] = 1}, #'four', #''}", "[0 3 2 0 0 4 0]");
    EXPECT("local t = {} for n = 1, 300 do t[n] = n if #t ~= n then return n end end return #t", "300");
    EXPECT("local t = {} for n = 0, 62 do t[2 ^ n] = n end return {t[#t], t[#t + 1] or 'none'}", "[39 'none']");
    EXPECT("local t = {1, {4, 5, 6}} return {-#t * 3, 2 ^ #t[2], 2 ^ -#t * 8, #t .. #t[2], not #t, #t[2] + 1}",
           "[-6 8 2 '23' nil 4]");
    EXPECT("return {#setmetatable({7}, {__len = function() return 9 end}), #KEYS - #ARGV}", "[1 0]");
    EXPECT("return #nil", "!ERR user_script:1: attempt to get length of a nil value");
}

/* When the collector comes by depends on how large tables have grown, which is no more the same than above. */
TEST(nothing_is_weak)
{
    struct fixture *f = *state;
    EXPECT("local keep, weak, x = {}, setmetatable({}, {__mode = 'v'}), 1 "
           "local function random(n) "
           "  x = (x * 1103515245 + 12345) % 2147483648 "
           "  return math.floor(x / 65536) % n + 1 "
           "end "
           "for i = 1, 3000 do "
           "  local t = {} "
           "  for j = 1, 60 do t['k' .. random(12)] = random(2) == 1 and j or nil end "
           "  keep[i], weak[i] = t, {} "
           "end "
           "local n = 0 "
           "for _ in pairs(weak) do n = n + 1 end "
           "return n",
           "3000");
    EXPECT("local m, n = {}, 0 local t = setmetatable({}, m) m['__' .. 'mode'] = 'v' "
           "for i = 1, 100000 do t[i] = {} end for _ in pairs(t) do n = n + 1 end return {n, getmetatable(t).__mode}",
           "[100000 'v']");
}

/* With or without FMA, the C library's own are a digit off for some of these. */
TEST(functions_round_correctly)
{
    struct fixture *f = *state;
    static const struct {
        const char *call, *want;
    } rows[] = {
        {"math.exp(-0.6)", "'0.54881163609402639'"},
        {"math.exp(5.66)", "'287.14864255605431'"},
        {"math.pow(3.39, 2.5)", "'21.159200092865046'"},
        {"3.39 ^ 2.5", "'21.159200092865046'"},
        {"math.atan2(5.8, 3)", "'1.0934509444212248'"},
        {"math.log10(1000)", "'3'"},
        {"math.exp(1000)", "'inf'"},
        {"math.sin(1)", "'0.8414709848078965'"},
    };
    for (size_t i = 0; i < countof(rows); i++) {
        char source[128];
        snprintf(source, sizeof source, "return string.format('%%.17g', %s)", rows[i].call);
        EXPECT(source, rows[i].want);
    }
}

/* ---- Bounds ---- */

static const char *const stopped[] = {
    "redis.call('set', 'a', 'new') while true do end",
    "redis.call('set', 'a', 'new') while true do pcall(function() while true do end end) end",
    "redis.call('set', 'a', 'new') local function f() return pcall(f) end while true do xpcall(f, f) end",
    "redis.call('del', 'a') return string.find(string.rep('a', 3000), '.-.-.-.-.-b')",
    "redis.call('del', 'a') local t = {} for i = 1, 1e9 do t[i] = 'x' .. i end",
    "redis.call('rename', 'a', 'b') local s = 'xxxxxxxxxxxxxxxx' while true do s = s .. s end",
    "redis.call('soon', 'a') redis.call('set', 'c', 1) local s = string.rep('x', 4000000) local t = {} for i = 1, 30 "
    "do t[i] = s end return t",
    "redis.call('incr', 'n') local t = {} t[1] = t return t",
    "redis.call('persist', 'ttl') local s = string.rep('x', 1000000) while true do local x = s .. 'y' end",
    "for i = 1, 1e9 do redis.call('incr', 'n') end",
    "redis.call('append', 'a', 'x') while true do pcall(redis.call, 'get') end",
    "redis.call('set', 'n', 5) table.sort({1, 2, 3}, function() while true do end end)",
    "redis.call('set', 'n', 5) local t = {} for i = 1, 7000 do t[i] = i end while true do unpack(t) end",
    "table.insert(setmetatable({}, {__len = function() return 2 ^ 53 end}), 1, 1) table.insert({}, -2 ^ 53, 1)",
    "local s = string.rep('0', 5000000) while true do local n = s + 0 end",
    "redis.call('del', 'n') return loadstring(string.rep('^', 25000000), 'name')",
    "local s = cjson.encode({string.rep('a', 1000)}) redis.call('del', 'n') while true do cjson.decode(s) end",
    "for i = 1, 20 do redis.call('set', 'big' .. i, string.rep('x', 8000000)) end for i = 1, 20 do redis.call('del', "
    "'big' .. i) end "
    "while true do end",
};

static void fill(struct fixture *f)
{
    struct bytes a[] = {bytes_of_text("a"), bytes_of_text("old")}, n[] = {bytes_of_text("n"), bytes_of_text("7")};
    apply(f, OP_SET, 0, a, 2);
    apply(f, OP_SET, 0, n, 2);
    eval(f, "redis.call('set', 'ttl', 'v') redis.call('soon', 'ttl')");
}

TEST(what_a_bound_stops_changes_nothing)
{
    if (test_skips_large_cases())
        skip();
    struct fixture *f = *state;
    fill(f);
    for (size_t i = 0; i < countof(stopped); i++) {
        struct bytes load = bytes_of_text(stopped[i]);
        apply(f, OP_SCRIPT_LOAD, 0, &load, 1); /* Keeping it is a change of its own. */
        uint64_t hash = store_hash(f->store), revision = store_revision(f->store), keys = store_keys(f->store),
                 with_ttl = store_keys_with_ttl(f->store);
        const char *got = eval(f, stopped[i]);
        if (strncmp(got, "!ERR script stopped: ", 21) != 0 || strstr(got, "nothing was changed") == NULL)
            fail_msg("%s\n gives %s", stopped[i], got);
        if (store_hash(f->store) != hash || store_revision(f->store) != revision)
            fail_msg("%s\n has changed something", stopped[i]);
        assert_int_equal(store_keys(f->store), keys);
        assert_int_equal(store_keys_with_ttl(f->store), with_ttl);
    }
    EXPECT("return redis.call('keys', '*')", eval(f, "return redis.call('keys', '*')"));
    EXPECT("return {redis.call('get', 'a'), redis.call('get', 'n'), redis.call('get', 'ttl')}", "['old' '7' 'v']");
}

/* Of what it has let go there may be as much as there is room; what it still has is what counts. */
TEST(garbage_does_not_count)
{
    struct fixture *f = *state;
    struct bytes sources[] = {bytes_of_text("local kept = {} for i = 1, 40 do kept[i] = ('x'):rep(2^20 - i) end "
                                            "for i = 1, 40 do kept[i] = ('y'):rep(2^20 + i) end return #kept"),
                              bytes_of_text("0")};
    assert_string_equal(apply(f, OP_EVAL, CMD_NX, sources, 2), "40");
    struct bytes caught[] = {
        bytes_of_text("local kept = {} local ok = true "
                      "while ok do ok = pcall(function() kept[#kept + 1] = ('x'):rep(2^20 - #kept) end) end "
                      "redis.call('set', 'caught', 'it') return 1"),
        bytes_of_text("0")};
    assert_non_null(strstr(apply(f, OP_EVAL, CMD_NX, caught, 2), "it took more than 64 MiB of memory"));
    EXPECT("return #redis.call('keys', '*')", "0");
}

/* A command that may walk a list counts for the list: the same script over a short one is not stopped. So do those that
 * compare or copy a value. */
TEST(commands_count_for_what_they_may_look_at)
{
    if (test_skips_large_cases())
        skip();
    enum { LONG = 100000, SHORT = 10 };
    struct fixture *f = *state;
    struct bytes *args = calloc(LONG + 1, sizeof *args);
    assert_non_null(args);
    for (size_t i = 1; i <= LONG; i++)
        args[i] = bytes_of_text("element");
    args[0] = bytes_of_text("long");
    apply(f, OP_PUSH, 0, args, LONG + 1);
    args[0] = bytes_of_text("short");
    apply(f, OP_PUSH, 0, args, SHORT + 1);
    free(args);
    EXPECT("local e for i = 1, 2000 do e = redis.call('tenth', 'short') end return e", "'element'");
    EXPECT("return redis.call('tenth', 'long')", "'element'");
    EXPECT("for i = 1, 2000 do redis.call('tenth', 'long') end", "!ERR script stopped: ");
    EXPECT("redis.call('set', 's', string.rep('x', 1000)) for i = 1, 90 do redis.call('lcs', 's', 's') end return 1",
           "1");
    EXPECT("for i = 1, 1000 do redis.call('lcs', 's', 's') end", "!ERR script stopped: ");
    EXPECT("redis.call('set', 'l', string.rep('x', 1e6)) for i = 1, 100 do redis.call('append', 'l', 'x') end return 1",
           "1");
    EXPECT("for i = 1, 1000 do redis.call('append', 'l', 'x') end", "!ERR script stopped: ");
    EXPECT("for i = 1, 20000 do redis.call('set', i, i) end", "nil");
    EXPECT("for i = 1, 5000 do redis.call('first', '*') end return 1", "1");
    EXPECT("for i = 1, 5000 do redis.call('keys', 'none') end", "!ERR script stopped: ");
    fixture_raise_level(f->store, LEVEL_THIRD, 0); /* From here on, commands are charged for what they touch. */
    EXPECT("local e for i = 1, 2000 do e = redis.call('tenth', 'long') end return e", "'element'");
    EXPECT("for i = 1, 150000 do redis.call('get', 'none') end", "nil");
}

/* What was put back is due again, and is in the file. */
TEST(what_was_put_back_is_whole)
{
    struct fixture *f = *state;
    fill(f);
    const char *script = "redis.call('del', 'ttl') redis.call('soon', 'a') redis.call('set', 'b', 1) while true do end";
    eval(f, script);
    assert_int_equal(store_flush_now(f->store), 0);
    uint64_t hash = store_hash(f->store);
    store_close(f->store);
    open_one(f);
    assert_true(store_hash(f->store) == hash);
    eval(f, script);
    struct buf due = {0};
    assert_int_equal(store_due(f->store, f->clock_ms + 5001, 10, &due), 1);
    assert_non_null(memmem(due.base, due.len, "ttl", 3));
    buf_release(&due);
}

TEST(its_own_error_leaves_what_was_done)
{
    struct fixture *f = *state;
    EXPECT("redis.call('set', 'a', 1) error('boom')", "!ERR user_script:1: boom script: ");
    EXPECT("redis.call('set', 'b', 1) redis.call('incr', 'c') redis.call('nosuch')", "!ERR Unknown Redis command");
    EXPECT("return {redis.call('get', 'a'), redis.call('get', 'b'), redis.call('get', 'c')}", "['1' '1' '1']");
    EXPECT("redis.call('set', 's', 'x') return {pcall(redis.call, 'incr', 's')}", "[nil 'ERR refused 2']");
    EXPECT("return redis.pcall('incr', 's')", "!ERR refused 2");
    EXPECT("return redis.call('flushall')", "!ERR This Redis command is not allowed");
    EXPECT("local t = redis.pcall('incr', 's') error(t)", "!ERR refused 2 script: ");
    EXPECT("error({err = 'MY own'})", "!MY own script: ");
    EXPECT("error({})", "!ERR unknown error script: ");
    EXPECT("return tostring(nil) .. nil", "!ERR user_script:1: attempt to concatenate a nil value script: ");
}

/* ---- Kept scripts ---- */

#define SHA_OF_42 "1fa00e76656cc152ad327c13fe365858fd7be306" /* return 42 */

TEST(scripts_are_kept)
{
    struct fixture *f = *state;
    struct bytes source = bytes_of_text("return 42"), bad = bytes_of_text("bad bad"),
                 sha[] = {bytes_of_text(SHA_OF_42), bytes_of_text("0")};
    assert_string_equal(apply(f, OP_EVAL, CMD_BY_SHA, sha, 2), "!NOSCRIPT No matching script. Please use EVAL.");
    assert_string_equal(apply(f, OP_SCRIPT_LOAD, 0, &source, 1), "'" SHA_OF_42 "'");
    uint64_t revision = store_revision(f->store);
    apply(f, OP_SCRIPT_LOAD, 0, &source, 1);
    assert_int_equal(store_revision(f->store), revision);
    assert_true(strncmp(apply(f, OP_SCRIPT_LOAD, 0, &bad, 1), "!ERR Error compiling script", 27) == 0);
    uint64_t hash = store_hash(f->store);
    store_close(f->store);
    open_one(f);
    assert_true(store_hash(f->store) == hash);
    assert_int_equal(store_keys(f->store), 0); /* They are no keys. */
    assert_string_equal(apply(f, OP_EVAL, CMD_BY_SHA, sha, 2), "42");
    struct bytes upper[] = {bytes_of_text("1FA00E76656CC152AD327C13FE365858FD7BE306"), bytes_of_text("0")};
    assert_string_equal(apply(f, OP_EVAL, CMD_BY_SHA, upper, 2), "42");
    struct bytes asked[] = {bytes_of_text(SHA_OF_42), bytes_of_text("x")};
    assert_string_equal(apply(f, OP_SCRIPT_EXISTS, 0, asked, 2), "[1 0]");
    apply(f, OP_FLUSHALL, 0, NULL, 0);
    assert_string_equal(apply(f, OP_SCRIPT_EXISTS, 0, asked, 2), "[1 0]");
    assert_string_equal(apply(f, OP_SCRIPT_FLUSH, 0, NULL, 0), "+OK");
    assert_string_equal(apply(f, OP_SCRIPT_EXISTS, 0, asked, 2), "[0 0]");
    eval(f, "return 42");
    assert_string_equal(apply(f, OP_SCRIPT_EXISTS, 0, asked, 2), "[1 0]");
}

TEST(eval_keeps_no_more_than_some)
{
    struct fixture *f = *state;
    char source[64];
    for (int i = 0; i < SCRIPT_KEPT_BY_EVAL_MAX + 20; i++) {
        snprintf(source, sizeof source, "return %d", i);
        eval(f, source);
    }
    assert_string_equal(f->text, "519");
    struct bytes last[] = {bytes_of_text("bd7ae43ed6cd6d1fbe1a3a34b8a9b3e3b2a1f0c0"), bytes_of_text("0")};
    assert_true(strncmp(apply(f, OP_EVAL, CMD_BY_SHA, last, 2), "!NOSCRIPT", 9) == 0);
    struct bytes more = bytes_of_text("return 'loaded'");
    assert_true(apply(f, OP_SCRIPT_LOAD, 0, &more, 1)[0] == '\''); /* That one was asked for. */
}

TEST(reading_scripts_change_nothing)
{
    struct fixture *f = *state;
    struct bytes write[] = {bytes_of_text("return redis.call('set', 'k', 1)"), bytes_of_text("0")};
    struct bytes read[] = {bytes_of_text("return redis.call('get', 'k')"), bytes_of_text("0")};
    uint64_t revision = store_revision(f->store);
    assert_true(strncmp(apply(f, OP_EVAL_RO, 0, write, 2), "!ERR Write commands are not allowed", 35) == 0);
    assert_string_equal(apply(f, OP_EVAL_RO, 0, read, 2), "nil");
    EXPECT("#!lua flags=no-writes\nreturn redis.call('set', 'k', 1)", "!ERR Write commands are not allowed");
    assert_int_equal(store_revision(f->store), revision + 1); /* EVAL keeps it. */
}

TEST(malformed_is_refused)
{
    struct fixture *f = *state;
    static const char *const counts[] = {"-1", "3", "x", "", "99999999999999999999", "01"};
    for (size_t i = 0; i < countof(counts); i++) {
        struct bytes args[] = {bytes_of_text("return 1"), bytes_of_text(counts[i]), bytes_of_text("a"),
                               bytes_of_text("b")};
        assert_string_equal(apply(f, OP_EVAL, 0, args, 4), "!");
    }
    struct bytes one = bytes_of_text("return 1");
    assert_string_equal(apply(f, OP_EVAL, 0, &one, 1), "!");
    EXPECT("\033Lua", "!ERR Error compiling script (new function): binary chunks are not loaded");
    EXPECT("", "nil");
    EXPECT("return 'unended", "!ERR Error compiling script");
    EXPECT("--[[ never ends", "!ERR Error compiling script");
    EXPECT("#!python\nreturn 1", "!ERR Unexpected engine in script shebang: python");
    EXPECT("#!lua flags=no-such\nreturn 1", "!ERR Unexpected flag in script shebang: no-such");
    EXPECT("#!lua", "!ERR Invalid script shebang");
}

/* ---- Compiled scripts ---- */

static void load(struct fixture *f, const char *source, char sha[SCRIPT_SHA_LEN + 1])
{
    struct bytes arg = bytes_of_text(source);
    assert_int_equal(sscanf(apply(f, OP_SCRIPT_LOAD, 0, &arg, 1), "'%40[0-9a-f]'", sha), 1);
}

/* Runs a stored script as a read with ARGV[1] = n. Returns its work, and leaves its reply in f->text. */
static uint64_t call_stored(struct fixture *f, const char *sha, int n)
{
    char digits[16];
    struct buf b = {0};
    struct store_read_result result;
    snprintf(digits, sizeof digits, "%d", n);
    struct bytes args[] = {bytes_of_text(sha), bytes_of_text("0"), bytes_of_text(digits)};
    command_add(&b, OP_EVAL_RO, CMD_BY_SHA | CMD_NX, (int64_t[]){0, 7}, 2, args, 3);
    f->out.len = 0;
    assert_int_equal(store_read_within(f->store, b.base, b.len, f->clock_ms, WORK_COMMAND_MAX, &f->out, &result), 0);
    buf_release(&b);
    outcome_text(f);
    return result.work;
}

/* Each script reaches its limit at some n between `low` and `high`, and n moves it by at most one unit. */
TEST(warm_and_cold_twins_stop_at_the_same_point)
{
    if (test_skips_large_cases())
        skip();
    static const struct {
        const char *source, *stop;
        int low, high;
    } limits[] = {
        {"local s = ('x'):rep(2e4) for i = 1, 2490 do tonumber(s) end tonumber(('x'):rep(ARGV[1])) return 1",
         "instructions", 0, 1 << 18},
        {"local s = ('x'):rep(2e5) for i = 1, 990 do pcall(bit.bor, s) end pcall(bit.bor, ('x'):rep(ARGV[1])) return 1",
         "work limit", 0, 1 << 21},
        {"local s = ('x'):rep(ARGV[1]) return 1", "memory", (32 << 20) - (1 << 15), 32 << 20},
    };
    struct fixture *warm = *state, *cold = fixture_new();
    char sha[SCRIPT_SHA_LEN + 1];
    fixture_raise_level(warm->store, LEVEL_THIRD, 0);
    fixture_raise_level(cold->store, LEVEL_THIRD, 0);
    for (size_t i = 0; i < countof(limits); i++) {
        int passes = limits[i].low, fails = limits[i].high;
        load(warm, limits[i].source, sha);
        load(cold, limits[i].source, sha);
        while (fails - passes > 1) {
            int middle = passes + (fails - passes) / 2;
            call_stored(warm, sha, middle);
            *(strcmp(warm->text, "1") == 0 ? &passes : &fails) = middle;
        }
        for (int n = passes; n <= fails; n++) {
            script_cache_release(&cold->store->script_cache);
            assert_int_equal(call_stored(cold, sha, n), call_stored(warm, sha, n));
            assert_string_equal(cold->text, warm->text);
            if (n == passes ? strcmp(cold->text, "1") != 0 : strstr(cold->text, limits[i].stop) == NULL)
                fail_msg("%s\n gives %s for %d", limits[i].source, cold->text, n);
        }
    }
    fixture_free(cold);
}

TEST(no_script_observes_an_earlier_one)
{
    static const char vandal[] =
        "local seen = {rawget(_G, 'x') or 0, string.x or 0, redis.x or 0, KEYS.x or 0, cjson.x or 0, ('a'):upper(), "
        "              redis.call('get', 'none') == false and 1 or 0} "
        "rawset(_G, 'x', 1) string.x, redis.x, KEYS.x, cjson.x, string.upper = 1, 1, 1, 1, string.lower "
        "redis.setresp(3) "
        "local garbage = {} for i = 1, ARGV[1] do garbage[i] = {'k' .. i} end "
        "if ARGV[1] == '2' then error('x' .. (1 .. error())) end "
        "while ARGV[1] == '3' do seen = {seen} if pcall(cjson.encode, seen) == false then return seen end end "
        "return seen";
    struct fixture *f = *state;
    char sha[SCRIPT_SHA_LEN + 1];
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    load(f, vandal, sha);
    uint64_t work = call_stored(f, sha, 0);
    for (int i = 0; i < 5; i++) {
        call_stored(f, sha, i < 4 ? i : 20000); /* It returns, fails, is stopped, or outgrows the arena. */
        assert_int_equal(f->text[0] == '!', i == 2 || i == 3);
        assert_int_equal(call_stored(f, sha, 0), work);
        assert_string_equal(f->text, "[0 0 0 0 0 'A' 1]");
    }
    assert_int_equal(f->store->script_cache.misses, 1);
}

/* "return N", followed by a comment. The caller frees it. */
static char *padded_script(size_t len, int n)
{
    char *source = calloc(1, len + 1);
    memset(source, '-', len);
    source[sprintf(source, "return %d", n)] = ' ';
    return source;
}

TEST(calls_are_charged_for_compiling_only_if_the_stored_scripts_may_not_fit)
{
    struct fixture *f = *state;
    char sha[SCRIPT_SHA_LEN + 1];
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    for (size_t stored = SCRIPT_RESIDENT_SOURCE_BYTES_MAX; stored <= SCRIPT_RESIDENT_BYTES_MAX;
         stored += SCRIPT_RESIDENT_SOURCE_BYTES_MAX) {
        char *source = padded_script(SCRIPT_RESIDENT_SOURCE_BYTES_MAX, (int)stored);
        load(f, source, sha);
        free(source);
        assert_in_range(call_stored(f, sha, 0), 1, WORK_SCRIPT);
    }
    char other[SCRIPT_SHA_LEN + 1];
    load(f, "return 1", other);
    uint64_t work = call_stored(f, sha, 0);
    assert_true(work > (uint64_t)SCRIPT_RESIDENT_SOURCE_BYTES_MAX * WORK_SOURCE_BYTE);
    store_close(f->store);
    open_one(f);
    assert_int_equal(call_stored(f, sha, 0), work);
}

TEST(a_read_does_not_compile_beyond_its_work_limit)
{
    struct fixture *f = *state;
    struct buf b = {0};
    struct store_read_result cold, warm;
    char *source = padded_script(100000, 1);
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    struct bytes args[] = {bytes_of_text(source), bytes_of_text("0")};
    command_add(&b, OP_EVAL_RO, CMD_NX, (int64_t[]){0, 7}, 2, args, 2);
    assert_int_equal(store_read_within(f->store, b.base, b.len, f->clock_ms, 100000, &f->out, &cold), 0);
    assert_int_equal(f->store->script_cache.bytes, 0);
    assert_int_equal(store_read_within(f->store, b.base, b.len, f->clock_ms, WORK_COMMAND_MAX, &f->out, &warm), 0);
    assert_true(f->store->script_cache.bytes > 0);
    assert_int_equal(store_read_within(f->store, b.base, b.len, f->clock_ms, 100000, &f->out, &warm), 0);
    assert_true(cold.work > 100000);
    assert_int_equal(cold.work, warm.work);
    buf_release(&b);
    free(source);
}

TEST(a_script_with_a_long_constant_is_compiled_once_for_each_translation)
{
    struct fixture *f = *state;
    char sha[SCRIPT_SHA_LEN + 1], *source = padded_script(200000, 0);
    memcpy(source, "return #'", 9);
    source[199999] = '\'';
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    load(f, source, sha);
    free(source);
    for (int i = 0; i < 3; i++) {
        call_stored(f, sha, 0);
        assert_string_equal(f->text, "199990");
    }
    assert_int_equal(f->store->script_cache.misses, 2);
}

TEST(the_cache_is_bounded_and_distinguishes_texts_with_one_sha)
{
    static struct script_cache cache;
    static uint8_t memory[1 << 20];
    struct script_image image = {.memory = bytes_at(memory, sizeof memory)};
    struct script_source used = {.text = bytes_of_text("return 1"), .version = 5}, other = used;
    script_cache_add(&cache, &used, &image);
    for (other.variant = 1; other.variant < 70; other.variant++) {
        assert_null(script_cache_find(&cache, &other));
        script_cache_add(&cache, &other, &image);
        assert_non_null(script_cache_find(&cache, &used));
        assert_in_range(cache.bytes, 1, SCRIPT_CACHE_BYTES_MAX);
    }
    other.variant = 1;
    assert_null(script_cache_find(&cache, &other));
    other = (struct script_source){.text = bytes_of_text("return 2"), .version = 6};
    assert_null(script_cache_find(&cache, &other));
    script_cache_release(&cache);
}

/* ---- The language ---- */

TEST(it_is_lua_5_1)
{
    struct fixture *f = *state;
    EXPECT("return 10 / 2 .. '|' .. 1 .. '|' .. 2^53 .. '|' .. 0.1", "'5|1|9.007199254741e+15|0.1'");
    EXPECT("return {'a\\qb', 'a\\x41', \"\\065\\\n\", [[\\n..]]}", "['aqb' 'ax41' 'A\n' '\\n..']");
    EXPECT("local goto = 1 local t = {goto = 2} return goto + t.goto", "3");
    EXPECT("return (function(...) return select('#', ...) end)(1, 2, 3)", "3");
    EXPECT("return 7 // 2", "!ERR Error compiling script (new function): user_script:1: unexpected symbol near '/'");
    EXPECT("return 1 & 2", "!ERR Error compiling script");
    EXPECT("return 1 ~= 2 and 0x10 == 16 and 1e2 == 100 and .5 == 0.5", "1");
    EXPECT("-- a comment .. with 5 // 3\nreturn #'abc' --[==[ more ]] ]==] + 1", "4");
    EXPECT("return {unpack({1, 2, 3})}", "[1 2 3]");
    EXPECT("return loadstring('return 5 .. 5')()", "'55'");
    EXPECT("local f, e = loadstring('return 1 +') return e",
           "'[string \"return 1 +\"]:1: unexpected symbol near '<eof>''");
    EXPECT("return string.sub('hello', 1, 5 / 2)", "'he'");
    EXPECT("return string.format('%d %5.1f %x %s %q %05d %%', 3.7, 2.25, 255, 5, 'a\"b', 42)",
           "'3   2.2 ff 5 \"a\\\"b\" 00042 %'");
    EXPECT("return ('x'):rep(3) .. ('abc'):upper() .. (5 .. ''):len()", "'xxxABC1'");
    EXPECT("local t = {3, 1, 2} table.sort(t, function(a, b) return a > b end) return t", "[3 2 1]");
    EXPECT("local t = {'b', 'c', 'a'} table.sort(t) return table.concat(t, '-')", "'a-b-c'");
    EXPECT("local t = {'\\200', 'a\\0b', 'a', 'a\\0', '', 'a\\0a', 'B'} table.sort(t) "
           "for i = 2, #t do if not (t[i - 1] < t[i]) then return i end end return 0",
           "0");
    EXPECT("local t = {1, 2} table.insert(t, 3) table.insert(t, 1, 0) table.remove(t, 2) return t", "[0 2 3]");
    EXPECT("return {table.getn({1, 2}), table.maxn({1, 2, [7] = 1}), math.mod(7, 3), math.pow(2, 3)}", "[2 7 1 8]");
    EXPECT("return setmetatable({}, {__concat = function(a, b) return 'cat' end}) .. 1", "'cat'");
    EXPECT("return {bit.band(255, 15), bit.bor(1, 6), bit.bxor(5, 1), bit.lshift(1, 31), bit.rshift(-1, 28), "
           "bit.bnot(0), bit.tohex(-1)}",
           "[15 7 4 -2147483648 15 -1 'ffffffff']");
    EXPECT("local function f(n) if n == 0 then return '' end return n .. ',' .. f(n - 1) .. (n .. '') end return f(4)",
           "'4,3,2,1,1234'");
    EXPECT("local function f(n) return n == 0 and 0 or #('a' .. 'b' .. n .. 'c' .. 'd' .. 'e' .. 'f' .. 'g') + f(n - "
           "1) end "
           "return f(150)",
           "1392");
    EXPECT("local t = pcall(function() return 'a' .. error('x') end) return 'b' .. (pcall(error) and 'c' or 'd')",
           "'bd'");
    EXPECT("return 'a' .. 1 + 2 .. 2 ^ 2 == 'a34' and -1 .. '' or 'no'", "'-1'");
    EXPECT("local t = {2} return {2 ^ 3 ^ 2, -t[1] ^ 2, 2 ^ -t[1] * 8, '2' ^ '3', (t[1] ^ #t) ^ 0.5 ^ 2 * 0}",
           "[512 -4 2 8 0]");
    EXPECT("return setmetatable({}, {__pow = function(a, b) return 'power' end}) ^ 1", "'power'");
    EXPECT("return 1 ^ setmetatable({}, {__pow = function(a, b) return a end})", "1");
    EXPECT("return 1 ^ nil", "!ERR user_script:1: attempt to perform arithmetic on a nil value");
    EXPECT("return ARGV[7] ^ 1", "!ERR user_script:1: attempt to perform arithmetic on a nil value");
    EXPECT("return {'4000000000' * '4000000000' .. '', -'5', '7' % '4', '1' + 1, '0' / '1' == 0 and 1, '3' ^ '2'}",
           "['1.6e+19' -5 3 2 1 9]");
    EXPECT("return 'x' + 1", "!ERR user_script:1: attempt to perform arithmetic on a string value");
    EXPECT("return '1' + setmetatable({}, {__add = function(a, b) return a .. '!' end})", "'1!'");
    EXPECT("return tostring(math.floor(4e9) * math.ceil(4e9))", "'1.6e+19'");
    EXPECT("return string.format('%d %d', 1797620483123456789, -2 ^ 60)", "'1797620483123456768 -1152921504606846976'");
    EXPECT("return {tonumber('0x1F', 16), tonumber(' ff ', 16), tonumber('12', 3), tonumber('19', 8) or 'no', "
           "tonumber('', 16) or 'no', tonumber(10, 2)}",
           "[31 255 5 'no' 'no' 2]");
    EXPECT("return 1e3..'x'..0x10..'|'..1e-2..3", "'1000x16|0.013'");
    EXPECT("return 1..2", "!ERR Error compiling script (new function): user_script:1: malformed number near '1..2");
    EXPECT("local t = {1, 2} table.insert(t, 2.9, 'x') table.insert(t, 9, 'y') "
           "return {t[9], t[2], t[3], table.remove(t, 7) or 'none', table.remove(t, 1), #t}",
           "['y' 'x' 2 'none' 1 2]");
    EXPECT("return string.format('%s %s', 'a')", "!ERR user_script:1: bad argument #3 to 'format' (no value)");
    EXPECT("return {select('#', unpack({}, 2 ^ 63, 2 ^ 63)), table.concat({[2 ^ 62] = 'x'}, ',', 2 ^ 62, 2 ^ 62)}",
           "[1 'x']");
    EXPECT("return unpack({}, -1e300, 1e300)", "!ERR user_script:1: too many results to unpack");
    EXPECT("foo = 1", "!ERR user_script:1: Attempt to modify a readonly table");
    EXPECT("return foo", "!ERR user_script:1: Script attempted to access nonexistent global variable 'foo'");
    EXPECT("return type(os)", "!ERR user_script:1: Script attempted");
    EXPECT("return {KEYS[1], ARGV[1], #KEYS, #ARGV}", "['key' 'arg' 1 1]");
}

TEST(patterns_match_as_luas)
{
    struct fixture *f = *state;
    EXPECT("return {string.find('hello world', 'o w')}", "[5 7]");
    EXPECT("return {string.find('a.b', '.', 1, true)}", "[2 2]");
    EXPECT("return {string.find('key:123:x', '(%a+):(%d+)')}", "[1 7 'key' '123']");
    EXPECT("return {string.match('  trim me ', '^%s*(.-)%s*$')}", "['trim me']");
    EXPECT("return {string.match('f(a(b)c)d', '%b()'), string.match('THE (quick) fox', '%f[%a]%a+', 5)}",
           "['(a(b)c)' 'quick']");
    EXPECT("return {string.match('abcabc', '(abc)%1'), string.match('x', '()x()')}", "['abc' 1 2]");
    EXPECT("return {string.match('[]^-', '[%]^-]+'), string.match('a-z', '[a-]+'), string.match('x]y', '[]]')}",
           "[']^-' 'a-' ']']");
    EXPECT("local t = {} for k, v in string.gmatch('a=1, b=2', '(%w+)=(%w+)') do t[#t + 1] = k .. v end return t",
           "['a1' 'b2']");
    EXPECT("return {string.gsub('hello', '', '-')}", "['-h-e-l-l-o-' 6]");
    EXPECT("return {string.gsub('abc', '%w', '%0%0', 2)}", "['aabbc' 2]");
    EXPECT("return {string.gsub('$name is $age', '%$(%w+)', {name = 'x', age = 5})}", "['x is 5' 2]");
    EXPECT("return {string.gsub('abc', 'b', function() return false end)}", "['abc' 1]");
    EXPECT("return string.find('x', '[a')", "!ERR user_script:1: malformed pattern (missing ']')");
    EXPECT("return string.find('x', '(x')", "!ERR user_script:1: unfinished capture");
    EXPECT("return string.find('x', '%')", "!ERR user_script:1: malformed pattern (ends with '%')");
    EXPECT("return string.match('2024-01-02', '^(%d+)-(%d+)-(%d+)$')", "'2024'");
    EXPECT("return {string.find('abc', 'b', -1), string.find('', '')}", "[]");
}

TEST(json_goes_both_ways)
{
    struct fixture *f = *state;
    EXPECT("return cjson.encode({a = 1, b = {1, 2, {}}, c = 'x\"y/\\n\\1', d = true, e = cjson.null})",
           "'{\"a\":1,\"b\":[1,2,{}],\"c\":\"x\\\"y\\/\\n\\u0001\",\"d\":true,\"e\":null}'");
    EXPECT("local t = cjson.decode('{\"a\": [1, 2.5, -3e2], \"s\": \"\\\\u00e9\\\\ud83d\\\\ude00\", \"n\": null, "
           "\"t\": false}') "
           "return {t.a[2] * 2, t.a[3], t.s, t.n == cjson.null and 1 or 0, t.t and 1 or 0}",
           "[5 -300 'é😀' 1 0]");
    EXPECT("return cjson.encode({[1] = 1, [3] = 3})", "'[1,null,3]'");
    EXPECT("return cjson.encode({[1] = 1, [1000] = 3})",
           "!ERR user_script:1: Cannot serialise table: excessively sparse array");
    EXPECT("return cjson.encode(1 / 0)", "!ERR user_script:1: Cannot serialise number");
    static const char *const bad[] = {"",        "{",      "[1,",        "{\"a\"}", "tru", "1 2",
                                      "\"\\x\"", "\"open", "{\"a\":1,}", "nul",     "--1"};
    for (size_t i = 0; i < countof(bad); i++) {
        char source[128];
        snprintf(source, sizeof source, "return cjson.decode([[%s]])", bad[i]);
        if (strncmp(eval(f, source), "!ERR user_script:1: Expected ", 29) != 0)
            fail_msg("%s gives %s", source, f->text);
    }
    EXPECT("return cjson.decode(string.rep('[', 5000))", "!ERR user_script:1: Found too many nested data structures");
}

/* tests/compat/transcripts/pack.7.0.15.txt compares these libraries with Redis's. */
/* The expected results below level 3 are those of version 0.2 on x86-64. */
TEST(results_do_not_depend_on_the_processor)
{
    struct fixture *f = *state;
    static const char signs[] = "return ('%q %q %q'):format(0 / 0, -(0 / 0), math.abs(0 / 0))";
    static const char seeds[] = "local function first(seed) math.randomseed(seed) return math.random(1000) end "
                                "return {first(0 / 0), first(math.sin(1 / 0)), first(-(0 / 0))}";
    EXPECT("return math.fmod('a', 'b')", "!ERR user_script:1: bad argument #2");
    EXPECT("return math.ldexp('a', 'b')", "!ERR user_script:1: bad argument #2");
    EXPECT(signs, "'\"-nan\" \"nan\" \"nan\"'");
    EXPECT(seeds, "[789 789 778]");
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    EXPECT(signs, "'\"-nan\" \"-nan\" \"-nan\"'");
    EXPECT(seeds, "[789 789 789]");
}

TEST(the_newer_library_needs_level_3)
{
    struct fixture *f = *state;
    EXPECT("return cmsgpack", "!ERR user_script:1: Script attempted to access nonexistent global");
    EXPECT("return struct", "!ERR user_script:1: Script attempted to access nonexistent global");
    EXPECT("return tostring(tonumber('inf'))", "'nil'");
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    EXPECT("return tostring(tonumber('inf'))", "'inf'");
    EXPECT("return cmsgpack.pack({c = 51, a = 49, b = 50})", "'\x83\xa1"
                                                             "a1\xa1"
                                                             "b2\xa1"
                                                             "c3'");
    EXPECT("return cmsgpack.unpack(string.char(0x91):rep(2000))", "!ERR user_script:1: MessagePack input is nested");
    EXPECT("return cmsgpack.unpack(('a'):rep(9000))", "!ERR user_script:1: too many values to unpack");
    EXPECT("return struct.unpack(('b'):rep(9000), ('a'):rep(9000))", "!ERR user_script:1: too many values to unpack");
    EXPECT("return struct.unpack('bc0', string.char(255, 1))", "!ERR user_script:1: bad argument #2");
    EXPECT("return struct.unpack('!i', 'abcd', 2 ^ 63)", "!ERR user_script:1: bad argument #2");
    EXPECT("local s = ('a'):rep(3e7) return cmsgpack.pack(s, s, s)", "!ERR script stopped: ");
}

/* Any bytes make an answer, the same twice. */
TEST(any_source_is_answered)
{
    struct fixture *f = *state, *g = fixture_new();
    static const char *const words[] = {"return ",
                                        "local x = ",
                                        "..",
                                        "'",
                                        "\"",
                                        "[[",
                                        "]]",
                                        "--",
                                        "5",
                                        "0x",
                                        "1e",
                                        ".",
                                        "...",
                                        "{",
                                        "}",
                                        "(",
                                        ")",
                                        "x",
                                        "goto",
                                        "\\",
                                        "\n",
                                        "=",
                                        "redis.call('incr','n')",
                                        " ",
                                        "end ",
                                        "function() ",
                                        ","};
    struct chance chance = {fixture_seed()};
    for (int i = 0; i < 1500; i++) {
        char source[256] = "";
        for (uint64_t n = chance_below(&chance, 20); n > 0; n--)
            strcat(source, words[chance_below(&chance, countof(words))]);
        char want[sizeof f->text];
        strcpy(want, eval(f, source));
        assert_string_equal(eval(g, source), want);
    }
    assert_true(store_hash(f->store) == store_hash(g->store));
    fixture_free(g);
}

int main(void)
{
    return unit_run(setup, teardown);
}
