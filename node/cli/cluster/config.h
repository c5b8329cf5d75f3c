/* config.h - what the verbs of `holdfast config` share. */
#pragma once
#include "node/cli/base/ctl.h"
#include "node/settings/config.h"

/* Finds a setting by the first `len` bytes of `name`. Returns nullptr after reporting a usage error. */
const struct config_setting *config_demand_setting(const char *name, size_t len);
enum ctl_exit config_show(struct ctl *ctl);
