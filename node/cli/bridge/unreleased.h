/* unreleased.h - warns of the locks that a task still holds when it ends. A count of grants and releases decides
 * whether the cluster needs to be asked for them. */
#pragma once
#include "node/cli/bridge/host.h"
#include "node/cli/bridge/pipes.h"
#include "node/resp/value.h"

/* All zero at first. */
struct unreleased {
    uint64_t n_grants; /* That the session has not released itself. They may have ended in another way. */
    int stderr_fd; /* The host's, or -1. Open only while n_grants > 0: the host may exit just after its last task. */
};

/* Call this function for each reply of the cluster. */
void unreleased_count(struct unreleased *u, const struct host *host, struct request command,
                      const struct resp_value *reply);
/* Prints a line for each name in the array. Drops lines instead of waiting for a reader. */
void unreleased_warn(const struct unreleased *u, const struct resp_value *names);
void unreleased_reset(struct unreleased *u);
