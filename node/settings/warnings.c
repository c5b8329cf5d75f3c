/* warnings.c - these are not errors, because a secret may have any bytes. */
#include "node/settings/warnings.h"
#include "node/settings/config_internal.h"
#include "node/settings/secret_text.h"
#include <stdio.h>

bool config_warning(const struct config *config, const struct config_setting *setting, char ret[CONFIG_ERROR_MAX])
{
    const char *oddity = setting->type == SETTING_SECRET ? secret_oddity((const char *)config + setting->offset) : NULL;
    if (oddity != NULL)
        snprintf(ret, CONFIG_ERROR_MAX, "%s %s: every byte counts, so change it unless that is intended", setting->name,
                 oddity);
    return oddity != NULL;
}
