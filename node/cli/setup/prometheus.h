/* prometheus.h - the Prometheus configuration and the alert rules in a cluster's directory. */
#pragma once
#include "node/cli/setup/inventory.h"

/* The build generates this text from deploy/monitoring/alerts.yml. */
extern const char prometheus_alert_rules[];

/* Writes the files that are missing. In an existing configuration, it changes only the list of targets. A failure has
 * been reported on standard error. */
enum ctl_exit prometheus_update(const struct inventory *v);
