/* backup_settings.c - see backup_settings.h. */
#include "node/cli/transfer/backup_settings.h"
#include "node/settings/cluster/protection.h"
#include "node/settings/config_internal.h"
#include "store/dump/dump.h"
#include "store/files/copy.h"
#include <stdio.h>

bool backup_settings_read(const char *path, char error[256], struct buf *ret)
{
    char policy[POLICY_BYTES];
    if (dump_settings(path, error, ret) != 0 || copy_policy(path, error, policy, sizeof policy) != 0)
        return false;
    cluster_values_inherit_policy(ret, policy);
    if (ret->failed)
        snprintf(error, 256, "out of memory");
    return !ret->failed;
}

bool backup_settings_show(struct bytes map, const struct config_setting *setting, char ret[CONFIG_VALUE_BYTES])
{
    bool is_set = cluster_value(map, setting, ret);
    if (ret[0] != '\0' && (setting->type == SETTING_SECRET || setting->type == SETTING_SHA256))
        strcpy(ret, "(secret)");
    return is_set;
}

const char *backup_settings_name(const struct config_setting *setting)
{
    return config_setting_is_secret(setting) ? "requirepass" : setting->name;
}
