/* hex.h - bytes as hexadecimal digits, independent of the locale. */
#pragma once
#include <stddef.h>
#include <stdint.h>

#define HEX_DIGITS "0123456789abcdef"

/* Writes 2 * len lowercase digits, without a terminator. Returns their end. */
static inline char *hex_encode(const void *bytes, size_t len, char *ret)
{
    for (const uint8_t *byte = bytes; len > 0; byte++, len--) {
        *ret++ = HEX_DIGITS[*byte >> 4];
        *ret++ = HEX_DIGITS[*byte & 15];
    }
    return ret;
}

/* The value of a digit in either case, or -1. */
static inline int hex_value(int c)
{
    int lower = c | 0x20;
    return c >= '0' && c <= '9' ? c - '0' : lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/* The value of exactly n digits, at most 7, or -1. Reading stops at the first other character, such as a terminator. */
static inline int hex_number(const char *digits, size_t n)
{
    int number = 0;
    for (size_t i = 0; i < n; i++) {
        int value = hex_value(digits[i]);
        if (value < 0)
            return -1;
        number = number * 16 + value;
    }
    return number;
}
