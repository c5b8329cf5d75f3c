/* policies.h - members that differ in their policy (node/settings/policy.h), or cannot enforce it. */
#pragma once
#include "node/health/health.h"

void policies_judge(struct report *r);
/* What to do about a node whose INFO has this setting in the field unenforced_policy. */
const char *policies_advice(const char *setting);
