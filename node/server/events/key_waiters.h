/* key_waiters.h - the blocked reads of this node: WAITFOR and XREAD. Each has asked the leader once, in vain. It is run
 * again on this node's own state when a later entry changes one of its keys. Waiting costs only memory. Loop thread. */
#pragma once
#include "node/server/events/waiter_calls.h"
#include "store/base/hashtable.h"
#include "store/base/min_heap.h"
#include "node/server/events/stream_watches.h"
#include "store/codec/feed.h"
#include "store/store.h"
#include <sys/queue.h>

struct key_waiters {
    struct store *store;
    const struct waiter_calls *calls;
    TAILQ_HEAD(, key_waiter) by_arrival; /* All waiters, in an order that does not depend on addresses. */
    struct hashtable by_request;
    struct hashtable by_key;       /* Those of WAITFOR, by a hash of the key and the condition, */
    struct hashtable keys;         /* and their keys. */
    struct stream_watches streams; /* Those of XREAD. */
    struct min_heap by_deadline;
    bool ended;
    struct outcome_buf out; /* Scratch. */
    struct buf probe;       /* Scratch. */
};

void key_waiters_init(struct key_waiters *k, struct store *store, const struct waiter_calls *calls);
/* Those that are left end. */
void key_waiters_release(struct key_waiters *k);
/* The read has returned this OUTCOME_LATER. */
void key_waiters_add(struct key_waiters *k, struct request *request, const struct outcome *later, uint64_t now_ms);
/* An entry has changed this key; cleared: all keys. */
void key_waiters_changed(struct key_waiters *k, const struct feed_item *item);
/* The state has jumped ahead. */
void key_waiters_recheck(struct key_waiters *k);
void key_waiters_expire(struct key_waiters *k, uint64_t now_ms);
/* When the next of them is over; UINT64_MAX: none is. */
uint64_t key_waiters_next_ms(const struct key_waiters *k);
/* The key for which this request of WAITFOR waits. False: it is no such request. */
bool key_waiters_key_of(const struct key_waiters *k, const struct request *request, unsigned *ret_database,
                        struct bytes *ret_key);
void key_waiters_gone(struct key_waiters *k, struct request *request);
/* As lock_waiters_unblock(). False: the request does not wait here. */
bool key_waiters_unblock(struct key_waiters *k, struct request *request, bool with_error);
/* The node stops. */
void key_waiters_end(struct key_waiters *k);
