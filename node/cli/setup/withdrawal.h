/* withdrawal.h - ends the certificates of nodes that left a cluster's directory before they joined the cluster. */
#pragma once
#include "node/cli/setup/live.h"

/* Call this after a machine was taken off the list. If the cluster cannot do it now, the function prints the commands
 * that will, and reports a loss unless no node was reached.
 * A failure has been reported on standard error. */
enum ctl_exit withdrawal_run(const struct ctl *ctl, const struct live *l, const struct inventory *v);
