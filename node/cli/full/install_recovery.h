/* install_recovery.h - carries out the order that `holdfast setup recover` has put into a bundle. A function that fails
 * has reported why on standard error. */
#pragma once
#include "node/cli/full/service.h"
#include "node/cli/setup/bundle.h"

#define INSTALL_RECOVERY_DRAFT ".recovery-" /* Begins the name of the subdirectory in which the new data is made. */

/* Stops the node, and gives it the recovered data. The old data is moved aside only when the new is complete. Data
 * that ends before the index `committed` counts as a loss. */
enum ctl_exit install_recovery_run(const struct ctl *ctl, const struct service *s, const struct bundle *b,
                                   int64_t committed);
