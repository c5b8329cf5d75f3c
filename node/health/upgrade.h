/* upgrade.h - below feature level 7, each member has its own settings. This predicts what the rise of the level makes of
 * their differences (node/settings/cluster/merge.h). */
#pragma once
#include "node/health/health.h"

/* Does the prediction need the field `settings` of the nodes? */
bool upgrade_is_ahead(const struct report *r);
void upgrade_judge(struct report *r);
