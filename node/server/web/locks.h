/* locks.h - the locks most worth a look: those with the longest queues, then those held for longest. Loop thread. */
#pragma once
#include "node/server/member/status/onlooker.h"
#include "node/server/web/panels.h"

#define LOCKS_SHOWN 20

/* What a walk over all locks has found. */
struct locks_found {
    struct locks_entry {
        struct lock_view view; /* Of its name only the length counts. */
        char name[PANEL_TEXT_MAX + 1];
    } top[LOCKS_SHOWN];
    size_t n_top;
    uint64_t n, n_waiters, oldest_wait_ms; /* Since when, on the replicated clock. */
};

struct locks {
    struct server *server;
    uv_timer_t timer; /* Active during a walk. */
    struct store_locks_walk walk;
    struct locks_found finding;
    json_t *found; /* By the last whole walk; NULL: there is none. */
    uint64_t found_ms;
};

void locks_init(struct locks *l, struct server *server);
/* The loop has to turn once more before l goes. */
void locks_release(struct locks *l);
/* What the last walk found, JSON's null when that is not known (yet). Begins another. */
json_t *locks_look(struct locks *l);
