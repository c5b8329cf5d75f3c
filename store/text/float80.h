/* float80.h - the 80-bit long double of x86, with the same results on every processor. Redis computes INCRBYFLOAT and
 * timeouts with that type on x86-64, and so did versions 0.1 and 0.2, whose logs must replay. All results are rounded
 * to the nearest value, and ties to the even one. */
#pragma once
#include "store/text/quad.h"

/* All zero is 0. */
struct float80 {
    quad value; /* Always a number that the 80-bit format can hold. Compare it directly. */
};

/* As strtold() on x86, except that errno is set to ERANGE only if the result is zero or infinite. */
[[nodiscard]] struct float80 float80_parse(const char *text, char **ret_end);
struct float80 float80_add(struct float80 a, struct float80 b);
struct float80 float80_multiply(struct float80 a, int factor);
bool float80_is_finite(struct float80 n);
/* About how many places the first digit is away from the decimal point, on either side. */
unsigned float80_decimal_places(struct float80 n);
