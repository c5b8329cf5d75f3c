/* json_text.h - checks and writes JSON text (RFC 8259) without building a tree. The results are replicated behavior,
 * so they do not depend on a JSON library. Any thread. */
#pragma once
#include "store/base/bytes.h"

#define JSON_TEXT_DEPTH_MAX 128 /* Nested arrays and objects, including the outermost. The Lua client has this limit. */

/* Where the items of an array are. The offsets count from the start of the text, and are 0 if there is no item. */
struct json_text_array {
    size_t n;
    size_t first_start, first_end;
    size_t second_start;    /* Only if n > 1. */
    size_t before_last_end; /* Only if n > 1. */
    size_t last_start, last_end;
};

/* False unless the text is a valid array within the depth limit. An empty object counts as an empty array. */
bool json_text_scan_array(struct bytes text, struct json_text_array *ret);
/* Is the text one valid value that stays within the depth limit as an item of an array? */
bool json_text_is_item(struct bytes text);
/* Writes the bytes as a JSON string, with the escapes that the Lua client uses, and returns its length. If `out` is
 * NULL, only returns the length. The result is valid JSON only if the bytes are UTF-8. */
size_t json_text_quote(uint8_t *out, struct bytes string);
