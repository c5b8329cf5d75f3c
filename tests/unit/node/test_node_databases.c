/* test_node_databases.c - sixteen databases with keys of their own, by the commands that users have: each against a
 * model, through flushes and a store opened anew. HOLDFAST_SEED replays a run. */
#include "tests/support/store_words.h"
#include "store/store_internal.h"
#include "tests/support/unit.h"

#define NAMES 6
#define STEPS 4000

#define ASSERT_SAYS(f, database, command, answer) assert_string_equal(say(f, database, command), answer)

static void check_apart(struct coord *f)
{
    ASSERT_SAYS(f, 0, "GET k", "'zero'");
    ASSERT_SAYS(f, 1, "GET k", "'one'");
    ASSERT_SAYS(f, 2, "GET k", "nil");
    ASSERT_SAYS(f, 15, "LRANGE k 0 -1", "['a' 'b']");
    ASSERT_SAYS(f, 0, "DBSIZE", "1");
    ASSERT_SAYS(f, 1, "DBSIZE", "2");
    ASSERT_SAYS(f, 2, "DBSIZE", "0");
    ASSERT_SAYS(f, 1, "SCAN 0 MATCH n*", "['0' ['n']]");
    ASSERT_SAYS(f, 15, "KEYS *", "['k']");
    ASSERT_SAYS(f, 15, "RANDOMKEY", "'k'");
}

TEST(each_has_its_own_keys)
{
    struct coord *f = *state;
    ASSERT_SAYS(f, 0, "SET k zero", "OK");
    assert_int_equal(number_in_file(f, "PRAGMA user_version"), 3); /* Earlier versions can still read it. */
    ASSERT_SAYS(f, 1, "MSET k one n 5", "OK");
    ASSERT_SAYS(f, 15, "RPUSH k a b", "2");
    check_apart(f);
    coord_reopen(f); /* From a run, */
    check_apart(f);
    assert_int_equal(number_in_file(f, "PRAGMA user_version"), 4);
    coord_reopen(f); /* and from the file. */
    check_apart(f);
    ASSERT_SAYS(f, 1, "FLUSHDB", "OK");
    ASSERT_SAYS(f, 1, "DBSIZE", "0");
    ASSERT_SAYS(f, 15, "LLEN k", "2");
    ASSERT_SAYS(f, 0, "FLUSHALL", "OK");
    ASSERT_SAYS(f, 15, "LLEN k", "0");
}

TEST(keys_go_from_one_to_another)
{
    struct coord *f = *state;
    ASSERT_SAYS(f, 0, "SET k v PX 5000", "OK");
    ASSERT_SAYS(f, 0, "MOVE k 3", "1");
    ASSERT_SAYS(f, 0, "EXISTS k", "0");
    ASSERT_SAYS(f, 3, "PTTL k", "5000");
    ASSERT_SAYS(f, 0, "MOVE k 3", "0");
    ASSERT_SAYS(f, 0, "SET k w", "OK");
    ASSERT_SAYS(f, 0, "MOVE k 3", "0"); /* There is one. */
    ASSERT_SAYS(f, 3, "COPY k k DB 0", "0");
    ASSERT_SAYS(f, 3, "COPY k k DB 0 REPLACE", "1");
    ASSERT_SAYS(f, 0, "GET k", "'v'");
    ASSERT_SAYS(f, 3, "COPY k k", "ERR source and destination objects are the same");
    ASSERT_SAYS(f, 3, "MOVE k 3", "ERR source and destination objects are the same");
    ASSERT_SAYS(f, 3, "MOVE k 16", "ERR DB index is out of range");
    ASSERT_SAYS(f, 0, "SWAPDB 3 4", "OK");
    ASSERT_SAYS(f, 3, "DBSIZE", "0");
    coord_pass(f, 4999);
    ASSERT_SAYS(f, 4, "GET k", "'v'");
    coord_pass(f, 1);
    assert_int_equal(store_keys(f->store), 0); /* Removed, whatever became of their databases. */
}

TEST(a_script_is_in_one)
{
    struct coord *f = *state;
    ASSERT_SAYS(f, 5, "EVAL return{redis.call('SET','k','v'),redis.call('MOVE','k',6)} 0", "[+OK 1]");
    ASSERT_SAYS(f, 6, "GET k", "'v'");
    ASSERT_SAYS(f, 0, "EVAL redis.call('SELECT',6)return(redis.call('GET','k')) 0", "'v'");
    const char *stopped =
        say(f, 0, "EVAL redis.call('SELECT',6)redis.call('SET','k','w')while(true)do(redis).sha1hex('')end 0");
    assert_non_null(strstr(stopped, "nothing was changed"));
    ASSERT_SAYS(f, 0, "DBSIZE", "0");  /* It is left again, */
    ASSERT_SAYS(f, 6, "GET k", "'v'"); /* with what was undone. */
}

