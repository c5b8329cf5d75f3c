/* recovery.h - runs `holdfast recover plan` and `holdfast recover apply`. */
#pragma once
#include "node/cli/base/ctl.h"

enum ctl_exit recovery_plan(struct ctl *ctl);
enum ctl_exit recovery_apply(struct ctl *ctl);
