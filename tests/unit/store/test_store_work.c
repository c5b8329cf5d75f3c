/* test_store_work.c - the work meter: batches that are cut short, the limit for one command, the replay estimate, and
 * KEYS in slices. Work is counted, never timed. */
#include "tests/support/store_fixture.h"
#include "tests/support/leader_apply.h"
#include "store/base/little.h"
#include "store/key_scan.h"
#include "store/script/script.h"
#include "store/store_internal.h"
#include "tests/support/size.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define BUDGET (1000 * BATCH_BUDGET_UNIT)
#define BUSY "for i = 1, 1e6 do end" /* A few milliseconds, and several budgets. */
#define N_KEYS 300

/* Scripts know only "del KEY". */
static enum script_verdict host_encode(const struct script_request *r, struct buf *ret, bool *ret_writes,
                                       char error[SCRIPT_ERROR_MAX])
{
    (void)error;
    *ret_writes = true;
    command_add(ret, OP_DEL, 0, NULL, 0, r->args + 1, 1);
    return SCRIPT_ENCODED;
}

static const struct script_host host = {.encode = host_encode};

struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    struct buf batch;
    uint32_t n;
    struct outcome_buf out;
    uint64_t clock_ms;
    uint64_t cuts;
    char shown[256];
};

static void open_store(struct fixture *f)
{
    struct store_options options = fixture_options(f->dir);
    options.script_host = &host;
    f->store = fixture_open(&options);
}

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    fixture_dir(f->dir);
    open_store(f);
    f->clock_ms = 1000;
    batch_begin(&f->batch, 0, 0, 0);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    store_abandon(f->store);
    buf_release(&f->batch);
    outcome_buf_release(&f->out);
    fixture_remove_dir(f->dir);
    free(f);
    return 0;
}

static void add(struct fixture *f, enum command_op op, const char *first, const char *second)
{
    const int64_t nums[3] = {0};
    const struct bytes args[2] = {text(first == NULL ? "" : first), text(second == NULL ? "" : second)};
    assert_true(command_add(&f->batch, op, 0, nums, op == OP_EVAL ? 2 : 0, args, (first != NULL) + (second != NULL)) >=
                0);
    f->n++;
}

/* The outcomes as words: "cut", a script's error, or else the tag. */
static const char *show(struct fixture *f)
{
    struct outcome o;
    size_t len = 0;
    f->shown[0] = '\0';
    for (size_t at = 0; at < f->out.len && len < sizeof f->shown - 100;
         at += outcome_span(f->out.base + at, f->out.len - at)) {
        outcome_next(f->out.base + at, f->out.len - at, &o);
        if (o.tag == OUTCOME_REFUSAL && o.n == REFUSAL_BATCH_CUT)
            len += (size_t)sprintf(f->shown + len, "cut ");
        else if (o.tag == OUTCOME_REFUSAL && o.n == REFUSAL_SCRIPT)
            len += (size_t)sprintf(f->shown + len, "%.*s ", o.len < 46 ? (int)o.len : 46, o.bytes);
        else
            len += (size_t)sprintf(f->shown + len, "%c ", (char)o.tag);
    }
    return f->shown;
}

/* Applies what was added, as a batch of this origin with a budget. Node 0: without a budget. */
static const char *apply(struct fixture *f, uint64_t node, uint64_t seq)
{
    struct buf entry = {0};
    enum store_applied became;
    batch_begin(&entry, node, 1, seq);
    command_append(&entry, bytes_at(f->batch.base + BATCH_HEADER_BYTES, f->batch.len - BATCH_HEADER_BYTES));
    batch_set_count(entry.base, f->n);
    batch_set_work_budget(entry.base, BUDGET);
    batch_stamp(entry.base, f->clock_ms);
    f->out.len = f->n = 0;
    f->batch.len = BATCH_HEADER_BYTES;
    assert_int_equal(leader_apply(f->store, store_applied(f->store) + 1, 1, entry.base, entry.len, &f->out, &became),
                     0);
    buf_release(&entry);
    return became == STORE_APPLIED ? show(f) : "skipped";
}

static void raise_level(struct fixture *f)
{
    enum store_applied became;
    batch_set_level(f->batch.base, LEVEL_THIRD);
    assert_int_equal(
        leader_apply(f->store, store_applied(f->store) + 1, 1, f->batch.base, BATCH_HEADER_BYTES, &f->out, &became), 0);
}

/* ---- Entries ---- */

