/* deleted_files.h - another program deletes, renames or replaces files under whole nodes that are running.
 *
 * Checks: no entry becomes durable in a segment without a name, and all names are back within DELETED_FILES_US. The
 * run's programs and its other checks find any loss of data, and a log that is damaged at startup. */
#pragma once
#include "tests/sim/nodes.h"

#define DELETED_FILES_US 2500000 /* No process may be killed for this long. */

/* `what` chooses the files, their fate, and whether the other nodes are affected too. */
void deleted_files_inject(int node, uint64_t what);
/* Has this process of the node lost files? */
bool deleted_files_explain_restart(const struct sim_node *n);
/* Call it whenever the node's process is idle. */
void deleted_files_check(const struct sim_node *n);
