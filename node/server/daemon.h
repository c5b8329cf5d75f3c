/* daemon.h - a node from its startup to its shutdown. holdfastd and the simulator both run it. */
#pragma once
#include "node/settings/config.h"

/* Until the event loop runs, SIGTERM and SIGINT end the process at once, and SIGHUP is remembered. */
void daemon_take_early_signals(void);
/* Serves until the node shuts down, and returns the exit status (exit.h). A node that must resync its state executes
 * the program again with argv. */
int daemon_run(const struct config *config, char **argv);
/* Call it before the settings are read, which may fail. If the node has restarted itself because files were deleted,
 * this restores them. False: the program must exit with *ret_status. */
bool daemon_restore_files(int *ret_status);
