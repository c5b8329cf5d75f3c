/* delete.h - `queue delete`, `schedule delete` and `workflow delete`, for one name or for a prefix. */
#pragma once
#include "node/cli/jobs/job_call.h"

// clang-format off
#define OPTION_DELETE_PREFIX \
    {"prefix", "TEXT", \
     .help = "Delete all whose names start with TEXT, one at a time, and print their number. On a terminal, ask " \
             "first."}, \
    OPTION_YES
// clang-format on

/* If the verb has the option --state, that restricts --prefix. */
enum ctl_exit delete_run(struct ctl *ctl);
