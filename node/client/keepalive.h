/* keepalive.h - the sessions that a heartbeat keeps alive while their owners work or sleep. Thread-safe. A forked child
 * must forget its parent's keepalives. */
#pragma once
#include "node/client/exchange.h"
#include <pthread.h>
#include <sys/queue.h>

struct keepalive;

struct keepalives {
    pthread_mutex_t mutex;
    LIST_HEAD(, keepalive) all;
};

/* For the whole process: no session is renewed while may_renew() returns false. Every heartbeat calls the function
 * before a renewal, so it must be thread-safe. NULL (the default): always renew. */
void keepalive_renew_only_if(bool (*may_renew)(void));

/* Adds a session that a request sent at renewed_ms has opened. NULL: out of memory. */
struct keepalive *keepalive_start(struct keepalives *set, uint64_t session, unsigned ttl_ms, int64_t renewed_ms);
/* NULL is fine. */
void keepalive_stop(struct keepalive *k);
/* A request that names the session, and that was sent at sent_ms, has succeeded. */
void keepalive_renewed(struct keepalive *k, int64_t sent_ms);
/* See client_send_later(). */
void keepalive_send_later(struct keepalive *k, const struct client_request *request);
/* For how long the session is certain to live if nothing renews it; 0 if it may have ended. Measured on this machine's
 * clock from when the last renewal was sent, so the result is never too high. */
int64_t keepalive_left_ms(struct keepalive *k);
/* How many renewals have failed. 0 for NULL. */
uint64_t keepalive_failures(struct keepalive *k);

/* For the heartbeat. */
void keepalives_init(struct keepalives *set);
void keepalives_release(struct keepalives *set);
/* When the first session needs a renewal; INT64_MAX if none does. */
int64_t keepalives_due_ms(struct keepalives *set, const struct client_group *group);
/* Renews the sessions that are due at until_ms or soon after, in one pipeline. Sets *ret_node if a node has replied.
 * Returns the earliest time for the next call. */
int64_t keepalives_renew(struct keepalives *set, struct leader_conn *s, int64_t until_ms, int *ret_node);
