/* pubsub_internal.h - the topics and subscriptions, which pubsub.c keeps and deliveries.c reads. */
#pragma once
#include "node/server/events/pubsub.h"

struct topic {
    struct pattern_link indexed; /* Only for patterns. The first member, so that it converts to its topic. */
    struct hashtable_link by_name;
    struct subscription *first;
    uint32_t n;
    enum topic_kind kind;
    bool is_announced;
    size_t len;
    uint8_t name[];
};

struct subscription {
    struct subscription *next_of_topic, *prev_of_topic, *next_of_conn, *prev_of_conn;
    struct topic *topic;
    struct conn *conn;
    struct subscriptions *of;
    uint64_t next_seq; /* Earlier messages have been handled, or were published before the subscription began. */
};

const struct topic *pubsub_find(const struct pubsub *p, enum topic_kind kind, struct bytes name);
/* Ends a delivery that began by setting is_telling, and frees the topics that lost their subscribers during it. */
void pubsub_end_telling(struct pubsub *p);
bool deliveries_is_slow(const struct deliveries *d, const struct subscriptions *of);
void deliveries_release(struct deliveries *d);
