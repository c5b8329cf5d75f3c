/* warnings.h - finds characters in secrets that are valid, but probably not intended. */
#pragma once
#include "node/settings/config.h"

/* Returns true, with a sentence, if the setting's value has such a character. The sentence never quotes the value. */
bool config_warning(const struct config *config, const struct config_setting *setting, char ret[CONFIG_ERROR_MAX]);
