/* long_scripts.h - tracks whether a node has a reason to extend the deadlines of its requests.
 *
 * Scripts take no virtual time. But a pause or a cut link can come between the announcements of a script's start and of
 * its end, and the receiver cannot distinguish that from a long script. */
#pragma once
#include "tests/sim/nodes.h"

/* By how much the node may exceed a deadline: 0 until this process has seen a long script. */
uint64_t long_scripts_extension_ms(struct sim_node *n);
