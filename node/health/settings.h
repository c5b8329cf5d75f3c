/* settings.h - members whose own settings are not in effect, or that cannot enforce the cluster's. */
#pragma once
#include "node/health/health.h"
#include "node/settings/config.h"

void settings_judge(struct report *r);
/* The part of that which compares the members' files with one of the cluster's settings. */
void settings_judge_files(struct report *r, const struct config_setting *setting);
/* What a node needs in order to enforce this setting of the cluster. */
const char *settings_advice(const char *name);
