/* json.h - output for programs: one JSON value a line. */
#pragma once
#include "node/cli/base/ctl.h"
#include <jansson.h>

/* Bytes as JSON: text where they are UTF-8, else {"hex": "..."}. NULL: out of memory. */
json_t *ctl_json_bytes(const char *bytes, size_t len);
struct copy_info;
json_t *ctl_json_identity(const char *hex); /* A cluster identity; null for "". */
json_t *ctl_json_copy(const struct copy_info *c);
/* Print it and let it go; NULL is a failure. */
enum ctl_exit ctl_print_json(json_t *json);
/* The same on several lines, which is the released format of `status`, `check`, `member` and `leader`. */
enum ctl_exit ctl_print_json_indented(json_t *json);
