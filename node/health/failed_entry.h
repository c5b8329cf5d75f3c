/* failed_entry.h - reports the nodes that crash or hang in a log entry. */
#pragma once
#include "node/health/health.h"

void failed_entry_judge(struct report *r);
