/* service.h - starts and stops this machine's node, through systemd if it has the node's unit, and otherwise directly.
 * A function that returns an exit status has reported its failure on standard error. */
#pragma once
#include "node/cli/setup/layout.h"

struct service {
    const struct layout *layout;
    bool has_systemd;
};

/* Without systemd, this also takes the layout's data directory from the settings. The units override that setting. */
void service_init(struct service *s, struct layout *l);
/* Returns 0 if the node does not run. */
pid_t service_pid(const struct service *s);
/* Makes the node start at boot, if systemd can. */
enum ctl_exit service_enable(const struct service *s);
/* Validates the settings. Under systemd, does so only for a running node whose unit has not been edited. */
enum ctl_exit service_check(const struct service *s);
/* Validates the settings, and starts the node unless it runs. Does not wait for the node. */
enum ctl_exit service_start(const struct service *s);
/* Returns when the node has exited. */
enum ctl_exit service_stop(const struct service *s);
/* After service_start(): true if the node has exited and will not be restarted. */
bool service_has_failed(const struct service *s);
/* Copies the last lines of the node's log to standard error. */
void service_show_log(const struct service *s);
/* A shell command that shows the log. */
struct path service_log_command(const struct service *s);
