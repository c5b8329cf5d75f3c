/* drain.h - what `holdfast rolling-restart` uses of `holdfast drain`. Failures have been reported on stderr. */
#pragma once
#include "node/cli/base/ctl.h"

#define DRAIN_TIMEOUT_MS 15000 /* More than a node takes to finish what is in flight. */

/* Drains the member ctl->argv[0] as the command does, but prints nothing on success. */
enum ctl_exit drain_quietly(struct ctl *ctl);
/* Keeps other operators from draining another member, until drain_end_turn() or for ctl->timeout_ms. */
enum ctl_exit drain_take_turn(struct ctl *ctl, int64_t id);
void drain_end_turn(struct ctl *ctl);
