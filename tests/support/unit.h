/* unit.h - cmocka tests that are named only once. TEST(name) { ... } defines a test and adds it to the program, whose
 * main() calls unit_run(). The tests run in the order of the file, and get their fixture as `*state`. */
#pragma once
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#define UNIT_TESTS_MAX 128

static struct CMUnitTest unit_tests[UNIT_TESTS_MAX]; /* cmocka skips the unused entries. */
static size_t n_unit_tests;
static CMFixtureFunction unit_setup, unit_teardown;

static inline void unit_add(struct CMUnitTest test)
{
    if (n_unit_tests == UNIT_TESTS_MAX) {
        print_error("more than %d tests: split the file\n", UNIT_TESTS_MAX);
        exit(EXIT_FAILURE);
    }
    unit_tests[n_unit_tests++] = test;
}

static inline int unit_run_setup(void **state)
{
    return unit_setup != NULL ? unit_setup(state) : 0;
}

static inline int unit_run_teardown(void **state)
{
    return unit_teardown != NULL ? unit_teardown(state) : 0;
}

/* A test with its own setup and teardown functions; each may be NULL. Constructors run in the order of their
 * priorities, of which the first 100 are reserved. */
#define TEST_WITH(name, setup, teardown)                                                                               \
    static void name(void **state);                                                                                    \
    [[gnu::constructor(101 + __LINE__)]] static void unit_add_##name(void)                                             \
    {                                                                                                                  \
        unit_add((struct CMUnitTest)cmocka_unit_test_setup_teardown(name, setup, teardown));                           \
    }                                                                                                                  \
    static void name([[maybe_unused]] void **state)

#define TEST(name) TEST_WITH(name, unit_run_setup, unit_run_teardown)

/* Takes the setup and teardown functions of each TEST(); each may be NULL. Returns the number of failures. */
static inline int unit_run(CMFixtureFunction before, CMFixtureFunction after)
{
    unit_setup = before;
    unit_teardown = after;
    return cmocka_run_group_tests(unit_tests, NULL, NULL);
}
