/* install.h - installs a node's bundle on this machine. Prints what it did and the next step, or reports the failure
 * on standard error. */
#pragma once
#include "node/cli/setup/bundle.h"

/* Also starts the node, and waits for it. */
enum ctl_exit install_node(const struct ctl *ctl, const struct bundle *b);
