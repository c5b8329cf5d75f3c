/* commands.h - all commands that there are. */
#pragma once
#include "node/settings/config.h"

/* Fill the table (node/server/dispatch/table.h), before a server is opened. A second call does nothing. */
void commands_init(void);

struct server;
/* Run by a copy of server_config() in which live settings were changed. False: nothing has changed, and why. */
bool commands_take_settings(struct server *s, struct config *changed, char why[CONFIG_ERROR_MAX]);
