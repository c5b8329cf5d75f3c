/* json_input.h - reads JSON text piece by piece, so that memory depends on the largest value, not on the input.
 * The input is UTF-8, or UTF-16 or UTF-32 with a byte order mark. A failure is in the job, and names the line. */
#pragma once
#include "node/cli/transfer/job.h"
#include "store/base/buf.h"
#include <iconv.h>
#include <jansson.h>
#include <stdio.h>

constexpr size_t JSON_VALUE_BYTES_MAX = INT32_MAX; /* Jansson reports a position as an int. */

/* Set the first three fields, and zero the rest. */
struct json_input {
    struct job *job;
    const char *name;
    FILE *file; /* nullptr: the head is the whole input. */

    size_t line;     /* Of the next byte, from 1. */
    struct buf text; /* UTF-8. The bytes from `at` on have not been taken. */
    size_t at, lookahead;
    bool has_ended;
    const char *encoding; /* nullptr: UTF-8, and the next two are unused. */
    iconv_t converter;
    struct buf raw;
};

/* `head` is what has been read from the file already. Close the input also after a failure. */
[[nodiscard]] bool json_input_open(struct json_input *in, struct bytes head);
void json_input_close(struct json_input *in);
/* Skips white space and byte order marks. Returns the next byte without taking it, or EOF at the end or on failure. */
int json_input_peek(struct json_input *in);
/* Takes that byte if it is `c`. */
bool json_input_take(struct json_input *in, char c);
/* Returns the next `len` bytes, or fewer at the end, without taking them. They are valid until the next call. */
struct bytes json_input_ahead(struct json_input *in, size_t len);
/* Takes a value of at most bytes_max bytes, with further flags of json_loadb(). nullptr: failure. */
json_t *json_input_value(struct json_input *in, size_t flags, size_t bytes_max);
/* Fails because the next byte is not what `expected` describes, such as "':'". Returns false. */
bool json_input_reject(struct json_input *in, const char *expected);
