/* test_store_exec.c - transactions inside the state: watches by version, refusals in their place, nothing in between,
 * and nothing at all of what is not well-formed. */
#include "tests/support/store_coord.h"
#include "store/base/little.h"
#include "tests/support/unit.h"
#include "tests/support/store_read.h"
#include <stdcountof.h>

/* ---- Making and running commands ---- */

/* A transaction being put together. */
struct tx {
    struct buf commands[8];
    size_t n;
    const char *keys[4];
    uint8_t versions[4][EXEC_VERSION_BYTES];
    size_t n_watches;
};

static void add(struct tx *t, enum command_op op, const char *a, const char *b)
{
    struct bytes args[2] = {bytes_of_text(a), bytes_of_text(b != NULL ? b : "")};
    int64_t one = 1;
    command_add(&t->commands[t->n++], op, 0, &one, op == OP_INCRBY, args, b != NULL ? 2 : 1);
}

static void watch(struct tx *t, const char *key, uint64_t version)
{
    t->keys[t->n_watches] = key;
    little_put_u64(t->versions[t->n_watches++], version);
}

static void encode(struct tx *t, enum command_op op, struct buf *ret)
{
    struct bytes args[16];
    int64_t n = (int64_t)t->n;
    uint32_t n_args = 0;
    for (size_t i = 0; i < t->n; i++)
        args[n_args++] = (struct bytes){t->commands[i].base, t->commands[i].len};
    for (size_t i = 0; i < t->n_watches; i++) {
        args[n_args++] = bytes_of_text(t->keys[i]);
        args[n_args++] = (struct bytes){t->versions[i], EXEC_VERSION_BYTES};
    }
    assert_true(command_add(ret, op, 0, &n, 1, args, n_args) >= 0);
    for (size_t i = 0; i < t->n; i++)
        buf_release(&t->commands[i]);
}

/* n commands as one entry. */
static void apply_batch(struct coord *f, const uint8_t *commands, size_t len, uint32_t n)
{
    coord_apply(f, &(struct buf){.base = (uint8_t *)commands, .len = len}, n);
}

static void apply_encoded(struct coord *f, const uint8_t *command, size_t len)
{
    apply_batch(f, command, len, 1);
    assert_int_equal(outcome_span(f->out.base, f->out.len), f->out.len);
}

static void apply(struct coord *f, struct tx *t)
{
    struct buf b = {0};
    encode(t, OP_EXEC, &b);
    apply_encoded(f, b.base, b.len);
    buf_release(&b);
}

static void read_encoded(struct coord *f, const struct buf *b)
{
    size_t used;
    f->out.len = 0;
    assert_int_equal(store_read(f->store, b->base, b->len, f->clock_ms, &f->out, &used), 0);
    assert_int_equal(used, b->len);
}

static void apply_one(struct coord *f, enum command_op op, const char *a, const char *b)
{
    struct tx t = {0};
    add(&t, op, a, b);
    apply_encoded(f, t.commands[0].base, t.commands[0].len);
    buf_release(&t.commands[0]);
}

static uint64_t version_of(struct coord *f, const char *key)
{
    struct buf b = {0};
    struct bytes arg = bytes_of_text(key);
    struct outcome o;
    command_add(&b, OP_VERSIONS, 0, NULL, 0, &arg, 1);
    read_encoded(f, &b);
    buf_release(&b);
    size_t head = outcome_next(f->out.base, f->out.len, &o);
    assert_true(o.tag == OUTCOME_ARRAY && o.n == 1);
    assert_true(outcome_next(f->out.base + head, f->out.len - head, &o) > 0 && o.tag == OUTCOME_INT);
    return (uint64_t)o.n;
}

/* The outcomes as a string of their tags. */
static void expect_tags(struct coord *f, const char *want)
{
    char tags[32] = "";
    struct outcome o;
    for (size_t at = 0, n = 0; at < f->out.len && n < sizeof tags - 1; n++) {
        at += outcome_next(f->out.base + at, f->out.len - at, &o);
        tags[n] = (char)o.tag;
    }
    assert_string_equal(tags, want);
}

/* ---- Tests ---- */

TEST(refusals_keep_their_place)
{
    struct coord *f = *state;
    struct tx t = {0};
    add(&t, OP_SET, "s", "abc");
    add(&t, OP_INCRBY, "s", NULL);
    add(&t, OP_GET, "s", NULL);
    add(&t, OP_INCRBY, "n", NULL);
    apply(f, &t);
    expect_tags(f, "akrbi");
    assert_int_equal(store_revision(f->store), 2);
}

