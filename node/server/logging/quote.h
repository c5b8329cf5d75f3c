/* quote.h - any bytes as the inside of a quoted string. */
#pragma once
#include <stddef.h>

/* Quotes a result of escape_line() for JSON. `to` has space for twice the length of text.
 * Returns the length, without a terminator. */
size_t quote_json(const char *text, char *to);
/* Writes %XX for control characters, bytes that are not UTF-8, and the characters " \ % , and =. Different bytes give
 * different texts. `to` needs 3 * len + 1 bytes, and is terminated. */
void quote_percent(const void *bytes, size_t len, char *to);
