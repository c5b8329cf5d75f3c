/* rollbacks.h - reverts the disks of a majority to an earlier copy. That breaks Raft's guarantees, so it can only be the
 * last act of a run. The other nodes must either repair the majority, or exit and keep what they have committed. */
#pragma once
#include "tests/sim/world.h"

/* Does this in some of the runs. All nodes must be up, and the clients must have finished. */
void rollbacks_run(const struct world_hooks *hooks);