TEST(a_batch_is_cut_after_the_command_that_exceeds_its_budget)
{
    struct fixture *f = *state;
    raise_level(f);
    add(f, OP_SET, "a", "1");
    add(f, OP_EVAL, BUSY, "0");
    add(f, OP_SET, "b", "1");
    assert_string_equal(apply(f, 1, 1), "k n cut ");
    add(f, OP_SET, "c", "1");
    assert_string_equal(apply(f, 1, 2), "skipped");
    assert_int_equal(store_keys(f->store), 1);
    add(f, OP_SET, "b", "1");
    assert_string_equal(apply(f, 1, 2 + BATCH_CUT_SKIP), "k ");
}

TEST(no_batch_is_cut_before_level_3)
{
    struct fixture *f = *state;
    add(f, OP_EVAL, BUSY, "0");
    add(f, OP_SET, "b", "1");
    assert_string_equal(apply(f, 1, 1), "n k ");
}

TEST(a_huge_float_is_charged_only_from_level_6)
{
    struct fixture *f = *state;
    fixture_raise_level(f->store, LEVEL_FIFTH, f->clock_ms);
    add(f, OP_INCRBYFLOAT, "huge", "1e4900");
    assert_null(strstr(apply(f, 1, 1), "cut"));
    fixture_raise_level(f->store, LEVEL_SIXTH, f->clock_ms);
    add(f, OP_INCRBYFLOAT, "small", "1.5");
    assert_null(strstr(apply(f, 1, 2), "cut"));
    add(f, OP_INCRBYFLOAT, "huge", "1e4900");
    assert_non_null(strstr(apply(f, 1, 3), "cut"));
}

TEST(a_reply_that_is_too_large_is_charged_only_from_level_6)
{
    static char value[1 << 20];
    struct fixture *f = *state;
    struct bytes keys[100];
    memset(value, 'v', sizeof value - 1);
    for (size_t i = 0; i < 100; i++)
        keys[i] = text("large");
    add(f, OP_SET, "large", value);
    apply(f, 0, 0);
    for (unsigned level = LEVEL_FIFTH; level <= LEVEL_SIXTH; level++) {
        fixture_raise_level(f->store, level, f->clock_ms);
        assert_true(command_add(&f->batch, OP_MGET, 0, NULL, 0, keys, 100) >= 0);
        f->n++;
        assert_int_equal(strstr(apply(f, level, 1), "cut") != NULL, level == LEVEL_SIXTH);
        assert_int_equal(f->shown[0], OUTCOME_REFUSAL);
    }
}

TEST(heavy_commands_pause_after_a_heavy_entry_even_across_a_restart)
{
    struct fixture *f = *state;
    raise_level(f);
    add(f, OP_EVAL, BUSY, "0");
    assert_string_equal(apply(f, 1, 1), "n cut ");
    store_close(f->store);
    open_store(f);
    add(f, OP_SET, "a", "1");
    add(f, OP_EVAL, "return 1", "0");
    assert_string_equal(apply(f, 2, 1), "k cut ");
    f->clock_ms += 1000;
    add(f, OP_EVAL, "return 1", "0");
    assert_string_equal(apply(f, 2, 2 + BATCH_CUT_SKIP), "i ");
}

/* Lua seeds its hashes differently in each state, and allocates accordingly. */
TEST(the_work_of_a_script_does_not_depend_on_the_layout_of_its_tables)
{
    if (test_skips_large_cases())
        skip();
    struct fixture *f = *state;
    uint64_t first = 0;
    void *shifts[40];
    raise_level(f);
    for (size_t i = 0; i < 40; i++) {
        shifts[i] = malloc(1500); /* So that the next state has another address. */
        add(f, OP_EVAL,
            "for n = 1, 2000 do local t = {} for i = 1, 9 do t['k' .. n + i] = i end t[2] = 1 t[1] = 1 "
            "for i = 1, 9 do t['k' .. n + i] = nil end for k in pairs(t) do end "
            "for i = 1, 9 do t['j' .. n + i] = i end pcall(cjson.encode, t) end",
            "0");
        f->clock_ms += 1000;
        assert_string_equal(apply(f, 1, 1 + i * (BATCH_CUT_SKIP + 1)), "n cut ");
        uint64_t work = little_u64(f->out.base + f->out.len - 8);
        first = i <= 1 ? work : first; /* The call that stores the script is charged for compiling it. */
        assert_int_equal(work, first);
    }
    for (size_t i = 0; i < 40; i++)
        free(shifts[i]);
}

