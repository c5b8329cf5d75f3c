/* recovered_users.h - gives recovered data the users of the cluster's directory, before a node serves it. */
#pragma once
#include "node/cli/setup/bundle.h"

/* Changes the state file in `dir` atomically, and prints what has happened to each user. Can be repeated. A failure has
 * been reported on standard error. */
enum ctl_exit recovered_users_apply(const char *dir, const struct bundle *b);
