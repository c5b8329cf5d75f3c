/* inventory_bundles.h - the bundles in a cluster's directory. A function that fails has reported why on standard
 * error. */
#pragma once
#include "node/cli/setup/inventory.h"

/* Writes the bundle of one machine, with the certificate that the directory holds for its ID. */
enum ctl_exit inventory_write_bundle(const struct inventory *v, const struct machine *m, bool bootstraps);
/* Writes the profile and the bundle for clients. */
enum ctl_exit inventory_write_client_bundles(const struct inventory *v);
