/* near_limits.h - cluster-wide limits that are about to run out. */
#pragma once
#include "node/health/health.h"

void near_limits_judge(struct report *r);
