/* check.h - `holdfastd --check`: finds what would keep a node from starting. It changes no file, listens on no port and
 * contacts no other node, so it is safe while the node runs. */
#pragma once
#include "node/settings/config.h"

/* Prints what was checked, or the first error. Returns the exit status. The process may have given up root afterwards. */
int check_run(struct config *config);
