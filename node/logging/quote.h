/* quote.h - any bytes as the inside of a JSON string. */
#pragma once
#include <stddef.h>

/* Controls become blanks, and what is not UTF-8 question marks. `to` has room for twice the length of text.
 * Returns the length, without a terminator. */
size_t quote_json(const char *text, char *to);
