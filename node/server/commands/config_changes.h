/* config_changes.h - CONFIG SET and CONFIG UNSET. */
#pragma once
#include "node/server/commands/commands_internal.h"

void run_config_set(struct call *call);
void run_config_unset(struct call *call);
