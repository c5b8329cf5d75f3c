/* installed.h - what the systemd unit adds to a settings file that the package installed. */
#pragma once
#include "node/settings/config.h"
#include <limits.h>

/* Returns the length of the file's path without ".conf" if the systemd unit uses this file, and otherwise 0. */
size_t installed_stem(const struct config *c);
/* Writes the path of the unit's environment file. Returns false if no unit uses these settings. */
bool installed_env_path(const struct config *c, char ret[PATH_MAX]);
/* Sets data_dir to the directory that the unit passes with --data-dir, if it is not set, and that directory is
 * accessible or missing. */
void installed_adopt_data_dir(struct config *c);
/* Points CREDENTIALS_DIRECTORY to the credentials of the running unit, unless it is set. Returns true if it did. */
bool installed_adopt_credentials(const struct config *c);
