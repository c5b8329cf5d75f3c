/* expiry.h - certificates of nodes that are near their end. */
#pragma once
#include "node/health/health.h"

void expiry_judge(struct report *r);
