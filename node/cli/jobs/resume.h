/* resume.h - `queue resume` and `schedule resume`, for one name or for all. resume.c also has `holdfast resume`. */
#pragma once
#include "node/cli/jobs/job_call.h"

// clang-format off
#define OPTIONS_RESUME OPTIONS( \
    {"all", .help = "Resume all that are paused, also by an operator. See also 'holdfast resume'."}, \
    {"except", .help = "With --all, leave those that the arguments name paused."}, \
    OPTION_NAMESPACE)
// clang-format on

/* Runs the verb's action if the command line has exactly one name and neither option. Otherwise it resumes all. */
enum ctl_exit resume_run(struct ctl *ctl);
