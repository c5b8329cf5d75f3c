/* resume.h - `queue resume` and `schedule resume`, for one name or for all. */
#pragma once
#include "node/cli/jobs/job_call.h"

// clang-format off
#define OPTIONS_RESUME OPTIONS( \
    {"all", .help = "Resume all that are paused, for example after a restore with --paused."}, \
    {"except", .help = "With --all, leave those that the arguments name paused."}, \
    OPTION_NAMESPACE)
// clang-format on

/* Does the command line have exactly one name, and neither option? */
bool resume_is_single(const struct ctl *ctl);
/* Handles any other command line. `command` is "queue" or "schedule". */
enum ctl_exit resume_all(const struct ctl *ctl, const char *command);
