/* reuse_state.h - at startup, takes a quarantined state file back if the node has no state and that file is intact.
 *
 * A file can be quarantined by mistake: version 0.2 did so after one failed read, and a disk can return wrong bytes
 * once. If that happens on every node, no node has a state to send to the others. */
#pragma once
#include "node/server/cluster/cluster.h"

/* Call it between opening the store and opening the replica. It may replace c->store, and then sets c->reused_name.
 * Errors: those of store_open(). */
int cluster_reuse_state(struct cluster *c, const struct cluster_options *o, char error[256]);
