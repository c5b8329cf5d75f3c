/* test_raft_histogram.c - every time lands in the bucket whose end it does not exceed. */
#include "raft/io/histogram.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdlib.h>

static struct histogram *fresh(void)
{
    struct histogram *h = test_calloc(1, sizeof *h);
    assert_non_null(h);
    return h;
}

/* Around each power of two, counts are exact. */
TEST(powers_of_two_are_ends)
{
    for (unsigned power = 2; power < HISTOGRAM_DOUBLINGS; power++) {
        struct histogram *h = fresh();
        histogram_record(h, (1ull << power) - 1);
        histogram_record(h, 1ull << power);
        histogram_record(h, (1ull << power) + 1);
        assert_int_equal(histogram_at_most(h, power), 2);
        assert_int_equal(histogram_at_most(h, power + 1), 3);
        test_free(h);
    }
}

/* One time alone is its own quantile; among others it is told a quarter too long at most, never too short. */
TEST(quantiles_are_close)
{
    for (uint64_t us = 0; us < 100000; us += 1 + us / 7) {
        struct histogram *h = fresh();
        histogram_record(h, us);
        assert_int_equal(histogram_quantile_us(h, 0.5), us);
        histogram_record(h, 10000000);
        uint64_t told = histogram_quantile_us(h, 0.5);
        assert_true(told >= us && told <= us + us / 4 + 1);
        test_free(h);
    }
}

TEST(shares_are_counted)
{
    struct histogram *h = fresh();
    for (uint64_t us = 1; us <= 1000; us++)
        histogram_record(h, us);
    assert_in_range(histogram_quantile_us(h, 0.5), 500, 640);
    assert_in_range(histogram_quantile_us(h, 0.99), 990, 1000);
    assert_int_equal(histogram_quantile_us(h, 1), 1000);
    assert_int_equal(h->sum_us, 500500);
    test_free(h);
}

TEST(none_and_longest)
{
    struct histogram *h = fresh();
    assert_int_equal(histogram_quantile_us(h, 0.99), 0);
    histogram_record(h, UINT64_MAX);
    assert_int_equal(histogram_at_most(h, HISTOGRAM_DOUBLINGS), 1);
    assert_true(histogram_quantile_us(h, 1) >= 1ull << 35);
    test_free(h);
}

TEST(sums_of_two)
{
    struct histogram *a = fresh(), *b = fresh();
    histogram_record(a, 10);
    histogram_record(b, 1000);
    histogram_add(a, b);
    assert_int_equal(a->n, 2);
    assert_int_equal(a->sum_us, 1010);
    assert_int_equal(a->max_us, 1000);
    assert_int_equal(histogram_at_most(a, 4), 1);
    assert_int_equal(histogram_at_most(a, 10), 2);
    test_free(a);
    test_free(b);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
