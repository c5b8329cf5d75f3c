/* lock_hold.h - acquires a lock for this process or for an owner, and holds it while a command runs. */
#pragma once
#include "node/cli/base/ctl.h"

/* Is the text a valid value of --permits? */
bool lock_are_permits(const char *text);
/* hold_run() for the lock with this full name. Also uses the options --owner, --held, --shared and --permits. */
enum ctl_exit lock_hold(struct ctl *ctl, const char *name, char **command, int64_t *ret_token);
