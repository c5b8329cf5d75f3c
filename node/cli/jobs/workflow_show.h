/* workflow_show.h - `holdfast workflow show`. */
#pragma once
#include "node/cli/base/ctl.h"

extern const struct ctl_verb workflow_show_verb;
