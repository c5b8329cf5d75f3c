/* commands.h - the table of subcommands, from which dispatch, help, completion, the man page and docs/reference/cli.md
 * are made. */
#pragma once

#include "node/cli/base/ctl.h"

extern const struct ctl_command commands[];
extern const size_t n_commands;

/* Returns NULL, after printing an error, if there is no such command. */
const struct ctl_command *find_command(const char *name);
/* The options that the command or any of its verbs accepts, besides the global options. */
uint64_t command_options(const struct ctl_command *command);
