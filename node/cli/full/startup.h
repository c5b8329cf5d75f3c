/* startup.h - waits for a node that was started, and prints its state and the next step. */
#pragma once
#include "node/cli/setup/bundle.h"
#include "node/cli/full/service.h"

enum startup_goal {
    STARTUP_READY,     /* The node serves clients. Not awaited while too few nodes run for a quorum. */
    STARTUP_VOTER,     /* The node also votes, and the node that it replaces has left. */
    STARTUP_LISTENING, /* The node has moved, so the other nodes may not find it yet. */
};

struct startup_wish {
    enum startup_goal goal;
    int64_t replaced;   /* The ID of the node that must leave, or 0. */
    bool is_foreign;    /* The node was started by other means than the service. */
    bool is_installing; /* The node must present the installed certificate, and accept the login. */
};

/* Waits at most ctl->timeout_ms. Fails if the node exits or the time is over, and has then reported why on standard
 * error. */
enum ctl_exit startup_await(const struct ctl *ctl, const struct service *s, const struct bundle *b,
                            struct startup_wish wish);
