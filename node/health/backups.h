/* backups.h - a note if the cluster has no backup, or no recent one. */
#pragma once
#include "node/health/health.h"

void backups_judge(struct report *r);
