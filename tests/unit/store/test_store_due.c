/* test_store_due.c - the heap of due keys, by hand and against a plain list. */
#include "tests/support/seed.h"
#include "store/rows/due.h"
#include "tests/support/unit.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static enum due_kind one_kind(enum space space, struct bytes key)
{
    (void)space;
    (void)key;
    return DUE_KEYS;
}

static int open_due(void **state)
{
    struct due *d = NULL;
    int rc = due_open(one_kind, SIZE_MAX, &d);
    *state = d;
    return rc;
}

static int close_due(void **state)
{
    due_close(*state);
    return 0;
}

static void note(struct due *d, const char *key, int64_t ms)
{
    assert_int_equal(due_note(d, SPACE_KEYS, key, strlen(key), ms), 0);
}

static void assert_takes(struct due *d, int64_t upto_ms, const char *want_key, int64_t want_ms)
{
    enum space space;
    void *key;
    size_t len;
    int64_t ms;
    assert_int_equal(due_take(d, DUE_KEYS, upto_ms, &space, &key, &len, &ms), 1);
    assert_int_equal(len, strlen(want_key));
    assert_memory_equal(key, want_key, len);
    assert_int_equal(ms, want_ms);
    free(key);
}

static void assert_takes_nothing(struct due *d, int64_t upto_ms)
{
    enum space space;
    void *key;
    size_t len;
    int64_t ms;
    assert_int_equal(due_take(d, DUE_KEYS, upto_ms, &space, &key, &len, &ms), 0);
}

TEST(comes_out_by_time_then_key)
{
    struct due *d = *state;
    due_set_horizon(d, 1000);
    note(d, "b", 20);
    note(d, "ab", 10);
    note(d, "a", 10);
    note(d, "", 10);
    note(d, "late", 30);
    assert_int_equal(due_first_ms(d, DUE_KEYS), 10);
    assert_takes(d, 20, "", 10);
    assert_takes(d, 20, "a", 10);
    assert_takes(d, 20, "ab", 10);
    assert_takes(d, 20, "b", 20);
    assert_takes_nothing(d, 20);
    assert_int_equal(due_first_ms(d, DUE_KEYS), 30);
    assert_takes(d, 30, "late", 30);
    assert_int_equal(due_first_ms(d, DUE_KEYS), INT64_MAX);
}

TEST(only_up_to_the_horizon)
{
    struct due *d = *state;
    note(d, "k", 1);
    assert_int_equal(due_first_ms(d, DUE_KEYS), INT64_MAX);
    due_set_horizon(d, 100);
    due_set_horizon(d, 50); /* Never back. */
    assert_int_equal(due_horizon_ms(d), 100);
    note(d, "beyond", 101);
    note(d, "k", 100);
    assert_takes(d, INT64_MAX, "k", 100);
    assert_takes_nothing(d, INT64_MAX);
    due_clear(d, SPACE_KEYS);
    assert_int_equal(due_horizon_ms(d), 100);
}

TEST(one_entry_a_key_at_its_earliest)
{
    struct due *d = *state;
    due_set_horizon(d, INT64_MAX - 1);
    for (int64_t ms = 50; ms < 100000; ms++)
        note(d, "hot", ms);
    note(d, "hot", 40);
    assert_takes(d, INT64_MAX, "hot", 40);
    assert_takes_nothing(d, INT64_MAX);
}

TEST(forgotten_keys_do_not_come)
{
    struct due *d = *state;
    due_forget(d, SPACE_KEYS, "none", 4);
    due_set_horizon(d, 1000);
    note(d, "a", 1);
    note(d, "b", 2);
    due_forget(d, SPACE_KEYS, "a", 1);
    due_forget(d, SPACE_KEYS, "a", 1);
    assert_takes(d, 1000, "b", 2);
    note(d, "c", 3);
    due_clear(d, SPACE_KEYS);
    assert_takes_nothing(d, 1000);
    note(d, "d", 4);
    assert_takes(d, 1000, "d", 4);
}

#define MODEL_KEYS 200

