/* moves.h - updates the cluster's list of members after nodes have moved to other addresses. */
#pragma once
#include "node/cli/cluster/report.h"

extern const struct ctl_verb member_relocate_verb;
