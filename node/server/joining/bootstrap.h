/* bootstrap.h - decides whether an empty data directory may start a new cluster. A volume that is not mounted looks
 * like a new directory, so the operator has to permit a first start. */
#pragma once
#include "node/settings/config.h"

/* This file in the data directory permits one bootstrap, within a day. */
#define BOOTSTRAP_PERMIT_FILE "bootstrap"

/* Returns false if the node must not bootstrap. The message then ends with the command that permits it. */
[[nodiscard]] bool bootstrap_is_allowed(const struct config *c, char error[CONFIG_ERROR_MAX]);
/* Call this once the directory holds a node. */
void bootstrap_remove_permit(const struct config *c);
