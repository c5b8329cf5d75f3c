/* bare_state.h - the state.db of a data directory is not a backup: the runs and the log beside it may hold later writes. */
#pragma once
#include "node/cli/base/server_code.h"

/* False, with a message, if path is such a file and its directory has later writes, is in use or cannot be read.
 * Without the server's code, the directory cannot be read. Symbolic links are followed. Any other file passes. */
bool bare_state_is_current(const struct server_code *server, const char *path, char error[256]);
/* Is it the state file in a directory that a recovery has written? */
bool bare_state_is_recovered(const char *path);
/* Is it that, or a state file with its log alongside? Only then does bare_state_is_current() prove that it has all
 * writes. */
bool bare_state_is_in_place(const char *path);
