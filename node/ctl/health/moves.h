/* moves.h - nodes that are not where their cluster looks for them: finding them, and telling the cluster. */
#pragma once
#include "node/ctl/health/report.h"

/* A finding for each. */
void moves_judge(struct report *r);
/* `member relocate` */
enum ctl_exit moves_settle(struct ctl *ctl);
