/* test_store_key_index.c - the name tree against a sorted array, and listings with and without the key index. */
#include "tests/support/store_fixture.h"
#include "store/key_scan.h"
#include "store/text/glob.h"
#include "store/text/number.h"
#include "store/rows/name_tree.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define N_NAMES 6000
#define N_KEYS 3000
#define KEY_BYTES 32

static uint64_t random_below(uint64_t n)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (state >> 33) % n;
}

/* ---- The tree ---- */

struct model {
    struct name_tree *tree;
    struct bytes names[N_NAMES]; /* Sorted and distinct. */
    bool present[N_NAMES];
    size_t n, at;
};

static int compare_names(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Few distinct bytes, so that names share prefixes and are prefixes of each other. */
static struct bytes random_name(size_t shared)
{
    static const uint8_t alphabet[] = {0, 'a', 'b', UINT8_MAX};
    size_t start = random_below(4) == 0 ? 0 : shared, len = start + random_below(random_below(20) == 0 ? 900 : 14);
    uint8_t *name = malloc(len + 1);
    for (size_t i = 0; i < len; i++)
        name[i] = i < start ? 'a' : alphabet[random_below(sizeof alphabet)];
    return bytes_at(name, len);
}

static void model_fill(struct model *m, size_t shared)
{
    for (size_t i = 0; i < N_NAMES; i++)
        m->names[i] = random_name(shared);
    qsort(m->names, N_NAMES, sizeof *m->names, compare_names);
    for (size_t i = 0; i < N_NAMES; i++) {
        if (m->n > 0 && bytes_equal(m->names[i], m->names[m->n - 1]))
            free((void *)m->names[i].base);
        else
            m->names[m->n++] = m->names[i];
    }
}

static bool expect_next(void *ctx, struct bytes name)
{
    struct model *m = ctx;
    while (m->at < m->n && !m->present[m->at])
        m->at++;
    assert_true(m->at < m->n && bytes_equal(name, m->names[m->at++]));
    return true;
}

static void check_prefix(struct model *m, size_t from, size_t prefix_len)
{
    struct bytes prefix = bytes_at(m->names[from].base, prefix_len);
    size_t count = 0, end = from;
    for (size_t i = 0; i < m->n; i++) {
        bool matches = m->present[i] && bytes_have_prefix(m->names[i], prefix);
        count += matches;
        end = matches && i >= from ? i + 1 : end;
    }
    assert_int_equal(name_tree_count(m->tree, prefix), count);
    m->at = from;
    name_tree_walk(m->tree, prefix, m->names[from], expect_next, m);
    assert_int_equal(m->at, end);
}

static void model_set(struct model *m, size_t i, bool present)
{
    m->present[i] = present;
    if (present)
        assert_true(name_tree_add(m->tree, m->names[i]));
    else
        name_tree_remove(m->tree, m->names[i]);
    if (random_below(400) == 0)
        check_prefix(m, i, random_below(m->names[i].len + 1));
}

TEST_WITH(the_tree_agrees_with_a_sorted_array, NULL, NULL)
{
    static const size_t shared[] = {0, 5, 200, 3000};
    for (size_t round = 0; round < countof(shared); round++) {
        struct model *m = calloc(1, sizeof *m);
        m->tree = name_tree_new();
        model_fill(m, shared[round]);
        for (size_t i = 0; i < m->n; i++)
            model_set(m, round % 2 == 0 ? i : m->n - 1 - i, true);
        size_t full_bytes = name_tree_bytes(m->tree);
        for (size_t step = 0; step < 4 * m->n; step++)
            model_set(m, random_below(m->n), random_below(10) < (step < 2 * m->n ? 1u : 9u));
        check_prefix(m, 0, 0);
        for (size_t i = 0; i < m->n; i++)
            model_set(m, round < 2 ? i : m->n - 1 - i, false);
        assert_in_range(name_tree_bytes(m->tree), 0, 2400 + shared[round]);
        assert_in_range(full_bytes / m->n, 1, 60 + shared[round] / 8);
        for (size_t i = 0; i < m->n; i++)
            free((void *)m->names[i].base);
        name_tree_free(m->tree);
        free(m);
    }
}

TEST_WITH(a_prefix_ends_at_the_first_wildcard, NULL, NULL)
{
    static const char *const cases[][2] = {{"ab*c", "ab"}, {"a\\*b?", "a*b"}, {"a[b]", "a"}, {"a\\", "a\\"}, {"*", ""}};
    for (size_t i = 0; i < countof(cases); i++) {
        char prefix[KEY_BYTES] = "";
        glob_prefix(text(cases[i][0]), (uint8_t *)prefix);
        assert_string_equal(prefix, cases[i][1]);
    }
}

/* ---- The store ---- */

struct fixture {
    char dir[FIXTURE_PATH];
    struct store *store;
    struct buf batch, read;
    uint32_t n;
    struct outcome_buf out;
    uint64_t work;
    bool exists[N_KEYS];
};

static struct bytes key_of(size_t i)
{
    static char key[KEY_BYTES];
    snprintf(key, sizeof key, "k%04zu", i);
    return text(key);
}

static void apply(struct fixture *f)
{
    enum store_applied became;
    batch_set_count(f->batch.base, f->n);
    f->out.len = f->n = 0;
    assert_int_equal(
        store_apply(f->store, store_applied(f->store) + 1, 1, f->batch.base, f->batch.len, &f->out, &became), 0);
    f->batch.len = 0;
    batch_begin(&f->batch, 0, 0, 0);
}

static void add(struct fixture *f, enum command_op op, const struct bytes *args, uint32_t n_args)
{
    command_add(&f->batch, op, 0, (const int64_t[]){0, 1}, op == OP_SWAPDB ? 2 : 0, args, n_args);
    f->n++;
}

static void set_exists(struct fixture *f, size_t i, bool exists)
{
    f->exists[i] = exists;
    add(f, exists ? OP_SET : OP_DEL, (const struct bytes[]){key_of(i), text("v")}, exists ? 2 : 1);
}

static void change_some(struct fixture *f)
{
    for (int i = 0; i < 5; i++)
        set_exists(f, random_below(N_KEYS), random_below(2) == 0);
    apply(f);
}

static void reopen(struct fixture *f, size_t cache_bytes)
{
    struct store_options options = fixture_options(f->dir);
    options.cache_bytes = cache_bytes;
    store_close(f->store);
    f->store = fixture_open(&options);
}

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    fixture_dir(f->dir);
    reopen(f, 1 << 20);
    batch_begin(&f->batch, 0, 0, 0);
    batch_set_level(f->batch.base, LEVEL_THIRD);
    for (size_t i = 0; i < N_KEYS; i++)
        set_exists(f, i, true);
    apply(f);
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    store_abandon(f->store);
    buf_release(&f->batch);
    buf_release(&f->read);
    outcome_buf_release(&f->out);
    fixture_remove_dir(f->dir);
    free(f);
    return 0;
}

