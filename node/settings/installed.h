/* installed.h - what the systemd unit adds to a settings file that the package installed. */
#pragma once
#include "node/settings/config.h"

/* Returns the length of the file's path without ".conf" if the systemd unit uses this file, and otherwise 0. */
size_t installed_stem(const struct config *c);
/* Sets data_dir to the directory that the unit passes with --data-dir, if it is not set and that one is accessible. */
void installed_adopt_data_dir(struct config *c);
