/* test_node_sets.c - sets, SORT, bitmaps and HyperLogLog against models, at their limits and below their feature level.
 * The transcripts in tests/compat/transcripts check single replies against Redis. */
#include "tests/support/store_words.h"
#include "store/types/draws.h"
#include "store/types/hll.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define SETS 3
#define MEMBERS 1500
#define MEMBER_BYTES_MAX 600
#define ARGS_MAX (MEMBERS + 8)
#define MIB ((size_t)1 << 20)

static struct chance chance;
static const char *const keys[SETS] = {"a", "b", "c"};
static bool model[SETS][MEMBERS];

static unsigned below(unsigned n)
{
    return (unsigned)chance_below(&chance, n);
}

static int setup(void **state)
{
    words_setup(state);
    coord_raise_level(*state, LEVEL_THIRD);
    chance = (struct chance){1};
    memset(model, 0, sizeof model);
    return 0;
}

/* ---- Requests of any size ---- */

static struct bytes request[ARGS_MAX];
static size_t n_request;

static void add(struct bytes word)
{
    assert_true(n_request < ARGS_MAX);
    request[n_request++] = word;
}

[[gnu::format(printf, 1, 2)]] static void begin(const char *format, ...);
static void begin(const char *format, ...)
{
    static char line[256];
    va_list args;
    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    n_request = 0;
    for (char *rest = line, *word; (word = strsep(&rest, " ")) != NULL;)
        add(bytes_of_text(word));
}

static size_t reply_at;

static struct outcome next(struct coord *f)
{
    struct outcome o;
    size_t used = outcome_next(f->out.base + reply_at, f->out.len - reply_at, &o);
    assert_true(used > 0);
    reply_at += used;
    return o;
}

/* Returns the head of the reply; next() returns what follows it. */
static struct outcome run(struct coord *f)
{
    words_apply(f, request, n_request, WALL_MS, chance_below(&chance, UINT32_MAX));
    reply_at = 0;
    return next(f);
}

static int64_t run_for_number(struct coord *f)
{
    struct outcome o = run(f);
    assert_int_equal(o.tag, OUTCOME_INT);
    return o.n;
}

static void assert_refused_without_change(struct coord *f, enum refusal code)
{
    uint64_t revision = store_revision(f->store);
    struct outcome o = run(f);
    assert_int_equal(o.tag, OUTCOME_REFUSAL);
    assert_int_equal(o.n, code);
    assert_int_equal(store_revision(f->store), revision);
}

/* Its number, padded with dots; some are too long for a leaf. */
static struct bytes member(unsigned i)
{
    static char texts[MEMBERS][MEMBER_BYTES_MAX];
    size_t len = (size_t)sprintf(texts[i], "%u", i), padded = i % 50 == 49 ? 240 + i % 300 : len + i % 3;
    memset(texts[i] + len, '.', padded - len);
    return bytes_at(texts[i], padded);
}

static unsigned next_member(struct coord *f)
{
    struct outcome o = next(f);
    unsigned i = 0;
    assert_int_equal(o.tag, OUTCOME_BULK);
    for (size_t at = 0; at < o.len && o.bytes[at] != '.'; at++)
        i = i * 10 + (unsigned)(o.bytes[at] - '0');
    assert_true(i < MEMBERS && bytes_equal(bytes_at(o.bytes, o.len), member(i)));
    return i;
}

/* ---- Sets ---- */

static unsigned count(const bool *set)
{
    unsigned n = 0;
    for (unsigned i = 0; i < MEMBERS; i++)
        n += set[i];
    return n;
}

static void assert_reply_is(struct coord *f, const bool *want)
{
    bool found[MEMBERS] = {false};
    struct outcome head = run(f);
    assert_int_equal(head.tag, OUTCOME_SET);
    assert_int_equal(head.n, count(want));
    while (reply_at < f->out.len)
        found[next_member(f)] = true;
    assert_memory_equal(found, want, sizeof found);
}

static void change(struct coord *f, unsigned k, bool adds, unsigned n)
{
    int64_t changed = 0;
    begin("%s %s", adds ? "SADD" : "SREM", keys[k]);
    for (; n > 0; n--) {
        unsigned i = below(MEMBERS);
        add(member(i));
        changed += model[k][i] != adds;
        model[k][i] = adds;
    }
    assert_int_equal(run_for_number(f), changed);
}

static void pop(struct coord *f, unsigned k, unsigned n)
{
    unsigned before = count(model[k]);
    begin("SPOP %s %u", keys[k], n);
    assert_int_equal(run(f).n, n < before ? n : before);
    while (reply_at < f->out.len) {
        unsigned i = next_member(f);
        assert_true(model[k][i]);
        model[k][i] = false;
    }
}