TEST(scripts_count_in_the_replay_estimate)
{
    if (test_skips_large_cases())
        skip();
    struct fixture *f = *state;
    for (int i = 0; i < 400; i++)
        add(f, OP_SET, "a", "1");
    apply(f, 0, 0);
    assert_false(lag_is_long(&f->store->lag, 0));
    for (int i = 0; i < 400; i++)
        add(f, OP_EVAL, "for i = 1, 200000 do end", "0"); /* About 1 ms. */
    apply(f, 0, 0);
    assert_true(lag_is_long(&f->store->lag, 0));
}

TEST(large_values_count_in_the_replay_estimate)
{
    struct fixture *f = *state;
    const int64_t offset = 4 << 20;
    command_add(&f->batch, OP_SETRANGE, 0, &offset, 1, (struct bytes[]){text("a"), text("x")}, 2);
    f->n++;
    for (int i = 0; i < 250; i++)
        add(f, OP_APPEND, "a", "x");
    apply(f, 0, 0);
    assert_true(lag_is_long(&f->store->lag, 0));
}

/* ---- The limit for one command ---- */

#define TWO_LONG_STRINGS "local a = string.rep('1', 4e6) local b = a:sub(2) .. '1' local t = {[a] = 1} "
#define STOPPED "ERR script stopped: it exceeded the work limit "

TEST(scripts_are_charged_for_long_strings)
{
    if (test_skips_large_cases())
        skip();
    static const char *const steps[] = {"local x = a < b", "local x = a ~= b",   "local x = t[b]",
                                        "rawequal(a, b)",  "table.sort({a, b})", "math.abs(a)"};
    struct fixture *f = *state;
    char source[256];
    raise_level(f);
    for (size_t i = 0; i < countof(steps); i++) {
        snprintf(source, sizeof source, TWO_LONG_STRINGS "for i = 1, 2000 do %s end", steps[i]);
        add(f, OP_EVAL, source, "0");
        assert_string_equal(apply(f, 0, 0), STOPPED);
    }
}

/* The first run has deleted the key by the time it meets the long strings. */
TEST(a_script_that_is_run_again_takes_effect_once)
{
    struct fixture *f = *state;
    raise_level(f);
    add(f, OP_SET, "k", "1");
    add(f, OP_EVAL,
        "assert(redis.call('del', 'k') == 1) " TWO_LONG_STRINGS "local u = {[1] = {'[', [[]==]]}, x = -1} "
        "assert(a == b and a <= b and not (a > b) and a ~= 1 and 1 + 1 >= 2 and u.x<-0 and a .. 1 > b) "
        "assert(t[b] == 1 and u[ u[2] or 1 ][#u + 1] == ']==' and rawequal(a, b) and math.abs('-2') == 2) "
        "return bit.band(3, 1)",
        "0");
    assert_string_equal(apply(f, 0, 0), "k i ");
    assert_int_equal(store_keys(f->store), 0);
}

static void add_slow_match(struct fixture *f)
{
    static char key[32000], glob[16000];
    memset(key, 'a', sizeof key - 1);
    memset(glob, 'a', sizeof glob - 1);
    glob[0] = '*';
    glob[sizeof glob - 2] = 'b';
    add(f, OP_SET, key, "1");
    add(f, OP_KEYS, glob, NULL);
}

static void count_call(void *ctx)
{
    ++*(unsigned *)ctx;
}

TEST(a_slow_pattern_is_stopped_from_level_3_on_and_reports_progress)
{
    if (test_skips_large_cases())
        skip();
    struct fixture *f = *state;
    unsigned reports = 0;
    store_on_progress(f->store, count_call, &reports);
    add_slow_match(f);
    assert_string_equal(apply(f, 0, 0), "k a ");
    assert_true(reports > 1000);
    raise_level(f);
    add_slow_match(f);
    assert_string_equal(apply(f, 0, 0), "k r ");
}

/* ---- The library of scripts ---- */

TEST(one_long_match_reports_progress_at_every_level)
{
    struct fixture *f = *state;
    unsigned reports = 0;
    store_on_progress(f->store, count_call, &reports);
    for (int i = 0; i < 2; i++) {
        reports = 0;
        add(f, OP_EVAL, "return ('a'):rep(3000):find('^.-.-b')", "0");
        assert_string_equal(apply(f, 0, 0), "n ");
        assert_in_range(reports, 200, 2000);
        raise_level(f);
    }
}

TEST(library_rates_do_not_stop_scripts_before_level_3)
{
    static const char source[] = "local s = ('a'):rep(1e5) return s:find('[' .. s .. ']*')";
    struct fixture *f = *state;
    add(f, OP_EVAL, source, "0");
    assert_string_equal(apply(f, 0, 0), "i ");
    raise_level(f);
    add(f, OP_EVAL, source, "0");
    assert_string_equal(apply(f, 0, 0), STOPPED);
}