TEST(who_waits_is_served_by_its_own)
{
    struct coord *f = *state;
    char later[32];
    snprintf(later, sizeof later, "%s", say(f, 2, "BLPOP l 0"));
    assert_memory_equal(later, "later ", 6);
    ASSERT_SAYS(f, 0, "RPUSH l zero", "1");
    assert_string_equal(f->events, "");
    ASSERT_SAYS(f, 3, "RPUSH l three", "1");
    ASSERT_SAYS(f, 0, "SWAPDB 2 3", "OK");
    assert_memory_equal(f->events, "offered ", 8);
    const struct coord_command take = {OP_WAIT_TAKE, .n_nums = 1, .nums = {strtoll(later + 6, NULL, 10)}};
    assert_string_equal(coord_run(f, &take), "['l' 'three']");
    ASSERT_SAYS(f, 2, "LLEN l", "0");
    ASSERT_SAYS(f, 0, "LLEN l", "1");
}

/* Swaps databases 2 and 3, and returns the work. */
static uint64_t swap_work(struct coord *f)
{
    struct op_context context = store_context(f->store, &f->out, f->clock_ms);
    context.ready = &f->store->ready;
    op_run(&context, &(struct command){.op = OP_SWAPDB, .nums = {2, 3}, .n_nums = 2});
    wait_serve(&context);
    return context.work.done;
}

TEST(a_swap_does_not_visit_ephemeral_keys)
{
    struct coord *f = *state;
    coord_raise_level(f, LEVEL_THIRD);
    say(f, 2, "BLPOP l 0");
    say(f, 3, "BZPOPMIN z 0");
    uint64_t before = swap_work(f), session = coord_open(f, "owner", 100000);
    for (int i = 0; i < 100; i++)
        say(f, 2, "VSET k%d v SESSION %d", i, (int)session);
    assert_true(swap_work(f) > before + 300 * WORK_ROW_WALKED); /* The charges of level 3 are frozen. */
    coord_raise_level(f, LEVEL_FOURTH);
    assert_in_range(swap_work(f), 1, before);
}

/* The events of a swap that supplies many waiters. cache_bytes: for a restart before the swap, or 0. */
static void swap_for_waiters(size_t cache_bytes, struct buf *ret)
{
    struct coord *f;
    words_setup((void **)&f);
    coord_raise_level(f, LEVEL_FOURTH);
    for (int i = 0; i < 8; i++) {
        say(f, 0, "BLPOP %0300d 0", i);
        say(f, 2, "BZPOPMIN z%d 0", i);
        say(f, 2, "RPUSH %0300d x", i);
        say(f, 0, "ZADD z%d 1 x", i);
    }
    if (cache_bytes != 0) {
        f->options.cache_bytes = cache_bytes;
        coord_reopen(f);
        assert_null(rows_key_index(f->store->rows, SPACE_WAITS));
    }
    say(f, 0, "SWAPDB 0 2");
    assert_int_equal(rows_key_index(f->store->rows, SPACE_WAITS) == NULL, cache_bytes == 1);
    buf_append(ret, f->events, strlen(f->events));
    coord_teardown((void **)&f); /* Its invariants find a waiter that was not served. */
}

TEST_WITH(a_swap_serves_waiters_in_one_order_whatever_the_index, NULL, NULL)
{
    struct buf ready = {0}, building = {0}, dropped = {0};
    swap_for_waiters(0, &ready);
    swap_for_waiters(1 << 20, &building);
    swap_for_waiters(1, &dropped);
    assert_true(ready.len > 16 * strlen("offered "));
    assert_true(bytes_equal(buf_bytes(&building), buf_bytes(&ready)));
    assert_true(bytes_equal(buf_bytes(&dropped), buf_bytes(&ready)));
    buf_release(&ready);
    buf_release(&building);
    buf_release(&dropped);
}