static void move(struct coord *f, unsigned from, unsigned to)
{
    unsigned i = below(MEMBERS);
    bool had = model[from][i];
    begin("SMOVE %s %s", keys[from], keys[to]);
    add(member(i));
    assert_int_equal(run_for_number(f), had);
    model[from][i] = false;
    model[to][i] |= had;
}

static void combine(struct coord *f, unsigned to, unsigned x, unsigned y)
{
    static const char *const names[] = {"SINTER", "SUNION", "SDIFF"};
    unsigned operation = below(3);
    bool want[MEMBERS];
    for (unsigned i = 0; i < MEMBERS; i++)
        want[i] = operation == 1 ? model[x][i] || model[y][i] : model[x][i] && model[y][i] == (operation == 0);
    begin("%s %s %s %s", names[operation], keys[x], keys[y], keys[y]);
    assert_reply_is(f, want);
    if (operation == 0) {
        begin("SINTERCARD 2 %s %s LIMIT 600", keys[x], keys[y]);
        assert_int_equal(run_for_number(f), count(want) < 600 ? count(want) : 600);
    }
    begin("%sSTORE %s %s %s", names[operation], keys[to], keys[x], keys[y]);
    assert_int_equal(run_for_number(f), count(want));
    memcpy(model[to], want, sizeof want);
}

TEST(sets_match_their_model)
{
    struct coord *f = *state;
    for (unsigned step = 0; step < 400; step++) {
        unsigned k = below(SETS), what = below(8), n = 1 + below(below(2) == 0 ? 5 : MEMBERS);
        if (what < 5)
            change(f, k, what < 4, n);
        else if (what == 5)
            pop(f, k, n);
        else if (what == 6)
            move(f, below(SETS), k);
        else
            combine(f, k, below(SETS), below(SETS));
        begin("SMEMBERS %s", keys[k]);
        assert_reply_is(f, model[k]);
        assert_string_equal(say(f, 0, "EXISTS %s", keys[k]), count(model[k]) > 0 ? "1" : "0");
        if (step % 200 == 100)
            coord_reopen(f);
    }
}

TEST(a_scan_returns_each_lasting_member_once)
{
    struct coord *f = *state;
    unsigned seen[MEMBERS] = {0}, pages = 0;
    bool lasting[MEMBERS];
    char cursor[24] = "0";
    change(f, 0, true, MEMBERS);
    memcpy(lasting, model[0], sizeof lasting);
    do {
        begin("SSCAN a %s COUNT 20", cursor);
        run(f);
        struct outcome o = next(f);
        snprintf(cursor, sizeof cursor, "%.*s", (int)o.len, o.bytes);
        assert_true(strtoull(cursor, NULL, 10) < UINT64_C(1) << 53);
        for (int64_t n = next(f).n; n > 0; n--)
            seen[next_member(f)]++;
        change(f, 0, pages++ % 2 == 0, 30);
        for (unsigned i = 0; i < MEMBERS; i++)
            lasting[i] = lasting[i] && model[0][i];
    } while (strcmp(cursor, "0") != 0);
    assert_in_range(pages, 30, MEMBERS / 20);
    for (unsigned i = 0; i < MEMBERS; i++)
        assert_in_range(seen[i], lasting[i], 1);
}

/* Few of many, most of them, and with repetition: each takes another path. */
TEST(every_member_is_drawn_equally_often)
{
    static const int counts[] = {5, 150, -100};
    struct coord *f = *state;
    begin("SADD a");
    for (unsigned i = 0; i < 200; i++)
        add(member(i));
    run(f);
    for (size_t c = 0; c < countof(counts); c++) {
        unsigned drawn[200] = {0};
        for (int total = 0; total < 200 * 100; total += abs(counts[c])) {
            bool is_in_reply[200] = {false};
            begin("SRANDMEMBER a %d", counts[c]);
            assert_int_equal(run(f).n, abs(counts[c]));
            while (reply_at < f->out.len) {
                unsigned i = next_member(f);
                assert_true(counts[c] < 0 || !is_in_reply[i]);
                is_in_reply[i] = true;
                drawn[i]++;
            }
        }
        for (unsigned i = 0; i < 200; i++)
            assert_in_range(drawn[i], 55, 145);
    }
    begin("SRANDMEMBER a %d", -DRAWS_REPEATED_MAX - 1);
    assert_refused_without_change(f, REFUSAL_TOO_MANY_MEMBERS_DRAWN);
}

