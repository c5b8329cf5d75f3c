/* isolation.h - a node that cannot serve disconnects the clients that depend on the cluster. Most Redis clients look
 * for another node only after their connection has closed. Loop thread.
 *
 *     state     event                                                                  then
 *     serving   it is not ready, a request has timed out, or it has unapplied entries  suspect
 *     suspect   isolation_timeout_s pass                                               isolated
 *     not       it is ready, its writes are not stuck, and it has applied an entry
 *     serving   or passed a barrier                                                    serving */
#pragma once
#include "node/server/requests/barriers.h"

struct node_status;
struct server;

/* Zero-initialize, then set is_ready. Without it, the node is never isolated. */
struct isolation {
    bool (*is_ready)(const struct node_status *status);
    bool has_failures; /* Since the last tick. */
    bool is_isolated;
    uint64_t suspect_since_ms; /* 0: serving. */
    uint64_t counted_ms;       /* Toward the timeout. */
    bool has_applied;          /* Any entry since it became suspect. */
    uint64_t applied_index;    /* At the last tick. */
    struct barrier probe;
};

/* Call once a second. */
void isolation_tick(struct server *s);
