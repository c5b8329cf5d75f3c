/* backup_settings.h - the cluster's settings in a backup or another state file (node/settings/cluster/values.h). */
#pragma once
#include "node/settings/cluster/values.h"

/* Fills the empty map. Below feature level 7, it gets the values of the node that made the backup, but no password. */
[[nodiscard]] bool backup_settings_read(const char *path, char error[256], struct buf *ret);
/* As cluster_value(), but hides hashes. */
bool backup_settings_show(struct bytes map, const struct config_setting *setting, char ret[CONFIG_VALUE_BYTES]);
/* The name by which operators know the setting. */
const char *backup_settings_name(const struct config_setting *setting);
