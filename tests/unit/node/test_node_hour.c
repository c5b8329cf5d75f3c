/* test_node_hour.c - the rings of the page, for longer than real nodes are tested. */
#include "node/server/member/status/leaders.h"
#include "node/server/web/hour.h"
#include "tests/support/unit.h"
#include <stdcountof.h>
#include <stddef.h>

static json_int_t time_of_row(const json_t *hour, size_t row)
{
    return json_integer_value(json_array_get(json_array_get(json_object_get(hour, "rows"), row), 0));
}

TEST(the_last_hour_is_kept_in_order)
{
    static struct hour h;
    for (uint64_t i = 0; i < HOUR_SAMPLES + 100; i++)
        hour_add(&h, &(struct hour_totals){.at_ms = i});
    json_t *all = hour_json(&h, HOUR_SAMPLES);
    assert_int_equal(json_array_size(json_object_get(all, "rows")), HOUR_SAMPLES);
    assert_int_equal(json_integer_value(json_object_get(all, "first")), 100);
    for (size_t i = 0; i < HOUR_SAMPLES; i++)
        assert_int_equal(time_of_row(all, i), 100 + i);
    json_decref(all);
}

TEST(a_sample_tells_of_its_own_time_only)
{
    static struct hour h;
    struct hour_totals t = {.counts = {[HOUR_CHANGES] = 1000, [HOUR_WRITES] = 50}, .caught_up = true};
    histogram_record(&t.times[0], 1 << 20);
    hour_add(&h, &t);
    assert_true(h.ring[0].counts[HOUR_CHANGES] == -1); /* It was catching up. */
    t.counts[HOUR_CHANGES] += 7;
    t.counts[HOUR_WRITES] = 3; /* CONFIG RESETSTAT */
    histogram_record(&t.times[0], 64);
    hour_add(&h, &t);
    assert_int_equal(h.ring[1].counts[HOUR_CHANGES], 7);
    assert_int_equal(h.ring[1].counts[HOUR_WRITES], 3);
    assert_int_equal(h.ring[1].p99_us[0], 64);
    assert_true(h.ring[1].p99_us[1] == -1);
}

TEST(jobs_are_scaled_to_the_span_of_the_sample)
{
    static struct hour h;
    hour_add(&h, &(struct hour_totals){.at_ms = 5000, .jobs_at_ms = 2000, .counts[HOUR_JOBS_DONE] = 100});
    hour_add(&h, &(struct hour_totals){.at_ms = 10000, .jobs_at_ms = 10000, .counts[HOUR_JOBS_DONE] = 900});
    assert_true(h.ring[0].counts[HOUR_JOBS_DONE] == -1);
    assert_int_equal(h.ring[1].counts[HOUR_JOBS_DONE], 500);
}

TEST(only_another_leader_is_a_change)
{
    static const uint64_t seen[] = {1, 1, 0, 1, 0, 2};
    struct leaders l = {0};
    for (size_t i = 0; i < countof(seen); i++)
        leaders_note(&l, seen[i], i, i);
    assert_int_equal(l.changes, 1);
    assert_null(leaders_at(&l, 5));
    for (uint64_t i = 0; i < LEADERS_MAX; i++)
        leaders_note(&l, 3 + i, i, i);
    assert_int_equal(leaders_at(&l, LEADERS_MAX - 1)->leader, 3);
    assert_null(leaders_at(&l, LEADERS_MAX));
}

int main(void)
{
    return unit_run(NULL, NULL);
}
