/* cluster_pin.h - keeps a client with one cluster. A program that used two clusters in turn would get no guarantee from
 * either. The client moves on only to a successor, which is a recovery of its cluster, or to a cluster that has replaced
 * its own at all addresses.
 *
 * A cluster is written as its ID, followed by its identity if that is known. "" is an unknown cluster. The ID is pinned
 * at the first handshake. The identity is pinned only after a request, because a stray node of a twin cluster also
 * completes a handshake. */
#pragma once

#define CLUSTER_TEXT_MAX 56

struct leader_conn;
struct node_conn;

enum pin_verdict {
    PIN_ADMITTED,
    PIN_REJECTED, /* The leader_conn has the message. */
    PIN_DOUBTFUL, /* The other nodes must show whether the client's own cluster still exists. */
};

bool cluster_may_be_same(const char *a, const char *b);
bool cluster_supersedes(const char *later, const char *earlier);

/* Judges a connection whose node has identified itself, and pins that node's cluster if it is admitted. Pass
 * is_surveyed once every other node has identified itself, has failed or is silent. */
enum pin_verdict cluster_pin_judge(struct leader_conn *s, const struct node_conn *c, bool is_surveyed);
/* False if the client has turned to another cluster since the connection was admitted. */
bool cluster_pin_allows(const struct leader_conn *s, const struct node_conn *c);
/* The node of the last reply has executed a request that needs a quorum: from now on, accept only its identity. */
void cluster_pin_served(struct leader_conn *s);
/* Could a successor run at this configured node, to judge by the members that `c` reports? A thorough search also
 * suspects disconnected members, and other names of members. */
bool cluster_pin_suspects(const struct leader_conn *s, const struct node_conn *c, int node, bool is_thorough);
