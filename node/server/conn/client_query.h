/* client_query.h - what CLIENT LIST, KILL and UNBLOCK do with the connections of one node. Loop thread. */
#pragma once
#include "node/server/conn/conn.h"

/* The numbers of both enums are sent to peers. */
enum client_action {
    CLIENT_LIST = 1,
    CLIENT_KILL,
    CLIENT_UNBLOCK,
    CLIENT_UNBLOCK_ERROR,
    CLIENT_OLD_LOGINS, /* ACL OLDLOGINS. Its only filter is the user, which is required. */
};
constexpr uint64_t CLIENT_CONFIRM_UNUSED = 6; /* An action with a frame of its own (old_logins.h). */
enum client_type { CLIENT_ANY, CLIENT_NORMAL, CLIENT_PUBSUB, CLIENT_REPLICATION /* Matches no connection. */ };
enum client_text { CLIENT_ADDRESS, CLIENT_LOCAL_ADDRESS, CLIENT_USER, CLIENT_TEXTS };

/* An action, and the filters that a connection must match. A filter that is zero or NULL matches all. */
struct client_query {
    enum client_action action;
    enum client_type type;
    const int64_t *ids; /* Sorted. */
    size_t n_ids;
    uint64_t min_age_s;
    const struct bytes *texts[CLIENT_TEXTS];
    struct conn *caller; /* NULL: it is a client of another node. */
    bool skips_caller;
};

/* Zero-initialise, and release `lines`. */
struct client_result {
    uint64_t count;   /* Connections that were closed or unblocked. */
    struct buf lines; /* Of CLIENT_LIST. */
};

/* Run the query on this node's connections, and add to the result. */
void client_query_run(const struct client_query *q, struct server *s, struct client_result *result);
/* Add those of another node's lines that match the query's type and ids. */
void client_query_add_lines(const struct client_query *q, struct bytes lines, struct client_result *result);
/* For qsort() of the ids. */
int client_query_compare_ids(const void *a, const void *b);
