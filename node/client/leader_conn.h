/* leader_conn.h - a client's connection to the cluster: it connects to any node that answers, asks there for the leader
 * and moves to it. Every node serves everything, so another node is slower, never wrong; but a node of another cluster
 * than that of the first is refused. The cluster id is pinned on arrival; the cluster identity only once the cluster
 * has served a request, because a stray node of a twin cluster also answers INFO. */
#pragma once
#include "node/client/channel.h"
#include "node/client/client_group.h"
#include "node/client/node_list.h"

#define LEADER_CONN_MESSAGE_MAX 512

#define LEADER_CONN_CLUSTER_MAX 56 /* The cluster id, followed by the cluster identity if there is one. */

struct leader_conn {
    struct client_group *group; /* Borrowed. */
    uint64_t group_version;     /* Of `nodes`, `members_cluster` and `certs`. */
    struct node_list nodes;
    char members_cluster[LEADER_CONN_CLUSTER_MAX]; /* The cluster that the learned nodes must belong to. */
    struct client_login login;
    bool has_old_login; /* `login` has changed since `channel` was authenticated. */
    bool is_poll;       /* Only asks for the members, so any node will do. */
    bool keeps_poll;    /* The current node has room for this poll connection, and closes it when that changes. */
    bool knows_leader;  /* The current node has reported a leader. */
    char name[128];     /* For CLIENT SETNAME; "": none. */
    unsigned database;
    struct certs certs;
    struct channel channel;                /* To nodes[at], authenticated whenever it is open. */
    int at;                                /* The node we are connected to, or shall try next. */
    int64_t check_ms;                      /* When to ask again who leads. */
    int64_t search_ms;                     /* When to search for a successor again; 0: there was no search yet. */
    char cluster[LEADER_CONN_CLUSTER_MAX]; /* Whose nodes these are, as nodes[cluster_at] said; "": none has. */
    int cluster_at;
    _Atomic uint64_t n_replacements;        /* How often another cluster has taken the place of the one in use. */
    char reported[LEADER_CONN_CLUSTER_MAX]; /* The cluster that nodes[at] reported last. */
    char message[LEADER_CONN_MESSAGE_MAX];  /* Why the last call failed. */
    enum cause cause;                       /* Why the last dial or exchange failed, as a code. */
    bool timed_out;                         /* That failure was a timeout. */
};

void leader_conn_init(struct leader_conn *s, struct client_group *group);
/* Connect to a node and, now and then, to the leader. Errors are enum client_err; CLIENT_EUNAVAILABLE is about this one
 * node: leader_conn_move_on() and try again. Takes a share of the time left only, so that other nodes get theirs. */
int leader_conn_open(struct leader_conn *s, int64_t deadline_ms);
/* The current node has answered a request that needs a quorum: from now on, accept only its cluster identity. */
void leader_conn_served(struct leader_conn *s);
/* Hang up; the next node is tried next. failed: this one is not to be followed for a while. */
void leader_conn_move_on(struct leader_conn *s, bool failed);
/* A connection of one's own to one node, authenticated. On failure *ret is closed. */
int leader_conn_dial(struct leader_conn *s, int node, int64_t deadline_ms, struct channel *ret);
/* The cluster that a node reports now, or "" if the node cannot be queried. */
void leader_conn_ask_cluster(struct leader_conn *s, int node, int64_t deadline_ms, char ret[LEADER_CONN_CLUSTER_MAX]);
/* Compares two values of `cluster`. Either may lack the cluster identity, or be empty. */
bool leader_conn_may_be_same_cluster(const char *a, const char *b);
void leader_conn_release(struct leader_conn *s);
/* Another one with the same nodes and credentials, not open yet. It may use learned nodes. */
void leader_conn_init_like(struct leader_conn *ret, const struct leader_conn *like);

/* After NOAUTH on an open connection: closes it and returns true if the files now have other credentials. */
bool leader_conn_renew_login(struct leader_conn *s);
/* NULL: none. */
const char *leader_conn_password(const struct leader_conn *s);
/* See client_bundle_user(). */
const char *leader_conn_bundle_user(const struct leader_conn *s);
/* One request of C strings and its reply, on a channel to that node. */
int leader_conn_ask(struct leader_conn *s, int node, struct channel *ch, int argc, const char *const *argv,
                    int64_t deadline_ms, struct resp_value **ret);
/* A channel's error as a client's, and as a sentence in s->message. */
int leader_conn_from_channel(struct leader_conn *s, int node, const struct channel *ch, int rc);

/* The request as bytes, appended; lens NULL: C strings. */
void leader_conn_encode(struct buf *to, int argc, const char *const *argv, const size_t *lens);
/* An error reply starting with this code word? */
bool leader_conn_reply_is(const struct resp_value *reply, const char *word);
