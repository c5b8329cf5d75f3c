/* browser_ca.h - browser.crt in a cluster's directory: the CA, restricted to the names of the cluster. */
#pragma once
#include "node/cli/setup/certificate.h"
#include "node/cli/setup/inventory.h"

#define BROWSER_CA_FILE "browser.crt"

/* Writes the file, unless it already fits the CA and the nodes' certificates. A failure has been reported on standard
 * error. */
enum ctl_exit browser_ca_update(const struct inventory *v, const struct certificate *ca);
