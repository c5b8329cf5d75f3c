/* compare.h - the states of all nodes at one index of the log: equal hashes, equal states. */
#pragma once
#include "node/cli/cluster/report.h"

struct comparison {
    int64_t index; /* 0: there was none that all of them have been at. */
    int n_nodes;
    uint64_t hash; /* What most have there. */
    bool differ;
};

/* Of the nodes that are up, at an index that is not older than what was committed when it begins if one comes up in
 * time, else at the last they have in common. What is wrong becomes findings. 0, or CLIENT_ENOMEM. */
int compare_states(const struct ctl *ctl, struct report *r, struct comparison *ret);
