/* near_limits.h - limits that are about to run out. Anyone may see these findings in the web UI, so they name no user. */
#pragma once
#include "node/health/health.h"

bool limit_is_near(double used, double max);
void near_limits_judge(struct report *r);
