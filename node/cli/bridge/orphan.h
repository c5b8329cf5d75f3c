/* orphan.h - stops the command of `execute` after its Lua state has gone. The state's locks must outlast that command.
 * docs/internals/client.md describes the directory. */
#pragma once

/* Asks the supervisor of this directory to stop its command, waits for it, and removes the directory. */
void orphan_stop(const char *directory);
