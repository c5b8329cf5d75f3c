/* history_watchers.h - blocked HISTORY commands, indexed by database and key prefix. A change costs time only for the
 * watchers whose prefix matches its key. A watcher is woken once, which removes it. Loop thread. */
#pragma once
#include "store/base/hashtable.h"
#include "store/codec/feed.h"

#define HISTORY_WATCHERS_PREFIX_MAX 1024 /* Longer prefixes are indexed by this many bytes. */

/* Zero-initialise. */
struct history_watchers {
    struct hashtable by_prefix;
    uint32_t n_of_len[HISTORY_WATCHERS_PREFIX_MAX + 1]; /* Watchers by the indexed length of their prefix. */
    size_t longest;                                     /* No indexed length is greater. */
};

/* Zero-initialise, then set the fields from `database` on. */
struct history_watcher {
    struct hashtable_link link;
    struct history_watchers *set; /* NULL: it is in no set. */
    unsigned database;
    struct bytes prefix;
    /* The first revision of interest. Leaving the set advances it past the changes that did not match. */
    uint64_t from;
    void (*wake)(void *ctx); /* Must not add or remove watchers. NULL: the owner checks `set` instead. */
    void *ctx;
};

/* False: out of memory, and the watcher is in no set. */
bool history_watchers_add(struct history_watchers *s, struct history_watcher *w);
/* Removes the watcher from its set, if it is in one. No change before next_revision has matched it. */
void history_watcher_remove(struct history_watcher *w, uint64_t next_revision);
/* Wakes the watchers that a FEED_CHANGE or FEED_CLEARED item matches. */
void history_watchers_changed(struct history_watchers *s, const struct feed_item *item);
/* Wakes all watchers, because changes from next_revision on may have been missed, and frees the index. */
void history_watchers_wake_all(struct history_watchers *s, uint64_t next_revision);