TEST(the_encoding_is_named_as_in_redis_7_2)
{
    struct coord *f = *state;
    for (unsigned i = 0; i <= 512; i++) {
        say(f, 0, "SADD a %u", i);
        assert_string_equal(say(f, 0, "OBJECT ENCODING a"), i < 512 ? "'intset'" : "'hashtable'");
        say(f, 0, "SADD b %s%u", i == 3 ? "x" : "", i);
        assert_string_equal(say(f, 0, "OBJECT ENCODING b"), i < 3     ? "'intset'"
                                                            : i < 128 ? "'listpack'"
                                                                      : "'hashtable'");
    }
    say(f, 0, "SADD c %065d", 1);
    assert_string_equal(say(f, 0, "OBJECT ENCODING c"), "'hashtable'");
}

/* ---- Limits ---- */

TEST(a_result_that_is_too_large_changes_nothing)
{
    struct coord *f = *state;
    uint8_t *large = calloc(1, 7 * MIB);
    for (uint8_t i = 0; i < 8; i++) {
        large[0] = i;
        begin("SADD a");
        add(bytes_at(large, 7 * MIB));
        run(f);
    }
    free(large);
    begin("SPOP a 7");
    assert_refused_without_change(f, REFUSAL_REPLY_TOO_LARGE);
    begin("SPOP a 8");
    assert_refused_without_change(f, REFUSAL_REPLY_TOO_LARGE);
    begin("SDIFFSTORE b a");
    assert_refused_without_change(f, REFUSAL_RESULT_TOO_LARGE);
    begin("SORT a ALPHA STORE b");
    assert_refused_without_change(f, REFUSAL_SORT_TOO_LARGE);
    begin("SETBIT b %zu 1", 64 * MIB);
    assert_refused_without_change(f, REFUSAL_VALUE_TOO_LONG);
    begin("BITFIELD b SET u8 0 1 SET u8 %zu 1", 64 * MIB - 7);
    assert_refused_without_change(f, REFUSAL_VALUE_TOO_LONG);
    begin("SSCAN a 0 COUNT 100");
    run(f);
    next(f);
    assert_int_equal(next(f).n, 3);
    say(f, 0, "DEL a");
}

TEST(the_reply_of_sort_is_bounded)
{
    struct coord *f = *state;
    say(f, 0, "SETBIT v1 %zu 1", 8 * MIB);
    for (int i = 0; i < 50; i++)
        say(f, 0, "RPUSH l 1");
    begin("SORT l GET v*");
    assert_refused_without_change(f, REFUSAL_REPLY_TOO_LARGE);
}

TEST(too_much_work_changes_nothing)
{
    struct coord *f = *state;
    for (unsigned i = 0; i < 4000; i += 4)
        say(f, 0, "SADD a %u %u %u %u", i, i + 1, i + 2, i + 3);
    begin("SUNIONSTORE b");
    while (n_request < ARGS_MAX)
        add(text("a"));
    assert_refused_without_change(f, REFUSAL_WORK_LIMIT);
    say(f, 0, "SETBIT long %zu 1", 8 * MIB);
    begin("BITOP AND b long");
    while (n_request < ARGS_MAX)
        add(text("none"));
    assert_refused_without_change(f, REFUSAL_WORK_LIMIT);
}

static const char *error_at_level_2(enum command_op *ret_op)
{
    static const struct config limits = {.max_key_bytes = 1000, .max_value_bytes = 1000};
    static struct encoding e;
    const struct command_row *row;
    e = (struct encoding){.level = LEVEL_DATABASES};
    commands_prepare_at(&limits, request, n_request, &e, &row, WALL_MS, 1);
    *ret_op = e.op;
    return e.error;
}

TEST(new_forms_of_old_commands_wait_for_level_3)
{
    enum command_op op;
    begin("SET k v IFNE w");
    assert_string_equal(error_at_level_2(&op), "ERR syntax error");
    begin("SORT k STORE d LIMIT x y");
    assert_string_equal(error_at_level_2(&op), "ERR SORT with STORE is not supported");
    begin("SORT k BY w* DESC");
    assert_string_equal(error_at_level_2(&op), "");
    assert_int_equal(op, OP_SORT);
}

/* ---- SORT ---- */

TEST(sort_orders_by_weight_and_keeps_ties_in_place)
{
    struct coord *f = *state;
    unsigned weights[MEMBERS];
    for (unsigned i = 0; i < MEMBERS; i++) {
        begin("RPUSH l");
        add(member(i));
        run(f);
        weights[i] = below(10);
        struct bytes m = member(i);
        char key[MEMBER_BYTES_MAX + 1] = "w", weight = (char)('0' + weights[i]);
        memcpy(key + 1, m.base, m.len);
        begin("SET");
        add(bytes_at(key, m.len + 1));
        add(bytes_at(&weight, 1));
        run(f);
    }
    begin("SORT l BY w* ALPHA DESC STORE l");
    assert_int_equal(run_for_number(f), MEMBERS);
    begin("LRANGE l 0 -1");
    assert_int_equal(run(f).n, MEMBERS);
    for (unsigned weight = 10; weight-- > 0;)
        for (unsigned i = 0; i < MEMBERS; i++)
            if (weights[i] == weight)
                assert_int_equal(next_member(f), i);
}

