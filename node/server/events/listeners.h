/* listeners.h - all who want to hear at this node what entries do: subscribers, those who wait for a key,
 * tracking clients, and the history. Between listeners_begin() and listeners_end() the store applies an entry.
 * Loop thread. */
#pragma once
#include "node/server/events/audience.h"
#include "node/server/events/history.h"
#include "node/server/events/key_waiters.h"
#include "node/server/events/lock_waiters.h"
#include "node/server/events/lock_watches.h"
#include "node/server/events/pubsub.h"
#include "node/server/events/tracking.h"

struct listeners {
    struct store *store;
    struct feed feed;
    struct pubsub pubsub;
    struct pattern_count receivers;
    bool counts_patterns;
    struct audience audience;       /* At the other nodes. */
    struct key_waiters key_waiters; /* requests_open() initializes these two. */
    struct absences absences;
    struct lock_waiters lock_waiters;
    struct lock_watches lock_watches;
    struct history history;
    struct tracking tracking;
};

void listeners_init(struct listeners *l, struct store *store, const struct conn_calls *conns);
/* Sets how many bytes of changes, and of their values, HISTORY keeps: none at first. A lower limit drops all of them. */
void listeners_keep(struct listeners *l, size_t bytes, size_t value_bytes);
/* No connection is left. */
void listeners_release(struct listeners *l);
/* Call it before an entry or a script. is_needed: a client may get the replies of its PUBLISH commands from this
 * node. */
void listeners_begin_count(struct listeners *l, bool is_needed);
void listeners_begin(struct listeners *l);
/* own_seq: the sequence number of the entry's batch if this node has sent it, and otherwise 0. */
void listeners_end(struct listeners *l, uint64_t own_seq);
/* An event of an entry that this node is applying, or that the leader has applied. */
void listeners_event(struct listeners *l, const struct store_event *event);
/* The state has jumped ahead. */
void listeners_recheck(struct listeners *l);