/* model[k] is the time key k is noted at, INT64_MAX for none. */
static int model_first(const int64_t *model)
{
    int first = 0;
    for (int k = 1; k < MODEL_KEYS; k++)
        if (model[k] < model[first])
            first = k;
    return first;
}

static void step(struct due *d, int64_t *model)
{
    char key[16];
    int k = (int)(random() % MODEL_KEYS);
    snprintf(key, sizeof key, "key%03d", k);
    int64_t ms = random() % 1000;
    switch (random() % 4) {
    case 0:
    case 1:
        note(d, key, ms);
        if (ms < model[k])
            model[k] = ms;
        break;
    case 2:
        due_forget(d, SPACE_KEYS, key, strlen(key));
        model[k] = INT64_MAX;
        break;
    default:
        k = model_first(model);
        snprintf(key, sizeof key, "key%03d", k);
        if (model[k] <= ms)
            assert_takes(d, ms, key, model[k]);
        else
            assert_takes_nothing(d, ms);
        if (model[k] <= ms)
            model[k] = INT64_MAX;
    }
    assert_int_equal(due_first_ms(d, DUE_KEYS), model[model_first(model)]);
}

TEST(agrees_with_a_list)
{
    unsigned seed = (unsigned)fixture_seed();
    srandom(seed);
    struct due *d = *state;
    int64_t model[MODEL_KEYS];
    for (int k = 0; k < MODEL_KEYS; k++)
        model[k] = INT64_MAX;
    due_set_horizon(d, 1000);
    for (int i = 0; i < 50000; i++)
        step(d, model);
}

/* One name in two spaces is two entries, and forgetting all of a space leaves a heap of the others. */
TEST(spaces_are_apart)
{
    struct due *d = *state;
    enum space space;
    size_t len;
    int64_t ms, last = 0;
    void *key;
    char name[16];
    due_set_horizon(d, 1000);
    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof name, "%d", i);
        assert_int_equal(due_note(d, (enum space)(i % 3), name, strlen(name), i * 7919 % 1000), 0);
        assert_int_equal(due_note(d, (enum space)((i + 1) % 3), name, strlen(name), i * 7907 % 1000), 0);
    }
    due_clear(d, SPACE_KEYS);
    due_forget(d, SPACE_SESSIONS, "1", 1);
    for (int i = 0; i < 399; i++) {
        assert_int_equal(due_take(d, DUE_KEYS, 1000, &space, &key, &len, &ms), 1);
        assert_true(space != SPACE_KEYS && ms >= last);
        last = ms;
        free(key);
    }
    assert_takes_nothing(d, 1000);
    assert_int_equal(due_note(d, SPACE_KEYS, "again", 5, 3), 0);
    assert_takes(d, 3, "again", 3);
}

/* 10,000 keys, with 1, 100 or 10,000 different times, pass through two queues that have space for 1,000. */
TEST_WITH(the_earliest_keys_stay_within_the_limit, NULL, NULL)
{
    for (int n_times = 1; n_times <= 10000; n_times *= 100) {
        struct due *d[2];
        char name[32];
        for (int i = 0; i < 2; i++) {
            assert_int_equal(due_open(one_kind, 100000, &d[i]), 0);
            due_set_horizon(d[i], n_times);
        }
        for (int i = 0; i < 10000; i++) {
            snprintf(name, sizeof name, "%020d", i);
            note(d[i % 2], name, i * 7919 % n_times);
        }
        assert_int_equal(due_move(d[0], d[1], 1), 1);
        assert_int_equal(due_move(d[0], d[1], SIZE_MAX), 0);
        enum space space;
        void *key;
        size_t len;
        int64_t ms, n = 0, n_complete = 0, dropped_ms = due_dropped_from_ms(d[1]);
        for (; due_take(d[1], DUE_KEYS, INT64_MAX, &space, &key, &len, &ms) == 1; n++) {
            n_complete += ms < dropped_ms;
            free(key);
        }
        assert_in_range(n, 250, 1001);
        assert_int_equal(n_complete, dropped_ms * (10000 / n_times));
        due_close(d[0]);
        due_close(d[1]);
    }
}

int main(void)
{
    return unit_run(open_due, close_due);
}
