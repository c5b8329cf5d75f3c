/* forecast.h - compares a cluster's directory with the running cluster, and says what installing its bundles will do. */
#pragma once
#include "node/cli/setup/live.h"

/* Prints the expected steps on standard output, and obstacles on standard error. */
void forecast_print(const struct live *l, const struct inventory *v);
/* Asks the cluster, and prints the same. */
void forecast_run(const struct ctl *ctl, const struct inventory *v);
/* Returns an ID above those of the directory and of the members. */
int64_t forecast_next_id(const struct live *l, const struct inventory *v);
/* Refuses a directory that has never had a certificate for one of the members, unless --accept-loss is given. */
[[nodiscard]] enum ctl_exit forecast_check(const struct ctl *ctl, const struct live *l, const struct inventory *v);
