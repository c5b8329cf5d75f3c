/* env_lines.h - finds the lines of an installation's environment files that have no effect. */
#pragma once
#include "node/cli/setup/layout.h"

/* Describes the first such line of the node's file, or returns "". A line of backup.env is only a note, because no
 * `setup` command uses that file. */
struct path env_lines_find(const struct layout *l);
/* Reports such a line as a loss, and then returns false. */
bool env_lines_warn(const struct layout *l);
