/* json_items.h - the lines of an export that describe queues, workflows and schedules (store/codec/job_items.h). */
#pragma once
#include "node/cli/import/record.h"
#include <jansson.h>

#define JSON_ITEM_KIND "record" /* Only these lines have this field. */

/* NULL: out of memory. */
json_t *json_items_line(const struct job_item *item);

/* Checks what the lines of one file must have in common. Zero-initialize it. */
struct json_items {
    struct buf texts;
    enum item_kind head;
    size_t name_len; /* 0: there was no head yet. */
    uint8_t name[JOB_NAME_BYTES_MAX];
    json_t *ids; /* Its keys are the IDs of the head's jobs. */
    struct run_parts run;
};

/* The item is valid until the next call, while `line` exists. False: `error` says why. */
bool json_items_read(struct json_items *r, json_t *line, struct job_item *ret, char error[JOB_ERROR_TEXT_BYTES]);
void json_items_release(struct json_items *r);
/* Decodes a JSON string into `to`, which has space for half its length. False: it is not pairs of hex digits. */
[[nodiscard]] bool json_items_decode_hex(const json_t *hex, char *to, struct bytes *ret);