static void encode(struct fixture *f, enum command_op op, const char *first, const char *second, int64_t a, int64_t b)
{
    f->read.len = 0;
    command_add(&f->read, op, 0, (const int64_t[]){a, b, -1}, 3, (const struct bytes[]){text(first), text(second)},
                op == OP_VLIST ? 2 : 1);
}

static void read_whole(struct fixture *f)
{
    struct store_read_result result;
    f->out.len = 0;
    assert_int_equal(store_read_within(f->store, f->read.base, f->read.len, 0, WORK_COMMAND_MAX, &f->out, &result), 0);
    f->work = result.work;
}

/* Runs the read in slices, and calls `between` after each but the last. */
static void run_slices(struct fixture *f, void (*between)(struct fixture *f))
{
    struct key_scan *scan;
    const struct outcome_buf *out = NULL;
    assert_int_equal(key_scan_open(f->store, f->read.base, f->read.len, &scan), 0);
    while (key_scan_step(scan, 2000, 0, &out) == 0 && out == NULL)
        between(f);
    assert_non_null(out);
    f->out.len = 0;
    outcome_append(&f->out, out->base, out->len);
    key_scan_close(scan);
}

static struct outcome next_value(const struct fixture *f, size_t *at)
{
    struct outcome o;
    *at += outcome_next(f->out.base + *at, f->out.len - *at, &o);
    return o;
}

static size_t number_of(struct outcome key)
{
    char name[KEY_BYTES] = "";
    memcpy(name, key.bytes, key.len);
    return strtoul(name + 1, NULL, 10);
}

/* Counts how often the array at *at has each key. */
static void count_keys(const struct fixture *f, size_t *at, int listed[N_KEYS])
{
    for (int64_t left = next_value(f, at).n; left > 0; left--)
        listed[number_of(next_value(f, at))]++;
}

static void assert_listed(const int listed[N_KEYS], const bool exists[N_KEYS], size_t from, size_t to)
{
    for (size_t i = 0; i < N_KEYS; i++)
        assert_int_equal(listed[i], exists[i] && i >= from && i < to);
}

static void assert_keys_of_k1(struct fixture *f)
{
    int listed[N_KEYS] = {0};
    encode(f, OP_KEYS, "k1*", "", 0, 0);
    read_whole(f);
    count_keys(f, &(size_t){0}, listed);
    assert_listed(listed, f->exists, 1000, 2000);
}

static void build_index(struct fixture *f)
{
    while (rows_build_key_index(f->store->rows, 50))
        change_some(f);
}

TEST(a_listing_costs_what_it_returns_except_in_the_log)
{
    struct fixture *f = *state;
    static const enum command_op ops[] = {OP_KEYS, OP_SCAN, OP_VLIST};
    for (size_t i = 0; i < 3; i++) {
        encode(f, ops[i], ops[i] == OP_VLIST ? "k123" : "k123*", "", ops[i] == OP_VLIST ? 100 : 0, 100);
        read_whole(f);
        assert_in_range(f->work, 10 * WORK_ROW_WALKED, 20 * WORK_ROW_WALKED);
        struct outcome_buf in_log[2];
        for (size_t has_index = 0; has_index < 2; has_index++) {
            reopen(f, 1 << 20);
            if (has_index)
                rows_build_key_index(f->store->rows, N_KEYS);
            command_append(&f->batch, bytes_at(f->read.base, f->read.len));
            f->n++;
            apply(f);
            in_log[has_index] = f->out;
            f->out = (struct outcome_buf){0};
        }
        assert_true(bytes_equal(bytes_at(in_log[0].base, in_log[0].len), bytes_at(in_log[1].base, in_log[1].len)));
        outcome_buf_release(&in_log[0]);
        outcome_buf_release(&in_log[1]);
    }
}

