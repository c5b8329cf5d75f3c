/* lock_waiters.h - connections whose request is done, but whose answer comes later: they wait in the queue of a lock,
 * or for a list to have something. What is offered to one of these is taken by a command of its own, whose answer is
 * the answer. They are woken by the events of the store, never by looking again; ten thousand of them cost memory. A
 * wait that has nobody to hear its end is told to the cluster, so that it leaves the queue. Loop thread. */
#pragma once
#include "node/server/events/absences.h"
#include "node/server/events/waiter_calls.h"
#include "store/base/hashtable.h"
#include "store/base/min_heap.h"
#include "store/store.h"

#define LOCK_WAITERS_TAKE_MS 5000 /* How long taking an offer may take: as long as it stands. */

struct lock_waiters {
    struct store *store;
    const struct waiter_calls *calls;
    void *ctx;
    struct absences *absences;
    struct hashtable by_token;
    struct min_heap by_deadline;
    bool ended; /* Nobody waits any more. */
};

void lock_waiters_init(struct lock_waiters *w, struct store *store, struct absences *absences,
                       const struct waiter_calls *calls, void *ctx);
/* Those that are left end. */
void lock_waiters_release(struct lock_waiters *w);

/* The request was applied just now, and has this OUTCOME_LATER. It is answered at once if its wait has been decided
 * meanwhile. A NULL request has already failed, and only its waiter is removed.
 * is_lock_request: it gets the replies of LOCK REQUEST, not those of LOCK ACQUIRE.
 * grace_ms: the connection's CLIENT LOCKGRACE.
 * deadline_ms: when it fails if the cluster does not decide it in its own time, which is added. */
void lock_waiters_add(struct lock_waiters *w, struct request *request, bool is_lock_request,
                      const struct outcome *later, unsigned grace_ms, uint64_t deadline_ms);
/* The request that waits under this token, and since when on the replicated clock. NULL: there is none. */
const struct request *lock_waiters_find(const struct lock_waiters *w, uint64_t token, uint64_t *ret_since_ms);
/* While an entry is applied. */
void lock_waiters_changed(struct lock_waiters *w, const struct store_event *event);
/* The state has jumped ahead, and events were missed. */
void lock_waiters_recheck(struct lock_waiters *w);
void lock_waiters_expire(struct lock_waiters *w, uint64_t now_ms);
/* The client of this waiting request has gone, or is about to. The request fails. */
void lock_waiters_gone(struct lock_waiters *w, uint64_t token, struct request *request);
/* Answer its wait now, as if its time were over or with a failure. */
void lock_waiters_unblock(struct lock_waiters *w, uint64_t token, struct request *request, bool with_error);
/* The node stops: all waits end with REQUEST_UNBLOCKED, those that would begin from now on, too. */
void lock_waiters_end(struct lock_waiters *w);
