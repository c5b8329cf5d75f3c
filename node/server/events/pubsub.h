/* pubsub.h - who listens to which channels and patterns at this node, and handing them what applied entries say: the
 * messages of PUBLISH, and Redis's keyspace notifications. Loop thread. */
#pragma once
#include "node/server/events/conn_calls.h"
#include "store/base/hashtable.h"
#include "node/server/events/key_events.h"
#include "node/server/events/pattern_index.h"
#include "store/codec/feed.h"
#include "store/base/slice.h"
#include <stddef.h>

struct subscription;

/* Other nodes hear of topics only up to this size in total, so that the list always fits into the queue of a link. */
#define PUBSUB_ANNOUNCED_BYTES_MAX ((size_t)16 << 20)
#define PUBSUB_SUBSCRIPTION_BYTES 200 /* The memory of a subscription, without its name. */

/* The messages that some subscriber has yet to get (deliveries.c). */
struct deliveries {
    struct message *first, *last;
    struct message *next; /* For the subscribers that are not slow. NULL: they have had all messages. */
    size_t bytes;
    uint64_t next_seq;
    bool has_slow;
    uint64_t round;     /* Counts the periods with slow subscribers. */
    struct slice slice; /* For pubsub_message(). The owner renews it for each log entry. */
};

struct pubsub {
    struct deliveries deliveries;
    const struct conn_calls *conns;
    struct hashtable topics[TOPIC_KINDS]; /* By name. */
    struct pattern_index pattern_index;
    /* So many listen to this announced name now; NULL: nobody wants to know. */
    void (*changed)(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n);
    void *ctx;
    char key_events[KEY_EVENTS_LETTERS_MAX]; /* The keyspace notifications to send. */
    size_t announced_bytes;
    size_t bytes;               /* Of all subscriptions. */
    size_t n_key_channels;      /* Channels that may name keyspace notifications. */
    bool is_telling, has_empty; /* Topics without listeners stay until the telling is over. */
};

/* A connection's side; zero-initialise. */
struct subscriptions {
    struct subscription *first[TOPIC_KINDS];
    size_t n[TOPIC_KINDS], bytes;
    bool has_changed;                /* The connection resets it. */
    uint64_t match_seq, match_steps; /* The latest message that its patterns were matched with, and the cost. */
    uint64_t slow_round;             /* In which the subscriber was last slow. */
};

static inline bool pubsub_is_subscribed(const struct subscriptions *of)
{
    return of->n[TOPIC_CHANNEL] + of->n[TOPIC_PATTERN] + of->n[TOPIC_SHARD] > 0;
}

void pubsub_release(struct pubsub *p); /* No connection may be subscribed any more. */
/* 0 (also when it was subscribed already), or -1 without memory. */
int pubsub_subscribe(struct pubsub *p, struct subscriptions *of, struct conn *c, enum topic_kind kind,
                     struct bytes name);
void pubsub_unsubscribe(struct pubsub *p, struct subscriptions *of, enum topic_kind kind, struct bytes name);
/* Any name it is subscribed to, valid until it is not; false when there is none of that kind. */
bool pubsub_any(const struct subscriptions *of, enum topic_kind kind, struct bytes *ret);
void pubsub_drop(struct pubsub *p, struct subscriptions *of);
/* Does anybody listen to anything? */
bool pubsub_listens(const struct pubsub *p);
/* Adds the subscriptions whose patterns match the channel. */
void pubsub_count_patterns(const struct pubsub *p, struct pattern_count *count);
/* Each channel and pattern somebody listens to. */
void pubsub_each_topic(const struct pubsub *p, bool only_announced,
                       void (*each)(void *ctx, enum topic_kind kind, struct bytes name, uint32_t n), void *ctx);
uint32_t pubsub_n_listeners(const struct pubsub *p, enum topic_kind kind, struct bytes name);
/* Delivers a message to the subscribers of a channel or shard channel, or queues it if that takes long. */
void pubsub_message(struct pubsub *p, enum topic_kind kind, struct bytes channel, struct bytes message);
void pubsub_deliver_queued(struct pubsub *p, struct slice slice);
/* Is a message still queued for this subscriber that was published before the first call? Pass *until_seq as 0 to
 * that call, and unchanged to the later ones. */
bool pubsub_owes_messages(const struct pubsub *p, const struct subscriptions *of, uint64_t *until_seq);
/* Reports to all subscribers, or to the slow ones, that they may have missed messages. */
void pubsub_report_gap(const struct pubsub *p, bool only_slow);
/* The notifications of one change. */
void pubsub_change(struct pubsub *p, const struct feed_item *item);
