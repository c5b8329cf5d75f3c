/* forced_level.c - lets level tests take their newest branch, as if their old branch had been deleted. */
#include "tests/replay/forced_level.h"
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#define TESTS_MAX 4096

static bool is_forced[TESTS_MAX];
static bool was_reached[TESTS_MAX];

[[gnu::constructor]] static void read_environment(void)
{
    char *rest = getenv("HOLDFAST_FORCED");
    for (unsigned long test; rest != NULL && (test = strtoul(rest, &rest, 10)) != 0;) {
        assert(test < TESTS_MAX);
        is_forced[test] = true;
    }
}

unsigned forced_level(unsigned test, unsigned level, unsigned threshold)
{
    assert(test < TESTS_MAX);
    if (level >= threshold)
        return level;

    if (!was_reached[test])
        printf("reached %u\n", test);
    was_reached[test] = true;
    return is_forced[test] ? threshold : level;
}
