/* warnings.c - these are not errors, because flags and variables have no quotes that could keep such a character. */
#include "node/settings/warnings.h"
#include "node/settings/config_internal.h"
#include "node/settings/secret_text.h"
#include "node/settings/settings_file.h"
#include <stdio.h>

#define THEY_COUNT "those characters count, so remove them unless they are intended"

/* Only the characters that a node does not ignore deserve a warning. */
static const char *counted_oddity(const char *secret)
{
    struct bytes trimmed = secret_trim(bytes_of_text(secret));
    char rest[sizeof(struct config){0}.requirepass];
    snprintf(rest, sizeof rest, "%.*s", (int)trimmed.len, (const char *)trimmed.base);
    return secret_oddity(rest);
}

bool config_warning(const struct config *config, const struct config_setting *setting, char ret[CONFIG_ERROR_MAX])
{
    if (setting->type != SETTING_TEXT && setting->type != SETTING_PATH && setting->type != SETTING_SECRET)
        return false;
    const char *value = (const char *)config + setting->offset;
    uint32_t code;
    const char *oddity = setting->type == SETTING_SECRET ? counted_oddity(value) : NULL;
    const char *lookalike = settings_edge_lookalike(value, &code);
    if (oddity != NULL)
        snprintf(ret, CONFIG_ERROR_MAX, "%s %s: " THEY_COUNT, setting->name, oddity);
    else if (lookalike != NULL)
        snprintf(ret, CONFIG_ERROR_MAX, "%s begins or ends with %s (U+%04X): " THEY_COUNT, setting->name, lookalike,
                 code);
    return oddity != NULL || lookalike != NULL;
}
