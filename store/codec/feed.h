/* feed.h - what an entry has changed and said, in order, for those who listen at this node: subscribers and who waits
 * for a key. Nothing of it is kept: it is filled while an entry is applied and read when that is done. A node where
 * nobody listens fills none. Names of events are those of Redis's keyspace notifications
 * (https://redis.io/docs/latest/develop/use/keyspace-notifications/). */
#pragma once
#include "store/codec/command.h"

enum feed_kind {
    FEED_CHANGE, /* key: what happened to it (event). */
    /* key: likewise, but only in Redis's words, for subscribers: nothing was changed by it, or another way. */
    FEED_TOLD,
    FEED_MESSAGE, /* key: the channel; message. */
    FEED_CLEARED, /* All keys of the database are gone. */
    FEED_VALUE,   /* message: the string that this revision left in a key. It precedes the revision's changes. */
    FEED_ERASED,  /* The versions of a key were erased, so earlier items of FEED_VALUE must not be kept. */
    FEED_ACCESS,  /* key: a user whose access has changed; message: its rights before, empty if nobody could log in. */
};

#define FEED_VALUE_BYTES_MAX (64u << 10)  /* A larger value is left out, */
#define FEED_VALUES_BYTES_MAX (16u << 20) /* and so is every value once the feed of an entry is this large. */

#define FEED_ALL_DATABASES DATABASES

struct feed_item {
    enum feed_kind kind;
    uint8_t database;     /* But for MESSAGE: whose keys; CLEARED also FEED_ALL_DATABASES. */
    bool quiet;           /* CHANGE: separate items notify the subscribers. */
    enum value_type type; /* Of FEED_VALUE. */
    bool is_too_large;    /* VALUE: the message is left out. */
    bool is_shard;        /* MESSAGE: it is for a shard channel. */
    uint32_t position;    /* That of the feed when the item was put. */
    uint64_t revision;
    const char *event; /* CHANGE, TOLD; lives for ever. */
    struct bytes key, message;
};

/* Zero-initialise; release with feed_release(). */
struct feed {
    uint8_t *base;
    size_t len, cap;
    uint32_t position; /* Of the running command in its batch, from 1; 0 while waiters are served. */
    bool wants_values; /* Only then are there items of FEED_VALUE. */
    bool failed;       /* Memory ran out: some of it is missing. */
    /* How many would hear a message here now; NULL: nobody does. */
    uint32_t (*receivers)(void *ctx, struct bytes channel, bool is_shard);
    void *ctx;
};

void feed_release(struct feed *f);
/* Empty it, for the next entry. */
void feed_clear(struct feed *f);
void feed_put(struct feed *f, const struct feed_item *item);
/* The item at *at, which is moved on; false at the end. What it points to lives until the next feed_put(). */
bool feed_next(const struct feed *f, size_t *at, struct feed_item *ret);
