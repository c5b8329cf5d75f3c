/* deferral.h - lets a write that is not urgent wait for other writes, so that they share a log entry and its fsyncs.
 *
 * Two writes are not urgent: an idle worker's renewal of a session that has much time left, and a request for a lock
 * that has a long queue. No batch leaves while only such writes are queued. This node's state may lag, but it only
 * decides when a batch is sent. The effect of a command never depends on it. Loop thread. */
#pragma once
#include "node/server/requests/request.h"

struct deferral {
    uint64_t until_us;   /* The deferred writes are due then. */
    uint64_t renewal_ms; /* When the last renewal came that could have waited. */
};

/* May this new request wait? If so, until_us is early enough for it. */
bool deferral_add(struct requests *q, const struct request *r);
