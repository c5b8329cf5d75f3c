/* policy.c - see policy.h. A setting whose default is its strictest value, such as expose_job_names, is not listed: a
 * node that lacks it permits nothing that the others forbid. */
#include "node/settings/policy.h"
#include "node/settings/config_internal.h"
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

static const char *const names[] = {"data_quota_bytes", "audit_file",       "tls_client_certs", "web_actions",
                                    "web_login",        "web_login_idle_s", "web_login_max_s"};
#define NAMES_N countof(names)

const struct config_setting *policy_setting_at(size_t i)
{
    return i < NAMES_N ? config_setting_find(names[i], strlen(names[i])) : NULL;
}

unsigned policy_bit(const struct config_setting *setting)
{
    for (size_t i = 0; i < NAMES_N; i++)
        if (strcmp(names[i], setting->name) == 0)
            return 1u << i;
    return 0;
}

bool policy_find(const char *text, const struct config_setting *setting, char ret[POLICY_VALUE_MAX])
{
    char start[64];
    size_t len = (size_t)snprintf(start, sizeof start, "%s = ", setting->name);
    while (*text != '\0' && strncmp(text, start, len) != 0) {
        text += strcspn(text, "\n");
        text += strspn(text, "\n");
    }
    if (*text != '\0')
        snprintf(ret, POLICY_VALUE_MAX, "%.*s", (int)strcspn(text + len, "\r\n"), text + len);
    return *text != '\0';
}

void policy_add(char text[POLICY_TEXT_MAX], const struct config_setting *setting, const char *value)
{
    size_t len = strlen(text);
    if (strcmp(value, setting->fallback) != 0)
        snprintf(text + len, POLICY_TEXT_MAX - len, "%s = %s\n", setting->name, value);
}
