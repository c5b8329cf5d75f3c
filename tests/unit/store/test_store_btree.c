/* test_store_btree.c - a B+ tree behaves like a sorted array, stays compact, and leaves no part behind.
 * HOLDFAST_SEED replays a run. */
#include "tests/support/store_coord.h"
#include "store/types/tree_value.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

#define KEYS 6000
#define KEY_BYTES_MAX 700
#define VALUE_BYTES_MAX 900

/* Key i sorts before key i + 1. Its length and the length of the prefix that it shares depend on the shape. */
struct model {
    struct coord *coord;
    struct chance chance;
    size_t shared_len;
    bool has[KEYS];
    uint16_t value_len[KEYS];
    uint8_t key[KEY_BYTES_MAX], value[VALUE_BYTES_MAX + KEYS];
    struct op_context context;
    struct tree_value open;
};

static struct bytes key_of(struct model *m, unsigned i)
{
    size_t tail = i % 17 == 0 ? 300 : i % 7;
    memset(m->key, 'k', m->shared_len + 2 + tail);
    m->key[m->shared_len] = (uint8_t)(i >> 8);
    m->key[m->shared_len + 1] = (uint8_t)i;
    return bytes_at(m->key, m->shared_len + 2 + tail);
}

static struct bytes value_of(const struct model *m, unsigned i)
{
    return bytes_at(m->value + i, m->value_len[i]);
}

static struct model *model_new(struct coord *coord, size_t shared_len)
{
    struct model *m = calloc(1, sizeof *m);
    m->coord = coord;
    m->chance = (struct chance){fixture_seed()};
    m->shared_len = shared_len;
    for (size_t i = 0; i < sizeof m->value; i++)
        m->value[i] = (uint8_t)chance_below(&m->chance, 256);
    return m;
}

/* The second tree, so that the first one stays empty and must still get its root. */
static struct btree *open_tree(struct model *m, const char *key)
{
    m->context = store_context(m->coord->store, &m->coord->out, m->coord->clock_ms);
    tree_value_open(&m->context, text(key), key_find(&m->context, text(key)), VALUE_STREAM, &m->open);
    return &m->open.trees[1];
}

static uint64_t rows_in(const struct model *m, enum space space)
{
    return rows_total(m->coord->store->rows, space).count;
}

static void collect_trash(struct model *m)
{
    for (int i = 0; i < 1000 && rows_in(m, SPACE_TRASH) > 0; i++)
        coord_pass(m->coord, 1);
    assert_int_equal(rows_in(m, SPACE_TRASH), 0);
}

static uint64_t model_rank(const struct model *m, unsigned i)
{
    uint64_t rank = 0;
    for (unsigned k = 0; k < i; k++)
        rank += m->has[k];
    return rank;
}

static void assert_entry(struct model *m, const struct btree_entry *entry, unsigned i)
{
    assert_true(bytes_equal(entry->key, key_of(m, i)));
    assert_true(bytes_equal(entry->value, value_of(m, i)));
    assert_int_equal(entry->overflow != 0, btree_is_long(entry->key.len, entry->value.len));
}

static void assert_contents(struct model *m, const char *key)
{
    struct btree *t = open_tree(m, key);
    struct btree_entry entry;
    uint64_t rank = 0;
    for (unsigned i = 0; i < KEYS; i++) {
        if (!m->has[i])
            continue;
        assert_true(btree_at(t, rank++, &entry));
        assert_entry(m, &entry, i);
    }
    assert_false(btree_at(t, rank, &entry));
    assert_int_equal(btree_count(t), rank);
    assert_invariants(m->coord);
}

static void put(struct model *m, struct btree *t, unsigned i, size_t value_len)
{
    struct btree_entry entry;
    uint64_t overflow;
    m->value_len[i] = (uint16_t)value_len;
    assert_int_equal(btree_put(t, key_of(m, i), value_of(m, i), &overflow), !m->has[i]);
    m->has[i] = true;
    if (overflow != 0) {
        assert_true(btree_get_overflow(t, overflow, &entry));
        assert_entry(m, &entry, i);
    }
}

static void delete_keys(struct model *m, struct btree *t, unsigned from, unsigned n)
{
    unsigned to = from + n < KEYS ? from + n : KEYS;
    uint64_t rank = model_rank(m, from);
    btree_delete_range(t, rank, model_rank(m, to) - rank);
    memset(m->has + from, 0, to - from);
}

static void look_up(struct model *m, struct btree *t, unsigned i)
{
    struct btree_entry entry;
    bool found;
    uint64_t rank = model_rank(m, i);
    assert_int_equal(btree_rank(t, key_of(m, i), &found), rank);
    assert_int_equal(found, m->has[i]);
    if (found) {
        assert_true(btree_at(t, rank, &entry));
        assert_entry(m, &entry, i);
    }
    assert_int_equal(btree_get(t, key_of(m, i), &entry), found);
    unsigned end = (i | 0xff) + 1;
    assert_int_equal(btree_rank_after_prefix(t, bytes_at(key_of(m, i).base, m->shared_len + 1)),
                     model_rank(m, end < KEYS ? end : KEYS));
}

