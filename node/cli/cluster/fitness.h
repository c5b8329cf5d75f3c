/* fitness.h - can the cluster spare a node for a restart? This asks less than `holdfast status`: mixed versions or an
 * expiring certificate are reasons to restart, not obstacles. */
#pragma once
#include "node/health/health.h"

#define FITNESS_WHY_MAX 720

/* Is this member up, linked with all others, following a leader and caught up? If not, `why` continues the sentence
 * "node 2 (n2:7401) ...". */
bool fitness_of_member(const struct report *r, int64_t id, char why[FITNESS_WHY_MAX]);
/* Does that hold for all members? If not, `why` is a sentence, about a member that is down if there is one. */
bool fitness_of_cluster(const struct report *r, char why[FITNESS_WHY_MAX]);
