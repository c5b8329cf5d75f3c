/* forecast.h - compares a cluster's directory with the running cluster, and says what installing its bundles will do. */
#pragma once
#include "node/cli/setup/live.h"

/* Prints the expected steps on standard output, and warnings on standard error. `newcomer` is the machine to which this
 * command has given a new ID, or NULL. */
void forecast_print(const struct live *l, const struct inventory *v, const struct machine *newcomer);
/* Asks the cluster, and prints the same without a newcomer. */
void forecast_run(const struct ctl *ctl, const struct inventory *v);
