/* test_store_lua51.c - the Lua of scripts from feature level 4 on: its answers, and that every script can be stopped.
 * tests/compat/compare_lua.py compares many more answers with those of Valkey. */
#include "tests/support/store_fixture.h"
#include "store/base/work.h"
#include "store/script/script.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define STOPPED "!ERR script stopped"
#define SMALL_LIMIT 1000000 /* Of work. */

struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    struct outcome_buf out;
    uint64_t reports;
    char text[SCRIPT_ERROR_MAX + 2];
};

/* The scripts here call no commands. */
static const struct script_host host;

static void count_report(void *ctx)
{
    ((struct fixture *)ctx)->reports++;
}

static int setup_third(void **state)
{
    char error[256];
    struct fixture *f = *state = calloc(1, sizeof *f);
    fixture_dir(f->dir);
    struct store_options options = fixture_options(f->dir);
    options.script_host = &host;
    assert_int_equal(store_open(&options, error, &f->store), 0);
    store_on_progress(f->store, count_report, f);
    fixture_raise_level(f->store, LEVEL_THIRD, 0);
    return 0;
}

static int setup(void **state)
{
    setup_third(state);
    struct fixture *f = *state;
    fixture_raise_level(f->store, LEVEL_FOURTH, 0);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    store_abandon(f->store);
    outcome_buf_release(&f->out);
    fixture_remove_dir(f->dir);
    free(f);
    return 0;
}

/* Runs EVAL_RO. Returns the string or integer that the script returns, or "!" and its error. */
static const char *run_within(struct fixture *f, const char *source, uint64_t work_limit)
{
    struct buf b = {0};
    struct store_read_result result;
    struct outcome o;
    struct bytes args[] = {bytes_of_text(source), bytes_of_text("0"), bytes_of_text("10"), bytes_of_text("3")};
    command_add(&b, OP_EVAL_RO, CMD_NX, (int64_t[]){0, 7}, 2, args, 4);
    f->out.len = f->reports = 0;
    assert_int_equal(store_read_within(f->store, b.base, b.len, 1000, work_limit, &f->out, &result), 0);
    buf_release(&b);
    assert_true(outcome_next(f->out.base, f->out.len, &o) > 0);
    if (o.tag == OUTCOME_BULK || o.tag == OUTCOME_REFUSAL)
        snprintf(f->text, sizeof f->text, "%s%.*s", o.tag == OUTCOME_REFUSAL ? "!" : "", (int)o.len, o.bytes);
    else
        snprintf(f->text, sizeof f->text, o.tag == OUTCOME_INT ? "%" PRId64 : "other", o.n);
    return f->text;
}

/* Of an error, only the start is compared. */
static void expect_within(struct fixture *f, const char *source, const char *want, uint64_t work_limit)
{
    const char *got = run_within(f, source, work_limit);
    if (*want == '!' ? strncmp(got, want, strlen(want)) != 0 : strcmp(got, want) != 0)
        fail_msg("%.300s\n gives %s,\n  not %s", source, got, want);
}

static void expect(struct fixture *f, const char *source, const char *want)
{
    expect_within(f, source, want, WORK_COMMAND_MAX);
}

/* The source is `head`, n times `middle`, and `tail`. */
static void expect_repeated(struct fixture *f, const char *head, const char *middle, int n, const char *tail,
                            const char *want)
{
    struct buf source = {0};
    buf_append(&source, head, strlen(head));
    for (int i = 0; i < n; i++)
        buf_append(&source, middle, strlen(middle));
    assert_true(buf_append(&source, tail, strlen(tail) + 1));
    expect(f, source.text, want);
    buf_release(&source);
}

/* ---- Answers ---- */

