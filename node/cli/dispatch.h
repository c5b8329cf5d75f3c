/* dispatch.h - runs one command line of `holdfast`. */
#pragma once
#include "node/cli/base/server_code.h"

/* Returns the exit status. `server` is NULL in the client-only program. */
int dispatch_command_line(int argc, char **argv, const struct server_code *server);
