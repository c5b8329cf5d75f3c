/* exit_now.h - the end of a node that cannot go on. */
#pragma once
#include "node/server/logging/exit.h"

/* Logs the reason, closes all connections and ends the process without a flush. Any thread. */
[[noreturn]] void exit_now(enum node_exit status, const char *why);
