/* install.h - installs a bundle on this machine. Prints what it did and the next step, or reports the failure on
 * standard error. */
#pragma once
#include "node/cli/setup/bundle.h"

enum ctl_exit install_client(const struct ctl *ctl, const struct bundle *b);
/* Also starts the node, and waits for it. */
enum ctl_exit install_node(const struct ctl *ctl, const struct bundle *b);