/* Two keys, and a transaction that looks at them for longer than any may. */
static void add_much_work(struct coord *f, struct tx *t)
{
    char a[4001], b[4001];
    int64_t only_length = 1;
    for (size_t i = 0; i < 4000; i++) {
        a[i] = (char)('a' + i % 7);
        b[i] = (char)('a' + i % 5);
    }
    a[4000] = b[4000] = '\0';
    apply_one(f, OP_SET, "a", a);
    apply_one(f, OP_SET, "b", b);
    for (int i = 0; i < 7; i++)
        command_add(&t->commands[t->n++], OP_LCS, 0, &only_length, 1,
                    (struct bytes[]){bytes_of_text("a"), bytes_of_text("b")}, 2);
}

/* Nothing else is applied meanwhile, on any node, and again at each start. */
TEST(work_together_is_bounded)
{
    struct coord *f = *state;
    struct tx t = {0};
    add_much_work(f, &t);
    add(&t, OP_INCRBY, "n", NULL);
    apply(f, &t);
    expect_tags(f, "aiiiiiiir");
    assert_int_equal(version_of(f, "n"), 0);
}

/* Values too long to be compared are not. */
TEST(what_is_refused_is_no_work)
{
    struct coord *f = *state;
    struct tx t = {0};
    int64_t only_length = 1;
    char *value = calloc(1, 20001);
    assert_non_null(value);
    memset(value, 'x', 20000);
    apply_one(f, OP_SET, "a", value);
    free(value);
    command_add(&t.commands[t.n++], OP_LCS, 0, &only_length, 1,
                (struct bytes[]){bytes_of_text("a"), bytes_of_text("a")}, 2);
    add(&t, OP_INCRBY, "n", NULL);
    apply(f, &t);
    expect_tags(f, "ari");
}

/* What other clients ask for at the same time comes in the same entry. */
TEST(work_of_others_does_not_count)
{
    struct coord *f = *state;
    struct tx long_one = {0}, other = {0};
    struct buf both = {0};
    add_much_work(f, &long_one);
    encode(&long_one, OP_EXEC, &both);
    add(&other, OP_INCRBY, "n", NULL);
    add(&other, OP_INCRBY, "m", NULL);
    encode(&other, OP_EXEC, &both);
    apply_batch(f, both.base, both.len, 2);
    expect_tags(f, "aiiiiiiiaii");
    buf_release(&both);
}

/* Else a few hundred bytes could ask for any amount of memory, on every node and again at each start. */
TEST(copies_together_are_bounded)
{
    struct coord *f = *state;
    struct tx t = {0};
    char value[401];
    memset(value, 'x', 400);
    value[400] = '\0';
    f->value_bytes_max = 10;
    apply_one(f, OP_SET, "s", value);
    add(&t, OP_COPY, "s", "a");
    add(&t, OP_COPY, "s", "b");
    add(&t, OP_SET, "c", "1");
    apply(f, &t);
    expect_tags(f, "airk");
    apply_one(f, OP_COPY, "s", "b");
    expect_tags(f, "i");
    assert_int_equal(store_keys(f->store), 4);
}

TEST(nothing_queued_is_an_empty_array)
{
    struct coord *f = *state;
    struct tx t = {0};
    apply(f, &t);
    expect_tags(f, "a");
}

TEST(watches_hold_by_version)
{
    struct coord *f = *state;
    apply_one(f, OP_SET, "k", "1");
    uint64_t seen = version_of(f, "k");
    struct tx hold = {0}, fail = {0}, recreated = {0};
    watch(&hold, "k", seen);
    watch(&hold, "none", 0);
    add(&hold, OP_INCRBY, "k", NULL);
    apply(f, &hold);
    expect_tags(f, "ai");
    uint64_t revision = store_revision(f->store), hash = store_hash(f->store);
    watch(&fail, "k", seen);
    add(&fail, OP_INCRBY, "k", NULL);
    apply(f, &fail);
    expect_tags(f, "z");
    assert_int_equal(store_revision(f->store), revision);
    assert_true(store_hash(f->store) == hash);
    seen = version_of(f, "k");
    apply_one(f, OP_DEL, "k", NULL);
    apply_one(f, OP_SET, "k", "2");
    watch(&recreated, "k", seen);
    apply(f, &recreated);
    expect_tags(f, "z");
}