TEST(sort_store_serves_a_blocked_client)
{
    struct coord *f = *state;
    say(f, 0, "SADD a 2 1");
    assert_non_null(strstr(say(f, 0, "BLPOP l 0"), "later"));
    assert_string_equal(say(f, 0, "SORT a STORE l"), "2");
    assert_non_null(strstr(f->events, "offered"));
}

/* ---- Strings ---- */

TEST(set_ifne_writes_unless_the_value_is_equal)
{
    struct coord *f = *state;
    assert_string_equal(say(f, 0, "SET k 1 IFNE 1"), "OK");
    assert_string_equal(say(f, 0, "SET k 2 IFNE 1"), "nil");
    assert_string_equal(say(f, 0, "SET k 3 IFNE 2 GET"), "'1'");
    assert_string_equal(say(f, 0, "GET k"), "'3'");
    say(f, 0, "SADD a 1");
    assert_string_equal(say(f, 0, "SET a 1 IFNE 1"), "!1");
    assert_string_equal(say(f, 0, "SET k 1 IFNE 1 NX"), "ERR syntax error");
    assert_string_equal(say(f, 0, "SET k 1 IFNE 1 IFEQ 2"), "ERR syntax error");
    assert_string_equal(say(f, 0, "SET k 1 XX IFNE 1"), "ERR syntax error");
}

TEST(bit_ranges_match_their_model)
{
    enum { BITS = 1024 };
    struct coord *f = *state;
    bool bits[BITS] = {false};
    say(f, 0, "SETBIT k %d 0", BITS - 1);
    for (unsigned step = 0; step < 300; step++) {
        unsigned width = 1 + below(64), at = below(BITS - width), bit = step / 50 % 2, ones = 0;
        unsigned start = below(BITS), last = start + below(BITS - start);
        int found = -1;
        say(f, 0, "BITFIELD k SET i%u %u %d", width, at, -(int)bit);
        memset(bits + at, (int)bit, width);
        for (unsigned i = start; i <= last; i++) {
            ones += bits[i];
            found = found < 0 && bits[i] != bit ? (int)i : found;
        }
        begin("BITCOUNT k %u %u BIT", start, last);
        assert_int_equal(run_for_number(f), ones);
        begin("BITPOS k %d %u %u BIT", !bit, start, last);
        assert_int_equal(run_for_number(f), found);
    }
}

TEST_WITH(a_sketch_survives_encoding_and_estimates_within_its_error, NULL, NULL)
{
    static struct hll h, decoded;
    uint8_t encoded[HLL_DENSE_BYTES];
    for (uint64_t n = 1, checked = 1; n <= 1000000; n++) {
        struct hll_update u = hll_update_of(bytes_at(&n, sizeof n));
        h.registers[u.index] = u.value > h.registers[u.index] ? u.value : h.registers[u.index];
        if (n < checked)
            continue;
        checked += checked / 2 + 1;
        decoded = (struct hll){0};
        struct bytes value = bytes_at(encoded, hll_encode(&h, encoded));
        assert_true(hll_is_valid(value) && hll_merge(&decoded, value));
        assert_memory_equal(decoded.registers, h.registers, HLL_REGISTERS);
        assert_true(hll_is_dense(value) ? n > 1000 : n < 3000);
        assert_in_range(hll_estimate(&h), n - n / 33, n + n / 33);
    }
    memset(h.registers, 51, HLL_REGISTERS);
    assert_int_equal(hll_estimate(&h), INT64_MAX);
}

TEST_WITH(a_sparse_sketch_of_any_other_length_is_corrupt, NULL, NULL)
{
    static struct hll h = {.registers = {[100] = 3, [HLL_REGISTERS - 1] = 32}}, decoded;
    uint8_t encoded[HLL_DENSE_BYTES] = {0};
    size_t whole = hll_encode(&h, encoded);
    for (size_t len = HLL_HEADER_BYTES; len < whole + 3; len++)
        assert_int_equal(hll_merge(&decoded, bytes_at(encoded, len)), len == whole);
    h.registers[0] = 33;
    assert_int_equal(hll_encode(&h, encoded), HLL_DENSE_BYTES);
}

int main(void)
{
    return unit_run(setup, coord_teardown);
}
