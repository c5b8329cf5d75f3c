/* tracking.h - client-side caching: the keys that this node's clients may have cached, and the invalidations that are
 * queued for them. Every node applies every write, so the table is local to the node. Loop thread.
 *
 * This module only queues. The owner of a client takes the invalidations later (node/server/conn/tracker.h), so no
 * connection is written to or closed while an entry is applied. */
#pragma once
#include "store/base/buf.h"
#include "store/base/hashtable.h"
#include "store/codec/feed.h"
#include <sys/queue.h>

#define TRACKING_PREFIXES_MAX 1000                /* Of one client. */
#define TRACKING_PREFIX_LEN_MAX 1024              /* Bytes of one prefix. */
#define TRACKING_PREFIXES_BYTES_MAX (16u << 20)   /* Of all clients. */
#define TRACKING_QUEUE_BYTES_MAX (4u << 20)       /* A flush replaces a client's queue beyond this size, */
#define TRACKING_ALL_QUEUES_BYTES_MAX (32u << 20) /* or when all queues together exceed this size. */
#define TRACKING_OWN_WRITES_MAX 262144            /* Further writes of NOLOOP clients are reported to them. */

enum tracking_err { TRACKING_ENOMEM = -1, TRACKING_EFULL = -2 };

struct tracking_prefix {
    struct hashtable_link by_name;
    struct tracking_client *client;
    size_t len;
    uint8_t name[];
};

/* The owner embeds it, and maintains the fields before `link`. It numbers the client's requests from 1. */
struct tracking_client {
    uint64_t id;                             /* Unique among the connections of this node, and not 0. */
    void (*wake)(struct tracking_client *c); /* Something has been queued. It must not call this module. */
    bool ignores_own_writes;                 /* NOLOOP */
    uint64_t last_sent;                      /* The latest request, unless that one blocks. */
    uint64_t last_answered;
    uint64_t last_outdated; /* The latest request whose reply may be older than this node's state was on its arrival. */

    LIST_ENTRY(tracking_client) link;
    LIST_HEAD(, tracking_read) reads;
    struct tracking_prefix **prefixes;
    size_t n_prefixes, prefixes_cap, prefixes_bytes;
    struct buf queue;
    size_t newest_at; /* The offset of the last invalidation in `queue`. */
    bool has_urgent;  /* An invalidation that waits for no reply was queued since the last tracking_take(). */
    bool must_flush;  /* The client must drop its whole cache. */
};

struct tracking_write {
    uint64_t seq, client_id;
    uint32_t position;
};

/* Initialize it with tracking_init(). */
struct tracking {
    LIST_HEAD(, tracking_client) clients;
    size_t n_clients;
    struct hashtable keys;  /* By name. */
    struct hashtable reads; /* By key and client. */
    TAILQ_HEAD(, tracking_read) by_age;
    size_t bytes, bytes_max; /* Of keys and reads. */
    struct hashtable prefixes;
    size_t prefixes_bytes, prefix_len_max;
    size_t queues_bytes;
    uint32_t n_entries;            /* It wraps. */
    struct tracking_write *writes; /* Answered, but not applied yet; in the order of the log. */
    size_t n_writes, writes_cap;
    size_t next_write; /* While an entry is reported: no later change belongs to a write before this one. */
};

void tracking_init(struct tracking *t);
/* No client is left. */
void tracking_release(struct tracking *t);
/* Beyond so many bytes, the keys that were read least recently are invalidated. */
void tracking_set_limit(struct tracking *t, size_t bytes);

/* ---- Clients ---- */

void tracking_add(struct tracking *t, struct tracking_client *c);
void tracking_remove(struct tracking *t, struct tracking_client *c);
/* Reports the next change of the key, in any database, after the reply to `request`. Call it before this node applies
 * another entry. If memory runs out, it queues a flush instead. */
void tracking_watch_key(struct tracking *t, struct tracking_client *c, struct bytes key, uint64_t request);
/* Reports every change of a key with this prefix. The caller checks the first two limits above, and that no two
 * prefixes of a client overlap. Errors: enum tracking_err. */
int tracking_watch_prefix(struct tracking *t, struct tracking_client *c, struct bytes prefix);
/* Replaces the client's prefixes by the empty prefix. Errors: enum tracking_err; nothing has changed. */
int tracking_watch_all(struct tracking *t, struct tracking_client *c);
/* Keeps only the client's first n prefixes. */
void tracking_truncate_prefixes(struct tracking *t, struct tracking_client *c, size_t n);
/* The command at this position of this node's batch `seq` is the client's. Call it before the batch is reported. */
void tracking_note_write(struct tracking *t, const struct tracking_client *c, uint64_t seq, uint32_t position);
/* Would any change be reported to the client? */
bool tracking_is_watching(const struct tracking_client *c);

/* ---- Invalidations ---- */

/* Queues an invalidation that follows the reply to `request`. */
void tracking_invalidate(struct tracking *t, struct tracking_client *c, struct bytes key, uint64_t request);
/* Forgets the keys of the client's answered requests, and queues a flush. */
void tracking_flush(struct tracking *t, struct tracking_client *c);
void tracking_flush_all(struct tracking *t);

/* `key` is NULL for a flush, and otherwise borrowed. Keys that one entry has changed under one prefix have the same
 * `group`. */
typedef void (*tracking_each)(void *ctx, const struct bytes *key, uint32_t group);
/* Removes the invalidations that are due, and calls `each` for them, which must not call this module. A flush is due at
 * once, and again after the reply to `last_request`, which may be a blocking one. */
void tracking_take(struct tracking *t, struct tracking_client *c, uint64_t last_request, tracking_each each, void *ctx);

static inline bool tracking_has_queued(const struct tracking_client *c)
{
    return c->must_flush || c->queue.len > 0;
}

/* ---- Applied entries ---- */

/* Call it for each FEED_CHANGE and FEED_CLEARED of an entry, and then call tracking_end_entry(). own_seq is the
 * sequence number of the entry's batch if this node has sent it, and otherwise 0. */
void tracking_changed(struct tracking *t, const struct feed_item *item, uint64_t own_seq);
void tracking_end_entry(struct tracking *t, uint64_t own_seq);
