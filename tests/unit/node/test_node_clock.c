/* test_node_clock.c - how a node counts the replicated clock: never past what has been, and little behind it. */
#include "node/server/cluster/clock.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdint.h>

TEST(it_counts_on_from_the_last_stamp)
{
    struct clock c = {0};
    clock_stamped(&c, 100000, 3, 50);
    assert_int_equal(clock_now(&c, 50), 100000);
    assert_int_equal(clock_now(&c, 1050), 101000);
    clock_lead(&c, 4, 1050);
    assert_int_equal(clock_now(&c, 1100), 101050);
}

/* A node that was just started has stamps of long ago only. */
TEST(the_leaders_word_makes_up_for_a_start)
{
    struct clock c = {0};
    clock_stamped(&c, 100000, 3, 0);
    clock_told(&c, 109000, 3, 10);
    assert_int_equal(clock_now(&c, 1010), 110000);
    clock_lead(&c, 4, 1010);
    assert_int_equal(clock_now(&c, 2010), 111000);
}

/* By the time of a leader whose time is slow the stamp may just have been made. */
TEST(a_later_stamp_outweighs_the_word)
{
    struct clock c = {0};
    clock_told(&c, 100000, 3, 1000);
    clock_stamped(&c, 100400, 3, 5000);
    assert_int_equal(clock_now(&c, 5000), 100400);
    clock_told(&c, 100400, 3, 4000);
    assert_int_equal(clock_now(&c, 5000), 100400);
}

/* What was set under a leader that lagged is not to end early under one that does not. */
TEST(a_later_leaders_stamp_outweighs_the_word_of_an_earlier_one)
{
    struct clock c = {0};
    clock_told(&c, 200000, 3, 0);
    clock_stamped(&c, 150000, 4, 100);
    assert_int_equal(clock_now(&c, 1100), 151000);
    clock_told(&c, 151500, 4, 1100);
    assert_int_equal(clock_now(&c, 1200), 151600);
}

TEST(a_leader_ignores_its_own_late_stamps)
{
    struct clock c = {0};
    clock_applied(&c, 100000, 3, 0);
    clock_lead(&c, 4, 0);
    clock_applied(&c, 100100, 4, 900);
    assert_int_equal(clock_now(&c, 900), 100900);
    clock_lead(&c, 4, 1000); /* Ready again after an abandoned transfer. */
    assert_int_equal(clock_now(&c, 1000), 101000);
    clock_applied(&c, 100500, 5, 2000); /* The next leader's clock lags. */
    assert_int_equal(clock_now(&c, 2000), 100500);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
