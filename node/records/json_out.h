/* json_out.h - records as lines of JSON (docs/internals/disk-formats.md). */
#pragma once
#include "node/records/record.h"
#include <jansson.h>

/* Text where the bytes are UTF-8, else {"hex": "..."}. NULL: out of memory. */
json_t *json_out_bytes(struct bytes bytes);
/* An object with the key, the type and the value. NULL: out of memory. */
json_t *json_out_key(const struct record *r);
/* False: errno says why. */
bool json_out_record(const struct record *r, FILE *file);
