/* shares.h - how the users of a cluster share this node's max_clients and its other limits. Loop thread.
 *
 * A connection counts for a user from its AUTH, or from its first command if it needs no password. Until then it is
 * *unassigned*. If the cluster has several users:
 *
 *  - Assigned connections share max_clients by share_allows(). One that exceeds its user's share is rejected.
 *  - An administrator is never rejected. Beyond the share, the connection works, but stays unassigned.
 *  - Unassigned connections use the rest of max_clients, and can always be SHARES_UNASSIGNED_MIN. A new connection
 *    replaces the first in their list, so no leak can keep a client from presenting its password. */
#pragma once
#include "node/server/conn/conn.h"
#include "store/base/hashtable.h"
#include <sys/queue.h>

#define SHARES_UNASSIGNED_MIN 64 /* These may exceed max_clients, and then use reserved file descriptors. */

struct user_share;

/* A connection's side; zero-initialize. */
struct share_link {
    struct user_share *user; /* NULL: unassigned. */
    TAILQ_ENTRY(conn) unassigned;
};

struct shares {
    struct hashtable users;        /* Those that have connections, by name. */
    TAILQ_HEAD(, conn) unassigned; /* Rejected connections first, then by their arrival or last admitted command. */
    size_t n_unassigned;
    uint64_t warned_ms;
};

/* Call for each connection when it opens, and when it closes. */
void shares_add(struct conn *c);
void shares_remove(struct conn *c);
/* The connection's login has changed or lapsed. */
void shares_unassign(struct conn *c);
/* Assigns a connection that is logged in and awaits no reply. False: it has been rejected, with an error. */
bool shares_admit(struct conn *c);
/* Sends the error of a full node, and ends the connection. */
void shares_reject(struct conn *c);
/* The connection that has to give way to a new one, or NULL if there is enough room. */
struct conn *shares_surplus(const struct server *s);

/* What the connections hold of another limit. */
struct share_count {
    size_t used; /* By all. */
    size_t held; /* By the user of one connection; 0 if the cluster has only one user. */
};
/* Visits all connections, so call it only near the limit. */
struct share_count shares_count(const struct conn *c, size_t (*measure)(const struct conn *c));
/* share_allows() for the user of this connection. It counts only in the last part of the limit. */
bool shares_allow(const struct conn *c, size_t (*measure)(const struct conn *c), size_t used, size_t max);
