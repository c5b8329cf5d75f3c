/* discovery.h - reads a node's identity: its cluster, the leader and the members. */
#pragma once
#include "node/client/cluster_pin.h"
#include "node/resp/value.h"

/* How to ask for the identity, in the order of the attempts. */
enum discovery_method {
    DISCOVERY_BY_DISCOVER, /* Cheap, and open to all users, but new in 0.4. */
    DISCOVERY_BY_INFO,     /* Needs the permission +info. */
    DISCOVERY_BY_LIST,     /* MEMBER LIST and SENTINEL MYID, for an older node and a user without @dangerous. */
};

bool discovery_needs_next_method(enum discovery_method method, const struct resp_value *reply);
/* Replaces the reply to MEMBER LIST by the same facts in the format of INFO. Without memory, nothing is learned. */
void discovery_convert_list(struct resp_value **list, const char *sentinel_id);

void discovery_read_cluster(const struct resp_value *identity, char ret[CLUSTER_TEXT_MAX]);
/* The number in a field of the identity, or `otherwise`. */
int64_t discovery_read_number(const struct node_conn *c, const char *field, int64_t otherwise);
/* The leader's index, or -1 if the node knows no leader that the client may use. */
int discovery_find_leader(const struct leader_conn *s, const struct node_conn *c);
/* Passes the members to the group, and starts its heartbeat if that has any use. The node must have been admitted. */
void discovery_learn(struct leader_conn *s, const struct node_conn *c);