TEST(numbers_are_those_of_lua_5_1)
{
    struct fixture *f = *state;
    expect(f, "return math.min(ARGV[1], ARGV[2]) .. ' ' .. type(math.max(ARGV[1], ARGV[2]))", "3 number");
    expect(f, "return -4 % 2 .. ' ' .. 1e308 % 3 .. ' ' .. '7' % -4", "0 0 -1");
    expect(f, "local n = #('x'):rep(65536) return n * n * n * n .. ''", "1.844674407371e+19");
    expect(f, "local k = next({[2^32] = 1}) return k * k .. ''", "1.844674407371e+19");
    expect(f, "return redis.sha1hex(5) == redis.sha1hex('5') and string.format('%q', 5)", "\"5\"");
}

TEST(vararg_functions_have_arg)
{
    struct fixture *f = *state;
    expect(f, "return (function(a, ...) return arg.n .. arg[1] end)(1, 'x', nil)", "2x");
    expect(f, "return (function(...) return (function() return arg.n end)() end)(1, 2, 3)", "3");
    expect(f, "local arg = 1 return (function(...) return type(arg), ... end)()", "nil");
    expect(f, "local arg = 1 return (function() return arg end)()", "1");
}

TEST(the_translation_keeps_the_meaning)
{
    struct fixture *f = *state;
    expect(f, "local t = {goto = 1} function t:goto(a) return a + 1 end return t:goto(1) + t['goto'](t, 2)", "5");
    expect(f, "local _ENV, _ENVconcat, goto, goto_ = 1, 2, 3, 4 return _ENV .. _ENVconcat .. goto .. goto_ .. #ARGV",
           "12342");
    expect(f, "local x = 'a' .. 'b'\n(function() x = x .. 'c' end)() return x", "abc");
    expect(f, "local function two() return 'x', 'y' end return 'a' .. two()", "ax");
    expect(f, "local n = 0 for i in function(_, i) return not i or nil end, nil, nil, 5 do n = n + 1 end return n",
           "1");
    expect(f, "--[[\n]] local s = [[\r\n]] .. 'a\\\n'\nerror(s)", "!ERR user_script:5: a");
    expect(f, "if x then\nreturn",
           "!ERR Error compiling script (new function): user_script:2: 'end' expected (to close");
    expect(f, "end, function()", "!ERR Error compiling script (new function): user_script:1: '<eof>' expected");
    expect_repeated(f, "return #(''", " .. 'x'", 1000, ")", "1000");
    expect_repeated(f, "", "local a = 1 ", 200, "return a .. ''", "1");
}

TEST(a_comparison_can_index_an_upvalue)
{
    struct fixture *f = *state;
    static const char *const keys[] = {"n > 10", "(n > 10)", "not (n <= 10)", "true and n > 10", "n ~= 0"};
    for (size_t i = 0; i < countof(keys); i++) {
        expect_repeated(f, "local fee = {[true] = 0, [false] = 5} local function f(n) return fee[", keys[i], 1,
                        "] end return f(20) .. f(0)", "05");
        expect_repeated(f, "local t = {} local function f(n) t[", keys[i], 1, "] = n end f(20) return t[true]", "20");
    }
}

TEST(next_takes_linear_time)
{
    struct fixture *f = *state;
    const char *fill = "local t, n = {}, 0 for i = 1, 30000 do t['k' .. i] = i end ";
    expect_repeated(f, fill, "", 0,
                    "local last = '' for k in next, t do assert(k > last) last, n = k, n + 1 end return n", "30000");
    expect_repeated(f, fill, "", 0, "for k in next, t do t[k] = nil n = n + 1 end return next(t) or n", "30000");
    expect_repeated(f, fill, "", 0, "for i = 1, 30000 do if next(t) and next(t) ~= nil then n = n + 1 end end return n",
                    "30000");
}

TEST(next_sees_the_current_keys)
{
    struct fixture *f = *state;
    expect(f,
           "local t, n = {}, 0 for i = 1, 100 do t[i] = i end for k in next, t do if k == 50 then break end end "
           "t[50.5] = 1 for k in next, t do n = n + 1 end return n",
           "101");
    expect(
        f,
        "local t, n = {}, 0 for i = 1, 40 do t[i] = i end for a in next, t do for b in next, t, a do n = n + 1 end end "
        "return n",
        "780");
    expect(f, "return (next({[false] = 1}) and 'a' or 'b') .. (next({[false] = 1}) == nil and 'c' or 'd')", "bd");
    expect(f, "local function next() return nil end return next({1}) and 'a' or 'b'", "b");
    expect(f, "local t = {a = 1, b = 2} return (pairs(t)(t, 'a'))", "b");
}