/* Returns the work of a swap of keys with versions among `n_others` keys without. cache_bytes is as above. */
static uint64_t swap_kept_keys(int n_others, size_t cache_bytes, uint64_t *ret_hash)
{
    struct coord *f;
    words_setup((void **)&f);
    coord_raise_level(f, LEVEL_SIXTH);
    for (int i = 0; i < 20; i++)
        say(f, 2 + i % 2, "MSET a:%d 1 a:b:%d 1 b:%d 1", i / 3, i, i);
    for (int i = 0; i < n_others; i++)
        say(f, 2 + i % 2, "MSET other:%d 1 a:cache:%d 1", i, i);
    for (size_t i = 0; i < 4; i++)
        say(f, 2, "VERSIONS KEEP %s", (const char *[]){"a:", "a:b:", "a:cache: LAST 0", "b:"}[i]);
    if (cache_bytes != 0) {
        f->options.cache_bytes = cache_bytes;
        coord_reopen(f);
    }
    assert_int_equal(rows_key_index(f->store->rows, space_of_database(f->store->databases, 2)) == NULL,
                     cache_bytes != 0);
    uint64_t work = swap_work(f);
    *ret_hash = store_hash(f->store);
    coord_teardown((void **)&f); /* Its invariants find a key whose newest version is not its state. */
    return work;
}

TEST_WITH(a_swap_costs_only_the_keys_with_versions_whatever_the_index, NULL, NULL)
{
    uint64_t ready, missing, work = swap_kept_keys(0, 0, &ready);
    assert_int_equal(swap_kept_keys(300, 0, &ready), work);
    assert_int_equal(swap_kept_keys(300, 1, &missing), work);
    assert_int_equal(ready, missing);
    assert_true(work > 20 * WORK_ROW_WALKED);
}

/* ---- A model ---- */

struct model {
    int values[DATABASES][NAMES]; /* 0: there is none. */
    struct chance chance;
};

static unsigned below(struct model *m, unsigned n)
{
    return (unsigned)chance_below(&m->chance, n);
}

static void swap(struct model *m, unsigned a, unsigned b)
{
    int kept[NAMES];
    memcpy(kept, m->values[a], sizeof kept);
    memcpy(m->values[a], m->values[b], sizeof kept);
    memcpy(m->values[b], kept, sizeof kept);
}

static void step(struct coord *f, struct model *m, int i)
{
    unsigned a = below(m, DATABASES), b = below(m, DATABASES), k = below(m, NAMES);
    int *from = &m->values[a][k], *to = &m->values[b][k];
    bool moves = a != b && *from != 0 && *to == 0;
    switch (below(m, 200)) {
    case 0:
        assert_string_equal(say(f, a, "FLUSHALL"), "OK");
        memset(m->values, 0, sizeof m->values);
        break;
    case 1 ... 4:
        assert_string_equal(say(f, a, "FLUSHDB"), "OK");
        memset(m->values[a], 0, sizeof m->values[a]);
        break;
    case 5 ... 20:
        assert_string_equal(say(f, 0, "SWAPDB %u %u", a, b), "OK");
        swap(m, a, b);
        break;
    case 21 ... 60:
        if (a != b)
            assert_string_equal(say(f, a, "MOVE k%u %u", k, b), moves ? "1" : "0");
        *to = moves ? *from : *to;
        *from = moves ? 0 : *from;
        break;
    case 61 ... 90:
        assert_string_equal(say(f, a, "DEL k%u", k), *from != 0 ? "1" : "0");
        *from = 0;
        break;
    default:
        assert_string_equal(say(f, a, "SET k%u %d", k, i), "OK");
        *from = i;
    }
}

static void check(struct coord *f, const struct model *m)
{
    char want[32];
    uint64_t all = 0;
    for (unsigned a = 0; a < DATABASES; a++) {
        int n = 0;
        for (unsigned k = 0; k < NAMES; k++) {
            snprintf(want, sizeof want, m->values[a][k] != 0 ? "'%d'" : "nil", m->values[a][k]);
            assert_string_equal(say(f, a, "GET k%u", k), want);
            n += m->values[a][k] != 0;
        }
        snprintf(want, sizeof want, "%d", n);
        assert_string_equal(say(f, a, "DBSIZE"), want);
        all += (uint64_t)n;
    }
    assert_int_equal(store_keys(f->store), all);
}

TEST(a_model_agrees)
{
    struct coord *f = *state;
    struct model m = {.chance = {fixture_seed()}};
    for (int i = 1; i <= STEPS; i++) {
        step(f, &m, i);
        if (below(&m, 100) == 0)
            assert_int_equal(store_flush_now(f->store), 0);
        if (below(&m, 400) == 0)
            coord_reopen(f);
        if (below(&m, 50) == 0)
            check(f, &m);
    }
    check(f, &m);
}

int main(void)
{
    return unit_run(words_setup, coord_teardown);
}
