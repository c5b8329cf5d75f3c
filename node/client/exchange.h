/* exchange.h - sends one request to the cluster, and takes the first replies that arrive.
 *
 * Only the deadline stops an attempt. If a connection is slow to come up, the exchange connects to the next node as
 * well. If a node is slow to reply and the request is repeatable, the next node gets a copy. What counts as slow follows
 * from the latencies that the group has measured, so a wrong guess costs a connection or a copy, and never a result.
 *
 * Call exchange_begin(), then exchange_step() for as long as it returns EXCHANGE_PENDING, and last exchange_end().
 * After exchange_retry(), the steps go on. */
#pragma once
#include "node/client/leader_conn.h"

enum exchange_kind {
    EXCHANGE_PROBE = LATENCY_ROUND_TRIP, /* No request: a node must identify itself again. */
    EXCHANGE_READ = LATENCY_READ,
    EXCHANGE_COMMIT = LATENCY_COMMIT,
    EXCHANGE_AT_NODE, /* The request is about the node that receives it, so a copy is the last resort. */
    EXCHANGE_LISTEN,  /* No request and no end: the connections only make progress. */
};

enum exchange_status { EXCHANGE_PENDING, EXCHANGE_REPLIED, EXCHANGE_FAILED };

/* An exchange that runs out of time reports the latest error of the highest rank. */
enum error_rank {
    RANK_LEARNED,    /* A learned node was unreachable, or was not of this cluster. */
    RANK_CONNECTION, /* A connection was refused, was lost or timed out. */
    RANK_HANDSHAKE,  /* A server replied, but the client could not use it: a rejected certificate, for example. */
    RANK_REPLY,      /* A node replied to the request itself: CLUSTERDOWN, for example. */
};

struct exchange {
    /* Set by the caller. */
    enum exchange_kind kind;
    struct node_request request;
    struct resp_value **replies; /* Receives request.n replies, which the caller frees. */
    int64_t deadline_ms;
    unsigned wait_ms;   /* How long the node may block on purpose. */
    bool is_repeatable; /* Several nodes may execute the request. */
    bool is_harmless;   /* It may also run with the wrong user, database or cluster, so it can join a handshake. */
    bool
        accepts_part; /* A connection that fails after some replies fails the exchange, and leaves them in `replies`. */

    /* Results. */
    int rc;                     /* After EXCHANGE_FAILED: an enum client_err. The message is in the leader_conn. */
    struct node_conn *conn;     /* After EXCHANGE_REPLIED: the connection of the replies. */
    int64_t first_sent_ms;      /* Of the first copy; 0: none was sent. */
    bool has_lost_copy;         /* A node may have executed a copy whose replies will never arrive. */
    unsigned n_failures;        /* Of the attempts that the request depended on. */
    enum error_rank error_rank; /* With `error`: what to report if rc is CLIENT_EUNAVAILABLE. */
    char error[LEADER_CONN_MESSAGE_MAX];
    struct {
        int64_t retry_ms; /* No new connection before this time. */
        uint8_t n_failures;
        bool has_failed_tls, is_foreign; /* In the latest attempt. A foreign server does not speak RESP. */
    } nodes[NODE_LIST_MAX];

    /* Private. */
    int64_t began_ms, now_ms, wake_ms, rest_ms, last_send_ms;
    int first_home;
    unsigned n_retries;
    bool is_searching; /* No request is sent, and no reply is taken, before the search for a successor has ended. */
};

void exchange_begin(struct exchange *x, struct leader_conn *s);
/* Does what is due, and waits once, for a second at most. */
enum exchange_status exchange_step(struct exchange *x, struct leader_conn *s);
/* The node has not served the request, and the caller has freed the replies. Tries the next node after a pause. */
void exchange_retry(struct exchange *x, struct leader_conn *s);
/* The same after NOAUTH, if the files now have other credentials. Otherwise returns false, and does nothing. */
bool exchange_log_in_again(struct exchange *x, struct leader_conn *s);
/* Turns to the next node, and does not prefer this one for a while. */
void exchange_leave(struct exchange *x, struct leader_conn *s, int node);
/* Fails the exchange as if its deadline had passed. */
void exchange_stop(struct exchange *x, struct leader_conn *s, const char *why);
/* Closes the connections that later requests do not need. */
void exchange_end(struct exchange *x, struct leader_conn *s);

/* May a node have executed a copy of the request, other than those whose replies the caller has seen? */
bool exchange_is_in_doubt(const struct exchange *x, const struct leader_conn *s);
/* Has an attempt failed, or has a later copy overtaken the first? */
bool exchange_has_had_failures(const struct exchange *x);
/* How many admitted nodes owe replies to the request. */
unsigned exchange_count_copies(const struct leader_conn *s);
void exchange_note_error(struct exchange *x, enum error_rank rank, const char *message);
/* Connects to the configured nodes at which a successor may run, to judge by the identity of `c`. */
void exchange_search(struct exchange *x, struct leader_conn *s, const struct node_conn *c, bool is_thorough);
