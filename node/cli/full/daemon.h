/* daemon.h - runs holdfastd as the node's user, with the environment that the systemd unit would give it. A function
 * that returns an exit status has reported its failure on standard error. */
#pragma once
#include "node/cli/setup/layout.h"

/* Runs `holdfastd --check`. */
enum ctl_exit daemon_check(const struct layout *l);
/* Starts the node in the background, detached from the terminal and from this process's standard streams. */
enum ctl_exit daemon_start(const struct layout *l);
/* Returns the process that daemon_start() has started, or 0 if it does not run. */
pid_t daemon_pid(const struct layout *l);
/* Copies the last lines of the node's log to standard error. */
void daemon_show_log(const struct layout *l);
