/* readiness.h - which voters a quorum can rely on. `holdfast status`, `drain` and `rolling-restart` share this rule. */
#pragma once
#include "node/health/health.h"

#define READINESS_WHY_MAX 240

/* Judges a node by the text of its INFO. False: `why` has the reason. Shutting down and rejecting clients for a missing
 * setting do not count, because the node still votes and replicates. */
bool readiness_of(const char *info, char why[READINESS_WHY_MAX]);
/* Adds a finding if the cluster serves, but the node is not ready. */
void readiness_judge(struct report *r, const struct report_node *node);
