/* commands.h - all commands that there are. */
#pragma once
#include "node/settings/config.h"

/* Fill the table (node/server/dispatch/table.h), before a server is opened. A second call does nothing. */
void commands_init(void);

/* May the running settings be replaced with a copy in which live settings were changed? If not, why. */
bool commands_check_settings(const struct config *now, const struct config *changed, char why[CONFIG_ERROR_MAX]);
