/* delete.h - `queue delete`, `schedule delete` and `workflow delete`, for one name or for a prefix. */
#pragma once
#include "node/cli/jobs/job_call.h"

// clang-format off
#define OPTION_DELETE_PREFIX \
    {"prefix", "TEXT", .help = "Delete all whose names start with TEXT, one at a time, and print their number."}
// clang-format on

/* `command` is in lower case, since messages use it too. `state` restricts --prefix, and may be NULL. */
enum ctl_exit delete_run(const struct ctl *ctl, const char *command, const char *state);
