/* test_node_effort.c - what applying is reckoned to take, after batches that took this long. */
#include "node/server/requests/effort.h"
#include "tests/support/unit.h"
#include <stddef.h>
#include <stdint.h>

#define MEMORY_BATCHES 200 /* After so many, nothing is left of what was before. */

static struct effort effort;

static int setup(void **state)
{
    (void)state;
    effort_init(&effort);
    return 0;
}

static void apply_once(uint32_t commands, uint32_t programs, uint64_t us)
{
    static uint64_t seq;
    const uint32_t n[EFFORT_KINDS] = {commands, programs};
    effort_begin(&effort, ++seq, n);
    effort_end(&effort, seq, us);
}

static void apply(uint32_t commands, uint32_t programs, uint64_t us)
{
    for (unsigned i = 0; i < MEMORY_BATCHES; i++)
        apply_once(commands, programs, us);
}

static void assert_about(enum effort_kind kind, double us)
{
    double told = effort_us(&effort, kind);
    assert_true(told > 0.9 * us && told < 1.1 * us);
}

TEST(each_kind_is_learned)
{
    apply(1000, 0, 20000);
    assert_about(EFFORT_COMMAND, 20);
    apply(0, 10, 9000);
    assert_about(EFFORT_PROGRAM, 900);
    assert_about(EFFORT_COMMAND, 20);
}

/* What the commands of a batch usually take is not put down to the scripts beside them. */
TEST(kinds_are_told_apart)
{
    apply(1000, 0, 20000);
    apply(1000, 10, 20000 + 9000);
    assert_about(EFFORT_COMMAND, 20);
    assert_about(EFFORT_PROGRAM, 900);
    apply(1000, 10, 500); /* Faster than ever: the scripts took nothing. */
    assert_about(EFFORT_PROGRAM, 100);
}

/* One that another process held up says little of the thousands that follow. */
TEST(single_commands_weigh_little)
{
    apply(1, 0, 10000);
    for (unsigned i = 0; i < 3; i++)
        apply_once(5000, 0, 100000);
    assert_true(effort_us(&effort, EFFORT_COMMAND) < 50);
}

/* The state has outgrown the memory: the next batches are small already. Faster ones are believed only after a
 * while. */
TEST(slowness_is_learned_at_once)
{
    apply(1000, 0, 1000);
    assert_about(EFFORT_COMMAND, 10); /* No less is ever reckoned with. */
    apply_once(1000, 0, 200000);
    assert_true(effort_us(&effort, EFFORT_COMMAND) >= 100);
    apply(100, 0, 20000);
    for (unsigned i = 0; i < 5; i++)
        apply_once(100, 0, 100);
    assert_true(effort_us(&effort, EFFORT_COMMAND) > 100);
}

/* Held up for seconds by other processes, they are still sent by the dozen. */
TEST(batches_do_not_shrink_for_ever)
{
    apply(10, 10, 5000000);
    apply(10, 0, 5000000);
    assert_about(EFFORT_COMMAND, 250);
    assert_about(EFFORT_PROGRAM, 10000);
}

TEST(what_was_not_begun_is_ignored)
{
    double before = effort_us(&effort, EFFORT_COMMAND);
    effort_end(&effort, 1u << 20, 1000000);
    assert_true(effort_us(&effort, EFFORT_COMMAND) == before);
}

int main(void)
{
    return unit_run(setup, NULL);
}
