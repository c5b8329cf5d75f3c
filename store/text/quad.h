/* quad.h - IEEE 754 binary128, with a significand of 113 bits. Software computes it, so all processors agree. */
#pragma once
#include <fenv.h>
#include <stdlib.h>

#ifdef __SIZEOF_FLOAT128__
typedef __float128 quad;
#else /* Not x86. */
typedef _Float128 quad;
#endif

/* The C library does not declare these for every compiler. */
quad strtof128(const char *text, char **ret_end);
int strfromf128(char *out, size_t size, const char *format, quad n);

/* As strtof128(), but rounds in a direction such as FE_UPWARD. */
[[nodiscard]] static inline quad quad_parse_directed(const char *text, int direction)
{
    fesetround(direction);
    quad n = strtof128(text, NULL);
    fesetround(FE_TONEAREST);
    return n;
}

static inline quad quad_abs(quad n)
{
    return n < 0 ? -n : n;
}
