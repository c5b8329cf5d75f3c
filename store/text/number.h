/* number.h - numbers as the text that clients see: strict reading, and writing that is the same bytes on every node.
 * Expects the C locale, which a program has until it calls setlocale(). */
#pragma once
#include "store/base/double_text.h"
#include "store/text/float80.h"
#include <stddef.h>
#include <stdint.h>

#define NUMBER_INT_BYTES_MAX 20
#define NUMBER_FLOAT80_BYTES_MAX 5120 /* 4,933 digits, a sign, a point and 17 decimals fit. */

/* An int64 in its one canonical spelling: no space, plus, leading zero, "-0" or empty text. *ret is untouched on
 * false. */
[[nodiscard]] bool number_read_int(const void *text, size_t len, int64_t *ret);
/* Not terminated; returns its length. */
size_t number_write_int(char out[NUMBER_INT_BYTES_MAX], int64_t n);

/* Whatever strtold() takes whole, except leading space, NaN, overflow, and what underflows to zero. "inf" is a number
 * here: the caller refuses it where it leads. */
[[nodiscard]] bool number_read_float80(const void *text, size_t len, struct float80 *ret);
/* 17 decimals without trailing zeros, never an exponent, no "-0". n must be finite. Returns the length. */
size_t number_write_float80(char out[NUMBER_FLOAT80_BYTES_MAX], struct float80 n);

/* As number_read_float80(), rounded to double. */
[[nodiscard]] bool number_read_double(const void *text, size_t len, double *ret);
