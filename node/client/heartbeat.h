/* heartbeat.h - the one background thread and connection of a group. It sends one command about every second: a
 * renewal if a session is due, and otherwise the question for the leader and the members. If its node is slow and another
 * one answers, the group's blocked requests follow it there. */
#pragma once
#include "node/client/keepalive.h"

struct heartbeat;

/* Borrows the group of `like`, and begins at the leader that `c` reports. `c` may be NULL. Returns NULL if no memory,
 * thread or descriptor is available. */
struct heartbeat *heartbeat_open(const struct leader_conn *like, const struct node_conn *c);
/* Interrupts the thread and waits for it. NULL is fine, as in the next two functions. */
void heartbeat_stop(struct heartbeat *h);
/* The same, and frees the heartbeat. All its keepalives must have been stopped. */
void heartbeat_close(struct heartbeat *h);
/* In a child of fork(): closes the inherited descriptors. The memory may be in mid-change, and is not freed. */
void heartbeat_abandon(struct heartbeat *h);

/* Begins to renew a session of this cluster, which a request sent at renewed_ms has opened. NULL: out of memory. */
struct keepalive *heartbeat_keep(struct heartbeat *h, const char *cluster, uint64_t session, unsigned ttl_ms,
                                 int64_t renewed_ms);
