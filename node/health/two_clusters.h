/* two_clusters.h - the finding that the queried nodes belong to more than one cluster. */
#pragma once
#include "node/health/health.h"

#define RUNBOOK_TWO_CLUSTERS "docs/operating/runbook.md#there-are-two-clusters"

/* Withdraws the advice of the findings so far, which assumes that the leader's cluster is the right one. */
void two_clusters_withdraw_advice(struct report *r);
/* Call it last. */
void two_clusters_judge(struct report *r);
