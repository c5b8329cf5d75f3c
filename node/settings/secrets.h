/* secrets.h - settings that nobody else is to see. */
#pragma once
#include "node/settings/config.h"

/* True for a setting that would leave the node open if it were empty. An empty join token admits nobody. */
bool secrets_must_have_value(const struct config_setting *setting);
/* Fill in those that come from files, or from systemd's credentials. 0, or -1 with a sentence. */
int secrets_load(struct config *config, char *const *environment, char error[CONFIG_ERROR_MAX]);
/* Credentials that cannot be looked at would count as none, and the node be open. For a start only: systemd may keep
 * them from the check behind a reload. 0, or -1 with a sentence. */
int secrets_within_reach(char error[CONFIG_ERROR_MAX]);
/* Wipe those that were given as flags from the list of processes; argv then points to copies. */
void secrets_hide(int argc, char **argv);
