/* bridge.h - runs node/client on behalf of a Lua host that cannot load the C module.
 * docs/internals/client.md describes the design and the protocol. */
#pragma once
#include <sys/types.h>

#define BRIDGE_PROTOCOL 2 /* lua/state/transport/pipes.lua has the same number. */
#define BRIDGE_LINE_MAX 256

/* Gets a new pair of pipes from the bridge of the process `host_pid`, and forks that bridge if none is running. The
 * caller must have only one thread. On success, ret_line is the greeting that names the pipes. On failure it is a
 * message. */
bool bridge_attach(pid_t host_pid, char ret_line[BRIDGE_LINE_MAX]);