TEST(the_index_is_built_while_keys_change)
{
    struct fixture *f = *state;
    reopen(f, 1 << 17);
    assert_int_equal(store_key_index(f->store).state, KEY_INDEX_BUILDING);
    assert_keys_of_k1(f);
    build_index(f);
    assert_int_equal(store_key_index(f->store).state, KEY_INDEX_READY);
    assert_int_equal(name_tree_count(rows_key_index(f->store->rows, SPACE_KEYS), text("")), store_keys(f->store));
    assert_keys_of_k1(f);
    add(f, OP_FLUSHALL, NULL, 0);
    apply(f);
    assert_int_equal(name_tree_count(rows_key_index(f->store->rows, SPACE_KEYS), text("")), 0);
}

TEST(an_index_that_is_too_large_is_dropped_until_keys_are_deleted)
{
    struct fixture *f = *state;
    reopen(f, 36000);
    build_index(f);
    assert_int_equal(store_key_index(f->store).state, KEY_INDEX_DROPPED);
    assert_keys_of_k1(f);
    for (size_t i = 0; i < N_KEYS; i++)
        set_exists(f, i, i % 10 == 0);
    apply(f);
    build_index(f);
    assert_int_equal(store_key_index(f->store).state, KEY_INDEX_READY);
    assert_keys_of_k1(f);
}

TEST(a_scan_continues_with_and_without_the_index)
{
    struct fixture *f = *state;
    int listed[N_KEYS] = {0}, calls = 0;
    int64_t cursor = 0;
    do {
        size_t at = 0;
        if (calls % 2 == 1)
            reopen(f, 1 << 20);
        else
            rows_build_key_index(f->store->rows, N_KEYS);
        encode(f, OP_SCAN, "k1*", "", cursor, 100);
        read_whole(f);
        next_value(f, &at);
        struct outcome text_of_cursor = next_value(f, &at);
        assert_true(number_read_int((const uint8_t *)text_of_cursor.bytes, text_of_cursor.len, &cursor));
        assert_true(cursor < (int64_t)1 << 53);
        count_keys(f, &at, listed);
        calls++;
    } while (cursor != 0);
    assert_listed(listed, f->exists, 1000, 2000);
    assert_in_range(calls, 10, 20);
}

TEST(keys_in_slices_of_the_index_shows_its_first_slice)
{
    struct fixture *f = *state;
    int listed[N_KEYS] = {0};
    bool existed[N_KEYS];
    for (int i = 0; i < 200; i++)
        change_some(f);
    memcpy(existed, f->exists, sizeof existed);
    encode(f, OP_KEYS, "k1*", "", 0, 0);
    uint64_t applied = store_applied(f->store);
    run_slices(f, change_some);
    assert_in_range(store_applied(f->store) - applied, 10, 40);
    count_keys(f, &(size_t){0}, listed);
    assert_listed(listed, existed, 1000, 2000);
}

/* Checks the page in f->out against the present state. Returns where the next page starts. */
static size_t check_page(struct fixture *f, size_t from)
{
    int listed[N_KEYS] = {0};
    size_t at = 0;
    next_value(f, &at);
    count_keys(f, &at, listed);
    struct outcome next = next_value(f, &at);
    size_t to = next.tag == OUTCOME_NIL ? 2000 : number_of(next);
    assert_true(to > from);
    assert_listed(listed, f->exists, from, to);
    assert_int_equal(next_value(f, &at).n, store_revision(f->store));
    return to;
}

TEST(a_page_shows_its_last_slice)
{
    struct fixture *f = *state;
    for (int has_index = 1; has_index >= 0; has_index--, reopen(f, 1 << 20)) {
        for (size_t from = 1000; from < 2000; from = check_page(f, from)) {
            encode(f, OP_VLIST, "k1", (const char *)key_of(from).base, 150, 1);
            read_whole(f);
            check_page(f, from);
            run_slices(f, change_some);
        }
    }
}

static void swap_once(struct fixture *f)
{
    if (f->exists[1000])
        add(f, OP_SWAPDB, NULL, 0);
    memset(f->exists, 0, sizeof f->exists);
    apply(f);
}

TEST(a_page_follows_a_swap_of_databases)
{
    struct fixture *f = *state;
    reopen(f, 1 << 20);
    encode(f, OP_VLIST, "k1", "", 150, 1);
    run_slices(f, swap_once);
    assert_int_equal(check_page(f, 1000), 2000);
}

int main(void)
{
    return unit_run(setup, teardown);
}
