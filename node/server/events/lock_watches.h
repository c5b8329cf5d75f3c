/* lock_watches.h - LOCK WATCH: the connections of this node that get a message when a queued request for a lock is
 * decided, or when a hold ends. A client can watch again at any node. After CLIENT LOCKGRACE, it must do so when a
 * connection closes. Loop thread. */
#pragma once
#include "node/server/events/absences.h"
#include "node/server/events/conn_calls.h"
#include "store/base/hashtable.h"
#include "store/store.h"
#include <sys/queue.h>

#define LOCK_WATCHES_MAX 100000 /* Of one connection. */

struct lock_watches {
    struct store *store;
    const struct conn_calls *conns;
    struct absences *absences;
    struct hashtable by_token;
};

/* A connection's side. Zero-initialize it. */
struct lock_watcher {
    LIST_HEAD(, lock_watch) watches;
    size_t n;
};

enum lock_watch_kind { WATCH_GRANT, WATCH_END };

/* Sends the message at once if the event has already happened. False: out of memory. */
bool lock_watches_add(struct lock_watches *w, struct lock_watcher *of, struct conn *c, struct bytes name,
                      uint64_t token, enum lock_watch_kind kind);
/* The watched requests become absent, unless grace_ms is 0. */
void lock_watches_drop(struct lock_watches *w, struct lock_watcher *of, unsigned grace_ms);
/* Does a connection wait for the grant of this request? */
bool lock_watches_has(const struct lock_watches *w, uint64_t token);
/* May be called while an entry is applied. */
void lock_watches_changed(struct lock_watches *w, const struct store_event *event);
/* The state has jumped ahead, and events were missed. */
void lock_watches_recheck(struct lock_watches *w);
