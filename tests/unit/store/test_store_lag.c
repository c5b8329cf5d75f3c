/* test_store_lag.c - what makes the state file catch up with the log: what a start would take to replay. */
#include "store/files/lag.h"
#include "tests/support/unit.h"
#include <stdcountof.h>

TEST(nothing_is_no_lag)
{
    struct lag lag = {0};
    assert_int_equal(lag_replay_us(&lag, 0), 0);
    assert_false(lag_is_long(&lag, 0));
}

/* Each in its own way makes a start long: many rows to be read, many commands on few rows, long values. */
TEST(any_kind_of_work_makes_it_long)
{
    static const struct {
        uint32_t commands;
        size_t bytes, rows_of_a_batch;
    } kinds[] = {{64, 64 * 150, 64}, {1000, 1000 * 30, 0}, {1, 8 << 20, 1}};
    for (size_t i = 0; i < countof(kinds); i++) {
        struct lag lag = {0};
        size_t rows = 0;
        uint64_t before = 0;
        while (!lag_is_long(&lag, rows)) {
            lag_add(&lag, kinds[i].commands, kinds[i].bytes);
            rows += kinds[i].rows_of_a_batch;
            assert_true(lag_replay_us(&lag, rows) > before);
            before = lag_replay_us(&lag, rows);
        }
        assert_in_range(before, 100000, 500000); /* With as much again while it is written: below a second. */
    }
}

/* Whichever of the three there is much of. */
TEST(a_backlog_grows_large)
{
    static const struct backlog
        none = {.cache_bytes = 1 << 30},
        large[] = {
            {.runs = 40, .cache_bytes = 1 << 30},
            {.runs = 1, .rows = 5000000, .bytes = 5000000 * 60, .cache_bytes = 1 << 30},
            {.runs = 1, .rows = 1000, .bytes = (uint64_t)4 << 30, .cache_bytes = 1 << 30},
            {.runs = 1, .rows = 1000, .bytes = 1 << 20, .held_bytes = 500 << 20, .cache_bytes = 1 << 30},
        };
    assert_false(backlog_is_large(&none));
    for (size_t i = 0; i < countof(large); i++)
        assert_true(backlog_is_large(&large[i]));
}

/* Else every row of a small cache would be written at once. */
TEST(a_small_cache_holds_some)
{
    const struct backlog b = {.runs = 1, .rows = 100, .bytes = 20000, .held_bytes = 40000, .cache_bytes = 1};
    assert_false(backlog_is_large(&b));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
