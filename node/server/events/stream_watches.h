/* stream_watches.h - the streams that blocked XREAD commands wait for at this node, indexed by database and key. A
 * change that adds no entry for any of them, such as XACK, costs one comparison. Loop thread. */
#pragma once
#include "store/base/hashtable.h"
#include "store/text/stream_id.h"
#include <sys/queue.h>

struct watched_stream;

/* One stream of one command. */
struct stream_watch {
    LIST_ENTRY(stream_watch) link;
    struct watched_stream *stream;
    struct stream_id after; /* It waits for an entry with a greater ID. */
    void *owner;
};

/* Zero-initialize. Release the table when no watch is left. */
struct stream_watches {
    struct hashtable streams;
};

/* Set `after` and `owner` first. False: out of memory. */
bool stream_watches_add(struct stream_watches *s, struct stream_watch *watch, unsigned database, struct bytes key);
void stream_watches_remove(struct stream_watches *s, struct stream_watch *watch);
/* NULL: nobody watches this key. */
struct watched_stream *stream_watches_find(const struct stream_watches *s, unsigned database, struct bytes key);
/* Calls `met` with the owner of each watch that an entry with the ID `newest` satisfies, the latest watch first. `met`
 * must not add or remove watches. */
void stream_watches_each_met(struct watched_stream *stream, struct stream_id newest,
                             void (*met)(void *ctx, void *owner), void *ctx);