/* Several budgets in so few instructions that the script is not run again for its long strings. */
#define COSTLY_CALLS "for i = 1, 3000 do pcall(type, 1) end"

/* The script exceeds the budget of its batch, and the cut reports its work. */
static uint64_t work_of(struct fixture *f, const char *setup_source, const char *body, int times)
{
    char source[512];
    snprintf(source, sizeof source, COSTLY_CALLS " %s for i = 1, %d do %s end", setup_source, times, body);
    add(f, OP_SCRIPT_LOAD, source, NULL);
    apply(f, 0, 0);
    add(f, OP_EVAL, source, "0");
    f->clock_ms += 10000;
    assert_string_equal(apply(f, 1, 1 + f->cuts++ * (BATCH_CUT_SKIP + 1)), "n cut ");
    return little_u64(f->out.base + f->out.len - 8);
}

#define NUMBERS "local t = {} for i = 1, 1000 do t[i] = i end"
#define NAMES "local t = {} for i = 1, 1000 do t['k' .. i] = i end"
#define LONG_NAMES "local t, s = {}, ('a'):rep(1000) for i = 1, 100 do t[s .. i] = i end"

/* The charge for each call is within a factor of two of its approximate time. */
TEST(library_calls_are_charged_for_their_time)
{
    static const struct {
        const char *setup, *body;
        uint64_t ns;
    } calls[] = {
        {"", "string.format('%99.99f', 1e308)", 12000},
        {"", "local x = 0.1 .. ''", 450},
        {"", "math.fmod(1e308, 3)", 1200},
        {"", "local x = {}", 90},
        {"local s = ('a'):rep(200)", "s.format('%q', s)", 1000},
        {"local s = ('1'):rep(200)", "bit.bor(s)", 500},
        {NUMBERS, "table.insert(t, 1, table.remove(t, 1))", 35000},
        {NUMBERS, "table.sort(t)", 500000},
        {NUMBERS, "table.concat(t)", 130000},
        {NUMBERS, "for _ in ipairs(t) do end", 60000},
        {NUMBERS, "math.max(unpack(t))", 20000},
        {NUMBERS, "cjson.encode(t)", 200000},
        {NAMES, "next(t)", 80000},
        {NAMES, "pairs(t)", 900000},
        {NAMES, "table.maxn(t)", 70000},
    };
    struct fixture *f = *state;
    raise_level(f);
    for (size_t i = 0; i < countof(calls); i++) {
        int times = (int)(5000000 / calls[i].ns);
        uint64_t work = work_of(f, calls[i].setup, calls[i].body, times) - work_of(f, calls[i].setup, "", times);
        uint64_t ns = work * 1000 / WORK_A_US / (uint64_t)times;
        if (ns < calls[i].ns / 2 || ns > calls[i].ns * 2)
            fail_msg("%s is charged %llu ns", calls[i].body, (unsigned long long)ns);
    }
}

TEST(the_work_of_walking_long_keys_does_not_depend_on_their_order)
{
    static const char body[] = "pairs(t) next(t) t[t] = 1 pcall(next, t) pcall(pairs, t) t[t] = nil";
    struct fixture *f = *state;
    void *shifts[8];
    raise_level(f);
    uint64_t first = work_of(f, LONG_NAMES, body, 1);
    for (size_t i = 0; i < 8; i++) {
        shifts[i] = malloc(1500); /* So that the next state has another address. */
        assert_int_equal(work_of(f, LONG_NAMES, body, 1), first);
    }
    for (size_t i = 0; i < 8; i++)
        free(shifts[i]);
}

TEST(sorting_strings_of_a_kilobyte_is_cheap)
{
    struct fixture *f = *state;
    raise_level(f);
    uint64_t work =
        work_of(f, "local t, s = {}, ('a'):rep(1000) for i = 1, 2000 do t[i] = -i .. s end", "table.sort(t)", 1);
    assert_in_range(work, 0, WORK_COMMAND_MAX / 25);
}

TEST(passing_many_values_is_charged)
{
    struct fixture *f = *state;
    raise_level(f);
    uint64_t work = work_of(f, NUMBERS " local function g() end local function h(...) for i = 1, 1e5 do g(...) end end",
                            "h(unpack(t))", 1);
    assert_in_range(work, 100000 * 1000 / 12, 100000 * 1000 / 3);
}

#define EMPTIED "local t = {} for i = 1, 1e5 do t[-i] = 1 end for i = 1, 1e5 do t[-i] = nil end "

