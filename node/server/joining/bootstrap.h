/* bootstrap.h - decides whether an empty data directory may start a new cluster. A volume that is not mounted looks
 * like a new directory, so the restriction must come from outside the directory. */
#pragma once
#include "node/settings/config.h"

/* This file in the data directory lifts the restriction for one bootstrap. */
#define BOOTSTRAP_PERMIT_FILE "bootstrap"

/* Returns false, with a message, if the node must not bootstrap. */
bool bootstrap_is_allowed(const struct config *c, char error[256]);
/* Call this once the directory holds a node. */
void bootstrap_remove_permit(const struct config *c);
