/* hook.h - runs a command to its end, without a hold or a time limit. Call guard_begin() first. */
#pragma once
#include "node/cli/spawn/spawn.h"

/* Returns the command's exit status as a shell reports it. Signals are forwarded to the command. If one of them asks for
 * the end, this process ends by that signal once the command has exited, and takes the command's descendants with it. */
int hook_run(const struct spawn *command);
