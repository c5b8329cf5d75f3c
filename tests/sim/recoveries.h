/* recoveries.h - the cluster could be lost at any moment, and be recovered from the files of one node. */
#pragma once

/* Recovers a copy of this node's state. Every lock must stay out of reach for as long as an old holder may rely on it,
 * every queue and schedule must be paused, and all invariants must hold. The run goes on unchanged. */
void recoveries_check(int node);
