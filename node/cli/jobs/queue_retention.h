/* queue_retention.h - asks before `holdfast queue config` shortens the time or number of finished jobs that are kept. */
#pragma once
#include "node/cli/base/ctl.h"

/* The new values of the settings keep and keep-count, or of keep-dead and keep-dead-count. -1: not given. */
struct retention {
    int64_t keep_ms, count;
};

/* Returns CTL_OK if the change may be made. Only an operator on a terminal is asked. */
[[nodiscard]] enum ctl_exit queue_retention_confirm(const struct ctl *ctl, struct retention finished,
                                                    struct retention dead);