TEST(keys_of_other_types_come_last)
{
    expect(*state,
           "local t, s = {[{}] = 1, [true] = 1, x = 1, 1, [{}] = 1}, '' for k in pairs(t) do s = s .. type(k):sub(1, "
           "1) end "
           "for k in next, t do s = s .. type(k):sub(1, 1) end return s",
           "nsbttnsbtt");
}

TEST(metatables_follow_lua_5_1)
{
    struct fixture *f = *state;
    expect(f, "local m = {} local t = setmetatable({}, m) m.__index = {x = 7} return getmetatable(t) == m and t.x",
           "7");
    expect(
        f,
        "local t = setmetatable({}, {__call = function(t, n) return n == 0 and 0 or 1 + t(n - 1) end}) return t(15000)",
        "15000");
    expect(f, "return setmetatable({[0] = 0}, {__index = function(t, n) return t[n - 1] + 1 end})[180]", "180");
    expect(f,
           "local t = setmetatable({{}}, {__mode = 'v', __gc = error}) for i = 1, 1e5 do local garbage = {} end "
           "return type(t[1])",
           "table");
    expect(f,
           "local function new() return setmetatable({}, {__eq = function() return true end}) end return "
           "tostring(new() == new())",
           "false");
    assert_non_null(strstr(run_within(f, "\nsetmetatable({}, {})()", WORK_COMMAND_MAX), "on @user_script:2."));
    expect(f, "setmetatable({}, {__newindex = _G}).x = 1", "!ERR");
    expect(f, "return type(rawget(_G, 'redis')) .. type(rawget(_G, 'other'))", "tablenil");
}

TEST(the_library_is_complete)
{
    struct fixture *f = *state;
    expect(f, "local f = coroutine.wrap(function(a) return coroutine.yield(a + 1) * 2 end) return f(1) .. f(5)", "210");
    expect(f, "cjson.encode_sparse_array(true) return cjson.encode({[20] = 1})", "{\"20\":1}");
    expect(f, "return tostring(cjson.encode_sparse_array())", "false");
    expect(f, "return bit.ror(2, 1) .. math.cosh(0) .. type(os.clock())", "11number");
    expect(f,
           "cjson.encode_max_depth(1e9) local t = {} t[1] = t "
           "return select(2, pcall(cjson.encode, t))",
           "Cannot serialise, excessive nesting (8001)");
}

/* ---- Limits ---- */

TEST(a_call_metamethod_must_be_a_function)
{
    struct fixture *f = *state;
    expect(f, "local t = {} t.__call = t setmetatable(t, t) t()", "!ERR user_script:1: attempt to call a table value");
    expect(f, "local t = {} setmetatable(t, t) t.__call = t return tostring(pcall(t))", "false");
    expect(f, "getmetatable('').__call = 'x' return ('x')()", "!ERR user_script:1: attempt to call a string value");
    expect(f, "local t = {} t.__index = t return setmetatable(t, t).x", "!ERR user_script:1: loop in gettable");
}

