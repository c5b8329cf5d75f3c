/* leader_conn.h - a client's link to the cluster: the nodes, the login, the pinned cluster, and the connections. Between
 * requests there is usually one connection, to the leader. Every node serves everything, so another node is slower,
 * never wrong. exchange.h sends the requests. */
#pragma once
#include "node/client/client_group.h"
#include "node/client/node_conn.h"
#include "node/client/node_list.h"

#define LEADER_CONN_MESSAGE_MAX 512
#define LEADER_CONN_CONNS_MAX 24

struct leader_conn {
    struct client_group *group; /* Borrowed. */
    uint64_t group_version;     /* Of `nodes`, `members_cluster`, `certs`, `preferred` and `home`. */
    struct node_list nodes;
    char members_cluster[CLUSTER_TEXT_MAX]; /* The cluster that the learned nodes must belong to. */
    struct client_login login;
    unsigned login_version; /* Grows when `login` changes, or TLS is turned on. */
    char name[128];         /* For CLIENT SETNAME; "": none. */
    unsigned database;
    struct certs certs;
    bool is_heartbeat;  /* Of heartbeat.c, which sets `preferred` by itself. */
    bool declares_poll; /* The nodes may close these connections to make room for others. */

    /* Indexes into `nodes`. */
    int at;        /* The node of the last reply, or the node to try next. */
    int preferred; /* Where requests should go, which is usually the leader; -1: unknown. */
    int home;      /* The node that has answered the group's last heartbeat; -1: none. */
    struct node_conn conns[LEADER_CONN_CONNS_MAX];

    char cluster[CLUSTER_TEXT_MAX]; /* See cluster_pin.h. nodes[cluster_at] has reported it. */
    int cluster_at;
    char reported[CLUSTER_TEXT_MAX]; /* The cluster of the last reply. */
    _Atomic uint64_t n_replacements; /* How often another cluster has taken the place of the one in use. */

    char message[LEADER_CONN_MESSAGE_MAX]; /* Why a connection has last failed. */
    enum cause cause;                      /* The same, as a code. */
};

void leader_conn_init(struct leader_conn *s, struct client_group *group);
/* Another one with the same nodes, credentials and cluster, and without connections. It may use learned nodes. */
void leader_conn_init_like(struct leader_conn *ret, const struct leader_conn *like);
void leader_conn_release(struct leader_conn *s);

/* The most advanced connection to the node, or NULL. */
struct node_conn *leader_conn_find(struct leader_conn *s, int node);
/* Is any connection ready? */
bool leader_conn_is_connected(const struct leader_conn *s);
void leader_conn_disconnect(struct leader_conn *s);
/* Calls channel_shut_down() or channel_abandon() for each connection. */
void leader_conn_visit_channels(const struct leader_conn *s, void (*visit)(const struct channel *ch));
/* Prefers the leader that this connection's node reports. A client stays with its configured nodes while they serve. */
void leader_conn_follow(struct leader_conn *s, const struct node_conn *c);

/* NULL: none. */
const char *leader_conn_user(const struct leader_conn *s);
const char *leader_conn_password(const struct leader_conn *s);
/* Is the password from a file that is read again after a denial? */
bool leader_conn_has_password_file(const struct leader_conn *s);
/* See client_bundle_user(). */
const char *leader_conn_bundle_user(const struct leader_conn *s);
/* After a denial: reads the files again, and returns true if a new connection would have other credentials than `c`. */
bool leader_conn_has_newer_login(struct leader_conn *s, const struct node_conn *c);

/* Sets s->message and s->cause, and returns CLIENT_EUNAVAILABLE. */
int leader_conn_fail(struct leader_conn *s, int node, enum cause cause, const char *why);
/* The same for a channel's error, which it returns as an enum client_err. */
int leader_conn_from_channel(struct leader_conn *s, int node, const struct channel *ch, int rc);
/* Appends a hint to s->message, if there is one. */
void leader_conn_explain_wrong_password(struct leader_conn *s);

/* The request as bytes, appended; lens NULL: C strings. */
void leader_conn_encode(struct buf *to, int argc, const char *const *argv, const size_t *lens);
/* An error reply starting with this code word? */
bool leader_conn_reply_is(const struct resp_value *reply, const char *word);
