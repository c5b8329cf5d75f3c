/* workflow_show.h - `holdfast workflow show`. */
#pragma once
#include "node/cli/base/ctl.h"

/* ctl->argv[1] is the name of the run. */
enum ctl_exit workflow_show(struct ctl *ctl);
