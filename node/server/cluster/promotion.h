/* promotion.h - a node that has joined asks for its place as soon as it has caught up, until it has it: for its vote,
 * unless it is to stay a learner, and for the node that it replaces to go. Loop thread. */
#pragma once
#include "node/server/cluster/member_changes.h"

struct promotion {
    bool wanted, done; /* done: it was wanted, and came to pass in this process. */
    bool votes;        /* It is to be a voter. */
    uint64_t replaces; /* Whose place it takes; 0: nobody's. */
    uint64_t ticket, retry_ms;
    char said[MEMBER_CHANGES_TEXT_MAX]; /* The last reason logged. */
    void (*log)(void *ctx, int level, const char *text);
    void *ctx;
};

/* Now and then. */
void promotion_tick(struct promotion *p, struct member_changes *x);
