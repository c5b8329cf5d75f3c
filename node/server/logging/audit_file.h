/* audit_file.h - the audit log for programs: a line of JSON an event, where the setting audit_file says. */
#pragma once
#include "node/settings/config.h"
#include "store/base/bytes.h"
#include <jansson.h>

/* 0, or the errno that keeps it from being written. */
int audit_file_check(const struct config *config);
/* A client's bytes as a string: \xNN if they are not UTF-8. */
json_t *audit_file_text(struct bytes text);
/* Time, node and event, then the fields, which it takes. */
void audit_file_write(const struct config *config, const char *event, json_t *fields);