TEST(nothing_runs_after_a_limit)
{
    static const char *const sources[] = {
        "xpcall(spin, spin)",
        "xpcall(error, spin)",
        "while true do pcall(xpcall, spin, spin) end",
        "xpcall(spin, setmetatable({}, {__call = spin}))",
        "error(setmetatable({}, {__tostring = spin, __index = spin})) spin()",
        "while true do coroutine.resume(coroutine.create(spin)) end",
        "xpcall(coroutine.wrap(function() xpcall(spin, spin) end), spin)",
        "while true do load(spin) end",
        "load(function() return ' ' end)",
        "while true do loadstring('xpcall(...)')(spin, spin) end",
        "table.insert({}, -2^27, 1)",
        "local s = ('1'):rep(1e5) while true do local n = s + 0 end",
    };
    for (size_t i = 0; i < countof(sources); i++) {
        char source[256];
        snprintf(source, sizeof source, "local function spin() while true do end end %s", sources[i]);
        expect_within(*state, source, strncmp(sources[i], "error", 5) == 0 ? "!ERR" : STOPPED, SMALL_LIMIT);
    }
}

TEST(long_chains_get_a_result_or_an_error)
{
    struct fixture *f = *state;
    const char *head = "local t = {} t.a = t t[t] = t return t", *too_deep = "!ERR Error compiling script";
    expect_repeated(f, head, ".a", 500, " == t and 1", "1");
    expect_repeated(f, head, ".a", 500, ".b.c", "!ERR user_script:1: attempt to index a nil value (field 'b')");
    expect_repeated(f, head, ".a", 140000, ".b.c", too_deep);
    expect_repeated(f, head, "[t]", 140000, ".b.c", too_deep);
    expect_repeated(f, "local t = {} t.a = t function t", ".a", 140000, ".b.c() end", too_deep);
    expect_repeated(f, "return ", "(", 140000, "", too_deep);
    expect_repeated(f, "", "do ", 140000, "", too_deep);
    expect_repeated(f, "local x = 1 return x", "%x", 10000, "", too_deep);
    expect_repeated(f, "local x = 1 return x", " or x", 140000, "", STOPPED);
    expect(f, "return type(loadstring('local t = ... return t' .. ('.a'):rep(140000) .. '.b.c'))", "nil");
}

/* The keys collide only once the table has 2^19 slots. That one rehash would take minutes. */
TEST(the_watchdog_ends_a_rehash)
{
    struct fixture *f = *state;
    expect(f, "local t = {} for i = 1, 3e5 do t[i * 524287] = 1 end", STOPPED);
    expect(f, "pcall(coroutine.wrap(function() local t = {} for i = 1, 3e5 do t[i * 524287] = 1 end end))", STOPPED);
    expect(f, "local t = {} for i = 1, 3e5 do t[i * 7] = 1 end return 1", "1");
}

/* The loop has too few instructions for the count hook, and takes many ticks of the watchdog on any machine. */
TEST(slow_instructions_report_progress)
{
    struct fixture *f = *state;
    const char *strings = "local a, b = ('\\0'):rep(2e5), ('\\0'):rep(2e5) ";
    expect_repeated(f, strings, "", 0, "return 1", "1");
    uint64_t without_loop = f->reports;
    expect_repeated(f, strings, "", 0, "for i = 1, 100 do local less = a < b end return 1", "1");
    assert_true(f->reports > without_loop + 2);
}

TEST_WITH(helpers_add_no_cost, setup_third, teardown)
{
    struct fixture *f = *state;
    const char *source = "local x, y = 0, 7 for i = 1, 4e5 do x = i % y end return x";
    expect_within(f, source, "6", SMALL_LIMIT);
    fixture_raise_level(f->store, LEVEL_FOURTH, 0);
    expect_within(f, source, "6", SMALL_LIMIT);
}

/* ---- Old entries ---- */

TEST_WITH(level_3_keeps_its_answers, setup_third, teardown)
{
    struct fixture *f = *state;
    expect(f, "return math.min(ARGV[1], ARGV[2])", "10");
    expect(f, "return -4 % 2 .. ''", "-0");
    expect(f, "return (function(...) return arg.n end)()", "!ERR user_script:1: Script attempted to access");
    expect(f, "for k in pairs({[{}] = 1}) do end", "!ERR user_script:1: cannot iterate");
    expect(f, "return type(bit.ror) .. type(cjson.new) .. tostring(getmetatable(''))", "nilnilfalse");
}

int main(void)
{
    return unit_run(setup, teardown);
}
