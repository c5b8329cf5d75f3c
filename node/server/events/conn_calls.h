/* conn_calls.h - how messages reach the connections that have subscribed to them. Loop thread. */
#pragma once
#include "store/base/bytes.h"

struct conn;

/* What a client can subscribe to. Shard channels (SSUBSCRIBE) are a namespace of their own, which no pattern matches. */
enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD, TOPIC_KINDS };

struct conn_calls {
    /* Deliver a message. `topic` is the name that the connection subscribed to: the channel, or a pattern. */
    void (*message)(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel,
                    struct bytes message);
    /* A subscriber may have missed messages. It must not change its subscriptions during this call. */
    void (*missed_messages)(struct conn *c);
    /* Deliver the message of LOCK WATCH. */
    void (*lock_decided)(struct conn *c, struct bytes name, uint64_t token, const char *state, uint64_t granted_ms);
};
