/* moves.h - updates the cluster's list of members after nodes have moved to other addresses. */
#pragma once
#include "node/cli/cluster/report.h"

/* `member relocate` */
enum ctl_exit moves_settle(struct ctl *ctl);
