/* control.h - runs the verbs of `holdfast setup` that start and stop this machine's node. */
#pragma once
#include "node/cli/base/ctl.h"

/* Also runs the verb restart. */
enum ctl_exit control_start(struct ctl *ctl);
enum ctl_exit control_stop(struct ctl *ctl);
