/* commands.h - the table of subcommands, from which dispatch, help, completion, the man page and the CLI reference
 * are made. */
#pragma once

#include "node/cli/base/ctl.h"

extern const struct ctl_command *const commands[];
extern const size_t n_commands;

/* Returns NULL if there is no such command. `name` may be NULL. */
const struct ctl_command *find_command(const char *name);
/* Prints an error with suggestions, and returns CTL_USAGE. `next` is the following argument, or NULL. */
enum ctl_exit unknown_command(const char *name, const char *next);
