/* test_node_diskwatch.c - only a disk that is waited for, and does nothing, is silent. */
#include "node/server/guards/diskwatch.h"
#include "tests/support/unit.h"
#include <stddef.h>

#define LOOK_MS 100
#define LOOKS 50

/* The last of LOOKS looks. */
static uint64_t looks(struct stall *s, uint64_t *now_ms, bool waiting, bool moving)
{
    uint64_t ms = 0;
    for (unsigned i = 0; i < LOOKS; i++)
        ms = stall_look(s, *now_ms += LOOK_MS, waiting, s->progress + moving);
    return ms;
}

TEST(silence_adds_up)
{
    struct stall s = {0};
    uint64_t now_ms = 5000;
    assert_int_equal(looks(&s, &now_ms, false, false), 0);
    assert_int_equal(looks(&s, &now_ms, true, false), LOOKS * LOOK_MS);
    assert_int_equal(looks(&s, &now_ms, true, false), 2 * LOOKS * LOOK_MS);
}

TEST(progress_ends_it)
{
    struct stall s = {0};
    uint64_t now_ms = 5000;
    looks(&s, &now_ms, true, false);
    assert_int_equal(stall_look(&s, now_ms += LOOK_MS, true, s.progress + 1), 0);
    assert_int_equal(looks(&s, &now_ms, true, true), 0);
}

TEST(nothing_asked_is_no_silence)
{
    struct stall s = {0};
    uint64_t now_ms = 5000;
    looks(&s, &now_ms, true, false);
    assert_int_equal(stall_look(&s, now_ms += LOOK_MS, false, s.progress), 0);
    assert_int_equal(stall_look(&s, now_ms += LOOK_MS, true, s.progress), LOOK_MS);
}

/* Whoever was stopped for an hour has not waited for an hour. */
TEST(own_sleep_does_not_count)
{
    struct stall s = {0};
    uint64_t now_ms = 5000;
    stall_look(&s, now_ms, true, 7);
    stall_look(&s, now_ms += LOOK_MS, true, 7);
    assert_int_equal(stall_look(&s, now_ms += 3600000, true, 7), LOOK_MS + STALL_LOOK_MS_MAX);
}

int main(void)
{
    return unit_run(NULL, NULL);
}
