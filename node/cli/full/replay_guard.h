/* replay_guard.h - runs a recovery in a child process, so that a log entry in which it dies or hangs can be reported. */
#pragma once
#include "node/cli/base/ctl.h"
#include "store/apply_mark.h"

/* `run` must give the mark to its store. Call this before any thread is started. It returns in both processes, and both
 * must then exit with the result. */
enum ctl_exit replay_guard_run(struct ctl *ctl, enum ctl_exit (*run)(struct ctl *ctl, struct apply_mark *mark));
