/* lock_view.h - a lock as onlookers are shown it: of a fixed size, however many hold it or wait. */
#pragma once
#include "store/coordination/lock.h"

#define LOCK_VIEW_PARTIES 4

struct lock_party {
    uint64_t session, token;
    uint64_t since_ms; /* Replicated clock. */
    bool shared;
    uint8_t owner_len;
    uint8_t owner[LOCK_OWNER_BYTES_MAX];
};

struct lock_view {
    struct bytes name; /* Borrowed. */
    uint32_t n_holders, n_waiters, permits;
    struct lock_party holders[LOCK_VIEW_PARTIES], waiters[LOCK_VIEW_PARTIES]; /* The first of each. */
};

/* Looks up rows, so it must not be called during a walk. False: out of memory. */
bool lock_view(struct op_context *cx, struct bytes name, struct lock_view *ret);
