/* json_out.h - records as lines of JSON (docs/internals/disk-formats.md). */
#pragma once
#include "node/cli/import/record.h"
#include <jansson.h>

/* The last line of an export that has failed. The line before it may be cut off. */
#define JSON_INCOMPLETE_FIELD "incomplete"
#define JSON_INCOMPLETE_LINE "{\"" JSON_INCOMPLETE_FIELD "\":true}\n"

/* Text where the bytes are UTF-8, else {"hex": "..."}. NULL: out of memory. */
json_t *json_out_bytes(struct bytes bytes);
/* An object with the key, the type and the value. NULL: out of memory. */
json_t *json_out_key(const struct record *r);
/* The same with the TTL and the database: a line of an export. */
json_t *json_out_record(const struct record *r);
