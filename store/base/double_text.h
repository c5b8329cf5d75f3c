/* double_text.h - writes a double as the shortest text that reads back equal. The text is part of replicated results, so
 * it must never change. Expects the C locale. Any thread. */
#pragma once
#include <assert.h>
#include <float.h>
#include <stdio.h>
#include <stdlib.h>

constexpr int NUMBER_DOUBLE_BYTES_MAX = 32;

/* Writes the first of %.15g, %.16g and %.17g that reads back equal, so a whole number has no ".0". Returns the length. */
static inline size_t number_write_double(char out[NUMBER_DOUBLE_BYTES_MAX], double n)
{
    int written = 0;
    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        written = snprintf(out, NUMBER_DOUBLE_BYTES_MAX, "%.*g", digits, n);
        assert(written > 0 && written < NUMBER_DOUBLE_BYTES_MAX);
        if (strtod(out, nullptr) == n)
            break;
    }
    return (size_t)written;
}
