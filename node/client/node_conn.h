/* node_conn.h - one connection of a leader_conn, from the lookup of the name to the replies of a request. No function
 * here waits, and none has a timeout. Errors are enum client_err, with the message and the cause in the leader_conn.
 * After an error, the caller closes the connection. */
#pragma once
#include "node/client/channel.h"
#include "node/client/cluster_pin.h"
#include "node/client/discovery.h"

#define NODE_CONN_EXPECTED_MAX 11

enum node_conn_state {
    NODE_CONN_CLOSED,
    NODE_CONN_RESOLVING,
    NODE_CONN_CONNECTING,  /* TCP, and then TLS. */
    NODE_CONN_CONNECTED,   /* The handshake is yet to be sent. */
    NODE_CONN_HANDSHAKING, /* The node owes the replies to the login, or its identity. */
    NODE_CONN_IDENTIFIED,  /* The node's cluster is yet to be checked. */
    NODE_CONN_READY,
};

enum reply_kind { REPLY_LOGIN, REPLY_NAME, REPLY_IDENTITY, REPLY_IGNORED, REPLY_REQUEST };

struct node_request {
    struct bytes bytes;
    size_t n; /* How many commands the bytes hold. May be 0. */
    bool has_script;
    unsigned timeout_ms; /* The node should allow the request at least so long, whatever its request_timeout_ms is. */
    bool needs_default;  /* The node must use its request_timeout_ms, although an earlier request has raised that. */
    unsigned lock_grace_ms; /* 0 unless the request may wait for a lock. */
};

struct node_conn {
    enum node_conn_state state;
    int node; /* An index into the leader_conn's nodes. */
    struct channel channel;
    unsigned endpoint, n_endpoints, n_failed_endpoints;
    unsigned login_version;
    int64_t progress_ms; /* When the connection began, or last sent or received something. */
    bool is_surveyed;    /* The exchange wants to know this node's cluster. */
    bool is_spare;       /* It was opened because another connection to the node was silent. */
    bool is_poll, has_declared_capa;
    unsigned timeout_ms, lock_grace_ms; /* Of the last CLIENT DEADLINE and CLIENT LOCKGRACE. */

    struct {
        enum reply_kind kind;
        size_t n;
    } expected[NODE_CONN_EXPECTED_MAX]; /* The replies that the node owes, in their order. */
    size_t n_expected;

    int64_t asked_ms;            /* When the node was last asked for its identity. */
    struct resp_value *identity; /* From NODE_CONN_IDENTIFIED on: text in the format of INFO, or an error reply. */
    char cluster[CLUSTER_TEXT_MAX];

    bool has_request;
    int64_t sent_ms;
    uint64_t request_end; /* The node cannot have the whole request before channel.n_sent reaches this value. */
    struct buf replies;   /* Pointers to the request's replies so far. */
};

/* Begins to connect to the next IP address of the node's host. */
void node_conn_open(struct node_conn *c, struct leader_conn *s, int node);
void node_conn_close(struct node_conn *c);
/* Takes the steps that are possible now. `revents` belongs to channel_pollfd(), or is 0. */
int node_conn_advance(struct node_conn *c, struct leader_conn *s, short revents);

/* Sends the login if the connection is new, the question for the node's identity, and the request unless that is NULL,
 * all in one write. */
int node_conn_handshake(struct node_conn *c, struct leader_conn *s, const struct node_request *request);
/* The node's cluster has passed its check. */
void node_conn_admit(struct node_conn *c);
/* Is the connection ready, and does the node owe nothing? */
bool node_conn_is_idle(const struct node_conn *c);

/* For an idle connection. */
int node_conn_send(struct node_conn *c, struct leader_conn *s, const struct node_request *request);
/* May the node have received the whole request? */
bool node_conn_has_delivered(const struct node_conn *c);
/* Moves the replies that have arrived to `ret`, and ends the request. */
void node_conn_take_replies(struct node_conn *c, struct resp_value **ret);
/* Discards the request's replies, also those that are yet to come. */
void node_conn_forget_request(struct node_conn *c);

/* Waits for a connection that is only logged in, and gives it to the caller. On failure *ret is closed. */
int node_conn_dial(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret);