/* Without the resizing, each of these loops takes about an hour to reach the limit. */
TEST(walks_through_an_emptied_table_reach_the_limit)
{
    if (test_skips_large_cases())
        skip();
    static const char *const sources[] = {EMPTIED "while true do next(t) end",
                                          EMPTIED "while true do cjson.encode(t) end"};
    struct fixture *f = *state;
    raise_level(f);
    for (size_t i = 0; i < countof(sources); i++) {
        add(f, OP_EVAL, sources[i], "0");
        assert_memory_equal(apply(f, 0, 0), STOPPED, strlen("ERR script stopped"));
    }
}

TEST(resizing_keeps_the_contents_of_a_table)
{
    struct fixture *f = *state;
    raise_level(f);
    add(f, OP_EVAL,
        EMPTIED "t[1], t[2], t.a, t[0.5], t[true] = 1, 2, 3, 4, 5 "
                "for i = 1, 3000 do local order = '' "
                "for k, v in pairs(t) do order = order .. v next(t) end assert(order == '41235' and #t == 2) end",
        "0");
    assert_string_equal(apply(f, 0, 0), "n ");
}

/* ---- KEYS in slices ---- */

static const char *name_of(const char *prefix, int i)
{
    static char name[32];
    snprintf(name, sizeof name, "%s%d", prefix, i);
    return name;
}

/* Runs KEYS * over N_KEYS keys, with change(f, i) applied after slice i. Returns how often each key was listed. */
static int64_t scan_while(struct fixture *f, void (*change)(struct fixture *f, int i), int listed[N_KEYS])
{
    struct buf command = {0};
    struct key_scan *scan;
    const struct outcome_buf *out = NULL;
    struct outcome array, o;
    const struct bytes glob = text("*");
    for (int i = 0; i < N_KEYS; i++)
        add(f, OP_SET, name_of("k", i), "1");
    apply(f, 0, 0);
    command_add(&command, OP_KEYS, 0, NULL, 0, &glob, 1);
    assert_int_equal(key_scan_open(f->store, command.base, command.len, &scan), 0);
    for (int i = 0; out == NULL; i++) {
        assert_int_equal(key_scan_step(scan, 1, 0, &out), 0);
        change(f, i);
        apply(f, 0, 0);
    }
    size_t at = outcome_next(out->base, out->len, &array);
    for (int64_t left = array.n; left > 0; left--) {
        char name[32] = "";
        at += outcome_next(out->base + at, out->len - at, &o);
        memcpy(name, o.bytes, o.len);
        assert_int_equal(name[0], 'k');
        listed[strtol(name + 1, NULL, 10)]++;
    }
    key_scan_close(scan);
    buf_release(&command);
    return array.n;
}

static void assert_lists_each_key_once(struct fixture *f, void (*change)(struct fixture *f, int i))
{
    int listed[N_KEYS] = {0};
    assert_int_equal(scan_while(f, change, listed), N_KEYS);
    for (int i = 0; i < N_KEYS; i++)
        assert_int_equal(listed[i], 1);
}

static void churn(struct fixture *f, int i)
{
    add(f, OP_DEL, name_of("k", i), NULL);
    add(f, OP_SET, name_of("k", i * 7 % N_KEYS), "2");
    add(f, OP_SET, name_of("new", i), "1");
    if (i == 50)
        assert_int_equal(store_flush_now(f->store), 0);
}

TEST(a_scan_lists_the_keys_of_its_first_slice)
{
    assert_lists_each_key_once(*state, churn);
}

static void delete_and_roll_back(struct fixture *f, int i)
{
    if (i % 100 == 10)
        add(f, OP_EVAL, "for i = 0, 299 do redis.call('del', 'k' .. i) end local t = {} t[1] = t return t", "0");
}

TEST(a_scan_lists_a_key_once_that_a_stopped_script_has_put_back)
{
    struct fixture *f = *state;
    assert_lists_each_key_once(f, delete_and_roll_back);
    assert_int_equal(store_keys(f->store), N_KEYS);
}

static void flush_and_set(struct fixture *f, int i)
{
    if (i != 100)
        return;
    add(f, OP_FLUSHALL, NULL, NULL);
    add(f, OP_SET, "k7", "1");
}

TEST(a_scan_starts_again_after_flushall)
{
    int listed[N_KEYS] = {0};
    assert_int_equal(scan_while(*state, flush_and_set, listed), 1);
    assert_int_equal(listed[7], 1);
}

int main(void)
{
    return unit_run(setup, teardown);
}
