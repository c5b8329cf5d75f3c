/* strays.h - requests that a session remembers (ONCE) and that wait, while the connection of their client is gone. A
 * client that lives asks for them again at once, through any node, which renews its session; when that does not happen
 * for a while, they are to leave. Loop thread. */
#pragma once
#include "store/store.h"

#define STRAYS_PATIENCE_MS_MAX 2000 /* Or a fifth of the session's time, if that is less. */

struct strays {
    struct store *store;
    struct stray *first;
    uint64_t next_due_ms; /* None of them is due before. */
};

/* name: of the lock; empty for a list. Without memory it waits until its session ends, and so it does when the state
 * cannot be read. */
void strays_add(struct strays *s, struct bytes name, uint64_t session, uint64_t token);
/* Forget those whose clients have come back, and call `leave` for those whose clients have not, with the version that
 * their session has still. */
void strays_expire(struct strays *s, uint64_t now_ms,
                   void (*leave)(void *ctx, struct bytes name, uint64_t session, uint64_t token, uint64_t version),
                   void *ctx);
void strays_release(struct strays *s);
