/* waiter_calls.h - how the lists of blocked requests call node/server/requests/, which owns the requests. */
#pragma once
#include "store/base/bytes.h"

struct request;

/* Why a request has no outcome. reply.c has the messages. Only with REQUEST_UNKNOWN may a write have taken effect. */
enum request_failure {
    REQUEST_OK,
    REQUEST_NO_LEADER,
    REQUEST_NO_QUORUM, /* A leader is known, but has not confirmed or committed anything in time. */
    REQUEST_NO_LINK,   /* A leader is known, but there is no link to it. */
    REQUEST_UNKNOWN,   /* It was sent, and its outcome has not arrived. */
    REQUEST_NO_SPACE,  /* The leader's disk is full, or the data exceeds the quota. */
    REQUEST_STOPPING,
    REQUEST_UNBLOCKED,           /* This node can no longer wait for it. */
    REQUEST_UNBLOCKED_BY_CLIENT, /* CLIENT UNBLOCK */
    REQUEST_OVERLOADED,          /* It has waited behind other requests until its deadline. */
    REQUEST_FLOODED,             /* It has waited for the state file until its deadline. */
    REQUEST_QUEUE_FULL,
    REQUEST_TOO_LARGE, /* For a log entry. */
    REQUEST_NO_MEMORY,
    REQUEST_HEALING,  /* This node has no state at present. */
    REQUEST_DIVERGED, /* Its state differs from another that may be the right one. */
};

/* A list gives each request back by exactly one call of answer(), fail() or take(). Names live for the call. */
struct waiter_calls {
    void (*answer)(struct request *r, const uint8_t *outcome, size_t len);
    void (*fail)(struct request *r, enum request_failure why);
    bool (*has_client)(struct request *r); /* Would anybody read the reply? */
    /* An element is offered to the request. */
    void (*take)(void *ctx, struct request *r, uint64_t token);
    /* Removes a waiter from the replicated queue of a lock, or from that of a list if the name is empty. */
    void (*leave)(void *ctx, struct bytes name, uint64_t session, uint64_t token);
};
