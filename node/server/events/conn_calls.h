/* conn_calls.h - all that the cluster side knows of connections: functions that it is given when it starts. The daemon
 * gives those of node/server/conn/, the simulator those of its clients. Loop thread. */
#pragma once
#include "store/codec/command.h"
#include <stdbool.h>

struct conn;

/* Why a request has no outcome. reply.c has the words. */
enum request_failure {
    REQUEST_NO_LEADER,           /* CLUSTERDOWN no leader: nothing was proposed within the deadline. */
    REQUEST_NO_QUORUM,           /* CLUSTERDOWN no quorum: a leader could not confirm that it still leads (reads). */
    REQUEST_NO_LINK,             /* TRYAGAIN: a leader is known, but there is no link to it; nothing was sent. */
    REQUEST_UNKNOWN,             /* UNKNOWN: proposed, and not known committed by the deadline. */
    REQUEST_NO_SPACE,            /* MISCONF: the leader's disk reserve is used up; nothing was appended. */
    REQUEST_STOPPING,            /* CLUSTERDOWN: this node is shutting down; nothing was sent. */
    REQUEST_UNBLOCKED,           /* UNBLOCKED: it waited for a lock, and this node can do so no longer. */
    REQUEST_UNBLOCKED_BY_CLIENT, /* UNBLOCKED: the same, and another client asked for it. */
    REQUEST_OVERLOADED,          /* OVERLOADED: it never left, for there was too much before it. */
};

/* What a client can subscribe to. Shard channels (SSUBSCRIBE) are a namespace of their own, which no pattern matches. */
enum topic_kind { TOPIC_CHANNEL, TOPIC_PATTERN, TOPIC_SHARD, TOPIC_KINDS };

struct conn_calls {
    /* One of these two ends each request. outcome: one whole value (checked), borrowed for the call. */
    void (*answer)(struct conn *c, const uint8_t *outcome, size_t len);
    void (*fail)(struct conn *c, enum request_failure why);
    /* When the first of its unanswered requests is to be failed, reckoned from the answer before it. 0: there was
     * none. */
    uint64_t (*turn_ends_ms)(const struct conn *c);
    /* Deliver a message. `topic` is the name that the connection subscribed to: the channel, or a pattern. */
    void (*message)(struct conn *c, enum topic_kind kind, struct bytes topic, struct bytes channel,
                    struct bytes message);
    /* A subscriber may have missed messages. It must not change its subscriptions during this call. */
    void (*missed_messages)(struct conn *c);
    /* The answer to its last request comes later. False: there is nobody any more who would read it. */
    bool (*waits)(struct conn *c);
    /* Its unanswered reads now go through the log, so its next reads must follow them there. */
    void (*moved_to_writes)(struct conn *c);
    struct conn *(*ref)(struct conn *c);
    void (*unref)(struct conn *c);
};
