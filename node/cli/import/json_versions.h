/* json_versions.h - the lines of an export that hold version rules and versions (docs/internals/export-format.md). */
#pragma once
#include "node/cli/import/record.h"
#include <jansson.h>

#define JSON_RULE_KIND "version_rule"
#define JSON_VERSION_KIND "version"

/* NULL: out of memory. */
json_t *json_versions_rule_line(const struct version_rule *rule);
json_t *json_versions_line(const struct key_version *v);

/* These decode the line in place, and the result points into it. False: `error` says what is invalid. */
bool json_versions_read_rule(json_t *line, struct version_rule *ret, char error[JOB_ERROR_TEXT_BYTES]);
bool json_versions_read(json_t *line, struct key_version *ret, char error[JOB_ERROR_TEXT_BYTES]);
