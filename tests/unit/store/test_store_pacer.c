/* test_store_pacer.c - the share of time that a background job gets, on a simulated clock. */
#include "store/files/pacer.h"
#include "tests/support/unit.h"
#include <stddef.h>

#define NO_DEADLINE_MS UINT32_MAX

/* Runs a job that needs work_ms and is due evenly over deadline_ms. Returns how long it took. */
static uint64_t run(uint64_t work_ms, bool is_busy, uint64_t deadline_ms)
{
    struct pacer p = {0};
    uint64_t now_ms = 0;
    pacer_begin(&p, now_ms);
    for (uint64_t done_ms = 1; done_ms <= work_ms; done_ms++) {
        pacer_set(&p, is_busy, pacer_part(++now_ms, deadline_ms));
        uint64_t rest_ms = pacer_rest_ms(&p, now_ms, pacer_part(done_ms, work_ms));
        now_ms += rest_ms;
        if (rest_ms > 0)
            pacer_resume(&p, now_ms);
    }
    return now_ms;
}

TEST(a_job_yields_more_on_a_busy_node)
{
    assert_in_range(run(10000, false, NO_DEADLINE_MS), 38000, 40000);
    assert_in_range(run(10000, true, NO_DEADLINE_MS), 195000, 200000);
}

TEST(a_short_job_does_not_rest_on_an_idle_node)
{
    assert_int_equal(run(100, false, NO_DEADLINE_MS), 100);
}

TEST(a_job_keeps_close_to_its_deadline)
{
    for (uint64_t deadline_ms = 10000; deadline_ms <= 160000; deadline_ms *= 2)
        assert_in_range(run(10000, true, deadline_ms), deadline_ms, deadline_ms * 5 / 4);
}

TEST(a_job_that_is_awaited_does_not_rest)
{
    assert_int_equal(run(10000, true, 0), 10000);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
