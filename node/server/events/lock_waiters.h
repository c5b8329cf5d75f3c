/* lock_waiters.h - connections whose request is done, but whose answer comes later: they wait in the queue of a lock,
 * or for a list to have something. What is offered to one of these is taken by a command of its own, whose answer is
 * the answer. They are woken by the events of the store, never by looking again; ten thousand of them cost memory. A
 * wait that has nobody to hear its end is told to the cluster, so that it leaves the queue. Loop thread. */
#pragma once
#include "node/server/events/conn_calls.h"
#include "store/base/hashtable.h"
#include "store/base/min_heap.h"
#include "node/server/events/strays.h"
#include "store/store.h"

#define LOCK_WAITERS_TAKE_MS 5000 /* How long taking an offer may take: as long as it stands. */

struct lock_waiters {
    struct store *store;
    const struct conn_calls *conns;
    /* Propose that a request leaves the queue of a lock; with an empty name, that it waits for a list no more. name
     * lives for the call. */
    void (*leave)(void *ctx, struct bytes name, uint64_t session, uint64_t token);
    /* Propose to take what is offered, for a connection: takes over the reference, and answers it. */
    void (*take)(void *ctx, struct conn *conn, uint64_t token);
    /* Propose that a request which a session remembers does so, and is forgotten, unless the session has another
     * version by now. */
    void (*stray)(void *ctx, struct bytes name, uint64_t session, uint64_t token, uint64_t version);
    void *ctx;
    struct strays strays;
    struct hashtable by_token, by_conn; /* As many in each. */
    struct min_heap by_deadline;
    bool ended; /* Nobody waits any more. */
};

/* `with`: whom it answers and what it proposes; the rest is filled in. */
void lock_waiters_init(struct lock_waiters *w, struct store *store, const struct lock_waiters *with);
/* Those that are left end. */
void lock_waiters_release(struct lock_waiters *w);

/* The request of conn was applied just now and came to this OUTCOME_LATER: answer it at once if it has been decided
 * meanwhile, else when it is. Takes over the caller's reference. conn NULL: its client was told something else already.
 * deadline_ms: when it fails if the cluster does not decide it in its own time, which is added. */
void lock_waiters_add(struct lock_waiters *w, struct conn *conn, const struct outcome *later, uint64_t deadline_ms);
/* While an entry is applied. */
void lock_waiters_changed(struct lock_waiters *w, const struct store_event *event);
/* The state has jumped ahead, and events were missed. */
void lock_waiters_recheck(struct lock_waiters *w);
void lock_waiters_expire(struct lock_waiters *w, uint64_t now_ms);
/* Does it wait here, and for a list rather than a lock? */
bool lock_waiters_has(const struct lock_waiters *w, const struct conn *conn, bool *ret_for_list);
/* The connection is closed, or is about to be. Its request fails. */
void lock_waiters_gone(struct lock_waiters *w, struct conn *conn);
/* Answer its wait now, as if its time were over or with a failure. False when it does not wait. */
bool lock_waiters_unblock(struct lock_waiters *w, struct conn *conn, bool with_error);
/* The node stops: all waits end with REQUEST_UNBLOCKED, those that would begin from now on, too. */
void lock_waiters_end(struct lock_waiters *w);
