/* prometheus.h - the Prometheus configuration and the alert rules in a cluster's directory. */
#pragma once
#include "node/cli/setup/inventory.h"

/* Refuses a new address that the operator's own list of targets lacks, unless --accept-loss is given. */
[[nodiscard]] enum ctl_exit prometheus_check(const struct ctl *ctl, const struct inventory *v, const struct machine *m);
/* Writes the files that are missing. In an existing configuration, it changes only the list of targets. A failure has
 * been reported on standard error. */
enum ctl_exit prometheus_update(const struct inventory *v);
