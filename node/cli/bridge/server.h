/* server.h - the main thread of a bridge: it starts a worker for each Lua state, and watches the host. */
#pragma once
#include "node/cli/bridge/host.h"

#define SERVER_GREETING "bridge " /* Any other message on the socket is an error message. */

/* Takes over the process: its signals, its environment and its limits. Returns once the host has exited and its
 * sessions are closed. The caller must then call _exit(). False: the bridge could not start. */
bool server_run(int listener, const struct host *host);
/* Does the other end of this Unix socket belong to our effective user? */
bool server_is_same_user(int fd);
