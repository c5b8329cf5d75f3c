/* lock_absence.h - lock waiters whose connection has closed. Feature level 6.
 *
 * A node cannot tell whether such a client has died or has moved to another connection, so it asks the cluster:
 *
 *     OP_LOCK_ABSENT   marks the request as absent. Every node receives STORE_LOCK_ABSENT.
 *     OP_LOCK_PRESENT  comes from any node that has a connection for the request, now or later. It removes the mark.
 *     OP_LOCK_EVICT    comes from the leader after a grace period, and takes back a request that still has the mark.
 *
 * An absent request keeps its place and can be granted, but the grant is not reported until the mark is removed. An
 * eviction therefore never takes a lock from a client that knows that it holds the lock. */
#pragma once
#include "store/context/op.h"

bool lock_is_absent(struct rows *rows, struct bytes name, uint64_t token);
