/* publish.h - writes the files of a cluster's directory after its list of machines has changed in memory. A function
 * that fails has reported why on standard error. */
#pragma once
#include "node/cli/setup/node_names.h"

/* Gives the batch new certificates and bundles, and saves the inventory. */
[[nodiscard]] enum ctl_exit publish_batch(const struct ctl *ctl, const struct inventory *v,
                                          const struct node_batch *batch);
/* Saves the inventory after a removal. Works without the CA's key. */
[[nodiscard]] enum ctl_exit publish_removal(const struct inventory *v);
/* Deletes the bundle of a machine that is no longer listed under that name. */
[[nodiscard]] enum ctl_exit publish_delete_bundle(const struct inventory *v, const struct machine *m);
