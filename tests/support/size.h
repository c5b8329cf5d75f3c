/* size.h - how much a test does. The gate runs the tests at a reduced size, and HOLDFAST_FULL=1 at their full size. */
#pragma once
#include <stdlib.h>
#include <string.h>

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define TEST_IS_SANITIZED true
#else
#define TEST_IS_SANITIZED false
#endif

static inline bool test_is_full(void)
{
    const char *full = getenv("HOLDFAST_FULL");
    return full != NULL && strcmp(full, "1") == 0;
}

/* The number of seeds or rounds to run, of `full`: a quarter, or a twelfth under a sanitizer. Rounded up. */
static inline int test_rounds(int full)
{
    int parts = test_is_full() ? 1 : TEST_IS_SANITIZED ? 12 : 4;
    return (full + parts - 1) / parts;
}

/* For a case whose point is its size: under a sanitizer it runs only at full size. */
static inline bool test_skips_large_cases(void)
{
    return TEST_IS_SANITIZED && !test_is_full();
}
