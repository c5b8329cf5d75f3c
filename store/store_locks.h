/* store_locks.h - the locks of this node's own state for onlookers, a few at a time. Changes nothing. Loop thread.
 * Errors: a store_err, as of store_read_within(). */
#pragma once
#include "store/coordination/lock_view.h"

#define STORE_LOCKS_END UINT64_MAX
#define STORE_SESSION_NAME_MAX 256

struct store;

struct store_locks_walk {
    uint64_t cursor; /* 0 at first, STORE_LOCKS_END when all were shown. */
    /* Must not call the store; the view lives for the call. */
    void (*each)(void *ctx, const struct lock_view *lock);
    void *ctx;
};

/* Show about n more. A lock that is there from the first step to the last is shown once. */
int store_locks_step(struct store *s, struct store_locks_walk *walk, size_t n);
/* Not terminated; empty when there is no such session. */
int store_session_name(struct store *s, uint64_t session, char ret[STORE_SESSION_NAME_MAX], size_t *ret_len);