static void random_step(struct model *m, struct btree *t, bool grows)
{
    unsigned i = (unsigned)chance_below(&m->chance, KEYS), choice = (unsigned)chance_below(&m->chance, 1000);
    if (choice < (grows ? 800u : 100u))
        put(m, t, i, chance_below(&m->chance, choice % 10 == 0 ? VALUE_BYTES_MAX : 120));
    else if (choice < 950) {
        assert_int_equal(btree_delete(t, key_of(m, i)), m->has[i]);
        m->has[i] = false;
    } else if (choice < 995)
        look_up(m, t, i);
    else
        delete_keys(m, t, i, (unsigned)chance_below(&m->chance, grows ? 40 : KEYS / 2));
}

static void run_random_steps(struct model *m, bool grows)
{
    for (int step = 0; step < 9000;) {
        struct btree *t = open_tree(m, "a");
        for (uint64_t n = 1 + chance_below(&m->chance, 12); n > 0; n--, step++)
            random_step(m, t, grows);
        tree_value_close(&m->open);
    }
    assert_contents(m, "a");
}

static void delete_value(struct model *m, const char *key)
{
    assert_string_equal(coord_run(m->coord, &(struct coord_command){OP_DEL, .args = {text(key)}, .n_args = 1}), "1");
}

/* A long shared prefix makes separators long: first nearly as long as a cell can be, and then longer. */
static void check_random_trees(struct coord *f)
{
    static const size_t shared_lens[] = {0, 240, 300};
    const struct coord_command copy = {OP_COPY, .args = {text("a"), text("b")}, .n_args = 2};
    for (size_t i = 0; i < countof(shared_lens); i++) {
        struct model *m = model_new(f, shared_lens[i]);
        run_random_steps(m, true);
        assert_true(m->open.trees[1].height >= 2);
        run_random_steps(m, false);
        run_random_steps(m, true);
        assert_string_equal(coord_run(m->coord, &copy), "1");
        delete_value(m, "a");
        assert_true(rows_in(m, SPACE_TRASH) > 0);
        collect_trash(m);
        assert_contents(m, "b");
        delete_keys(m, open_tree(m, "b"), 0, KEYS);
        tree_value_close(&m->open);
        collect_trash(m);
        assert_int_equal(rows_in(m, SPACE_PARTS), PARTS_TREES_MAX);
        delete_value(m, "b");
        assert_int_equal(rows_in(m, SPACE_PARTS), 0);
        free(m);
    }
}

TEST(a_tree_is_a_sorted_array_and_frees_its_parts)
{
    check_random_trees(*state);
}

TEST(and_stays_so_when_removals_renew_its_separators)
{
    for (unsigned level = LEVEL_THIRD; level <= LEVEL_SEVENTH; level++)
        coord_raise_level(*state, level);
    check_random_trees(*state);
}

static void put_short_keys(struct model *m, struct btree *t, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        if (i % 17 != 0)
            put(m, t, i, 20);
}

TEST(rising_keys_fill_their_leaves_and_sparse_leaves_merge)
{
    struct model *m = model_new(*state, 0);
    struct btree *t = open_tree(m, "a");
    put_short_keys(m, t, KEYS);
    tree_value_close(&m->open);
    uint64_t full = rows_in(m, SPACE_PARTS);
    assert_true(full < m->open.head.bytes / BTREE_LEAF_BYTES_MAX * 5 / 4);
    t = open_tree(m, "a");
    for (unsigned i = 0; i < KEYS; i++)
        if (i % 30 != 0)
            delete_keys(m, t, i, 1);
    tree_value_close(&m->open);
    assert_true(rows_in(m, SPACE_PARTS) < full / 5);
    assert_contents(m, "a");
    free(m);
}

TEST(a_small_value_has_no_parts)
{
    struct model *m = model_new(*state, 0);
    put_short_keys(m, open_tree(m, "a"), 50);
    tree_value_close(&m->open);
    assert_int_equal(rows_in(m, SPACE_PARTS), 0);
    assert_contents(m, "a");
    free(m);
}

TEST(a_value_that_is_not_closed_leaves_no_parts)
{
    for (int way = 0; way < 2; way++) {
        struct model *m = model_new(*state, 0);
        put_short_keys(m, open_tree(m, "a"), KEYS);
        (way == 0 ? tree_value_abandon : tree_value_delete)(&m->open);
        collect_trash(m);
        assert_int_equal(rows_in(m, SPACE_PARTS) + rows_in(m, SPACE_KEYS), 0);
        free(m);
    }
}

int main(void)
{
    return unit_run(coord_setup, coord_teardown);
}
