/* loaded.h - verifies that a running node uses the installed certificate. A failure has been reported on
 * standard error. */
#pragma once
#include "node/cli/full/service.h"
#include "node/cli/setup/bundle.h"

/* Waits a few seconds for a node that is reloading its files. */
enum ctl_exit loaded_check_certificate(const struct service *s, const struct machine *m);
