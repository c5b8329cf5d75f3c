/* worker.h - serves the requests of one Lua state, one at a time. */
#pragma once
#include "node/cli/bridge/host.h"
#include "node/cli/bridge/pipes.h"

/* Returns when the pipes have ended, or if Lua never opens them. All clients of the state are closed by then. */
void worker_run(struct pipes *pipes, const struct host *host);
