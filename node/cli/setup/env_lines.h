/* env_lines.h - finds the lines of an installation's environment files that have no effect. */
#pragma once
#include "node/cli/setup/layout.h"

/* Warns on standard error. Checks backup.env, and the node's environment file if the layout has a node. */
void env_lines_warn(const struct layout *l);
