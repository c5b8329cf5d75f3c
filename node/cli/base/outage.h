/* outage.h - lets a command that waits keep waiting while the cluster is down, has no leader or cannot be resolved. */
#pragma once
#include "node/cli/base/ctl.h"

struct outage {
    int64_t deadline_ms; /* Of the whole wait, as in channel_now_ms(); INT64_MAX: none. */
    bool is_reported;
};

/* Call this with the result of each request. Returns true if the request is to be sent again: it was not executed,
 * waiting can help, and time is left. Each outage is reported once on stderr. */
bool outage_should_retry(struct outage *o, const struct client *client, int rc);
