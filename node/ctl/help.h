/* help.h - the help pages, printed to standard output. */
#pragma once

#include "node/ctl/commands.h"

void print_help(void);
void print_command_help(const struct command *command);