TEST(expiry_is_a_change)
{
    struct coord *f = *state;
    struct buf b = {0};
    struct bytes args[] = {bytes_of_text("k"), bytes_of_text("v")};
    int64_t left[] = {50, 1};
    command_add(&b, OP_SET, CMD_EXPIRE, left, 2, args, 2);
    apply_encoded(f, b.base, b.len);
    buf_release(&b);
    uint64_t seen = version_of(f, "k");
    assert_true(seen > 0);
    f->clock_ms += 50;
    struct tx t = {0}, gone = {0};
    watch(&t, "k", seen);
    apply(f, &t);
    expect_tags(f, "z");
    assert_int_equal(version_of(f, "k"), 0); /* Due, though its row is still there. */
    watch(&gone, "k", 0);
    apply(f, &gone);
    expect_tags(f, "a");
}

TEST(reads_need_no_entry)
{
    struct coord *f = *state;
    apply_one(f, OP_SET, "k", "v");
    struct tx t = {0}, writes = {0};
    struct buf b = {0};
    add(&t, OP_GET, "k", NULL);
    add(&t, OP_STRLEN, "k", NULL);
    watch(&t, "k", version_of(f, "k"));
    encode(&t, OP_EXEC_READ, &b);
    read_encoded(f, &b);
    expect_tags(f, "abi");
    buf_release(&b);
    uint64_t revision = store_revision(f->store);
    add(&writes, OP_GET, "k", NULL);
    add(&writes, OP_INCRBY, "n", NULL);
    encode(&writes, OP_EXEC_READ, &b);
    read_encoded(f, &b);
    expect_tags(f, "r");
    assert_int_equal(store_revision(f->store), revision);
    buf_release(&b);
}

TEST(transactions_do_not_nest)
{
    struct coord *f = *state;
    struct tx inner = {0};
    struct buf b = {0}, outer = {0};
    int64_t one = 1;
    add(&inner, OP_SET, "k", "v");
    encode(&inner, OP_EXEC, &b);
    struct bytes arg = {b.base, b.len};
    command_add(&outer, OP_EXEC, 0, &one, 1, &arg, 1);
    apply_encoded(f, outer.base, outer.len);
    expect_tags(f, "r");
    assert_int_equal(store_keys(f->store), 0);
    buf_release(&b);
    buf_release(&outer);
}

/* Counts that lie, parts that are cut: one refusal, and no change. */
TEST(malformed_does_nothing)
{
    struct coord *f = *state;
    struct tx t = {0};
    add(&t, OP_SET, "k", "v");
    struct bytes command = {t.commands[0].base, t.commands[0].len};
    static const int64_t counts[] = {-1, 2, 3, EXEC_COMMANDS_MAX + 1, INT64_MAX, INT64_MIN, (int64_t)1 << 32};
    for (size_t i = 0; i < countof(counts); i++) {
        struct buf b = {0};
        command_add(&b, OP_EXEC, 0, &counts[i], 1, &command, 1);
        apply_encoded(f, b.base, b.len);
        expect_tags(f, "r");
        buf_release(&b);
    }
    for (size_t len = 0; len < command.len; len++) {
        struct buf b = {0};
        int64_t two = 2;
        struct bytes args[] = {command, {command.base, len}};
        command_add(&b, OP_EXEC, 0, &two, 1, args, 2);
        apply_encoded(f, b.base, b.len);
        expect_tags(f, "r");
        buf_release(&b);
    }
    struct bytes short_version[] = {bytes_of_text("k"), bytes_of_text("1234567")};
    struct buf b = {0};
    int64_t none = 0;
    command_add(&b, OP_EXEC, 0, &none, 1, short_version, 2);
    apply_encoded(f, b.base, b.len);
    expect_tags(f, "r");
    buf_release(&b);
    buf_release(&t.commands[0]);
    assert_int_equal(store_keys(f->store), 0);
}

/* What was cancelled before a re-send does nothing and still has one outcome. */
TEST(cancelled_is_nothing)
{
    struct coord *f = *state;
    struct tx t = {0};
    struct buf b = {0};
    add(&t, OP_SET, "k", "v");
    encode(&t, OP_EXEC, &b);
    command_cancel(b.base);
    apply_encoded(f, b.base, b.len);
    expect_tags(f, "n");
    assert_int_equal(store_keys(f->store), 0);
    buf_release(&b);
}

TEST(answers_are_bounded)
{
    struct coord *f = *state;
    size_t len = 8u << 20;
    char *value = malloc(len + 1);
    memset(value, 'x', len);
    value[len] = '\0';
    apply_one(f, OP_SET, "big", value);
    free(value);
    struct tx t = {0};
    for (int i = 0; i < 6; i++)
        add(&t, OP_GET, "big", NULL);
    add(&t, OP_INCRBY, "n", NULL);
    apply(f, &t);
    expect_tags(f, "abbbrrri"); /* The last is short enough again. */
    assert_int_equal(store_keys(f->store), 2);
}

int main(void)
{
    return unit_run(coord_setup, coord_teardown);
}
