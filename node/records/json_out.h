/* json_out.h - records as lines of JSON (docs/internals/disk-formats.md). */
#pragma once
#include "node/records/record.h"
#include <jansson.h>

/* The last line of an export that has failed. The line before it may be cut off. */
#define JSON_INCOMPLETE_FIELD "incomplete"
#define JSON_INCOMPLETE_LINE "{\"" JSON_INCOMPLETE_FIELD "\":true}\n"

/* In an export of several lines, the first and the last line end with these marks, so that an import can tell that the
 * end is missing. They are white space, which other readers of JSON and earlier releases ignore. */
#define JSON_FIRST_LINE_MARK "\t \t\t"
#define JSON_LAST_LINE_MARK "\t  \t"

/* The lines of an export. A line gets its newline when it is known whether another one follows. */
struct json_lines {
    FILE *file;
    uint64_t n;
};

/* False from these functions: errno says why. */
bool json_out_line(struct json_lines *lines, const json_t *line);
bool json_out_record(const struct record *r, struct json_lines *lines);
/* Ends the last line, and flushes the file. An incomplete export that has lines gets JSON_INCOMPLETE_LINE. */
bool json_out_end(struct json_lines *lines, bool is_complete);

/* Text where the bytes are UTF-8, else {"hex": "..."}. NULL: out of memory. */
json_t *json_out_bytes(struct bytes bytes);
/* An object with the key, the type and the value. NULL: out of memory. */
json_t *json_out_key(const struct record *r);
