/* keepalive.h - keeps a session alive in the background, while its owner works or sleeps. Sessions with the same cluster,
 * login and TTL share one thread and one connection. A forked child must forget its parent's keepalives. */
#pragma once
#include "node/client/leader_conn.h"

struct keepalive;

/* For the whole process: no session is renewed while may_renew() returns false. Every keepalive thread calls the
 * function before a renewal, so it must be thread-safe. NULL (the default): always renew. */
void keepalive_renew_only_if(bool (*may_renew)(void));

/* Keep `session` alive, which was renewed by something sent at renewed_ms. Nodes and credentials are copied from
 * `like`. Errors: CLIENT_ENOMEM; CLIENT_EUNAVAILABLE if no thread can be started. */
int keepalive_start(const struct leader_conn *like, uint64_t session, unsigned ttl_ms, int64_t renewed_ms,
                    struct keepalive **ret);
/* For the last session of a thread, waits for a renewal under way, a second at most. NULL is fine. */
void keepalive_stop(struct keepalive *k);
/* Something that names the session, sent at sent_ms, was answered well. */
void keepalive_renewed(struct keepalive *k, int64_t sent_ms);
/* For how long the session is certain to live if nothing renews it; 0 if it may have ended. Measured on this machine's
 * clock from when the last renewal was sent, so the result is never too high. Thread-safe, as is the next function. */
int64_t keepalive_left_ms(struct keepalive *k);
/* How many renewals have failed. 0 for NULL. */
uint64_t keepalive_failures(struct keepalive *k);
