/* variables.h - the HOLDFAST_ variables that the command line shares with the Lua and Python clients.
 * node/client reads those of the connection, and namespace.h has HOLDFAST_NAMESPACE.
 * An empty variable counts as unset. */
#pragma once
#include "node/cli/base/ctl.h"

/* Stores HOLDFAST_TIMEOUT, HOLDFAST_SESSION_TTL and HOLDFAST_NAME in the command line. A failure has been reported. */
enum ctl_exit variables_read(struct command_line *line);
/* Adopts the enclosing locks (fences.h), unless the command is administrative. With --unfenced, removes them from the
 * environment instead. A failure has been reported. */
enum ctl_exit variables_read_fences(const struct command_line *line, const struct ctl_command *command);
