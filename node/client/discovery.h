/* discovery.h - reads a node's identity, the reply to MEMBER DISCOVER: its cluster, the leader and the members. */
#pragma once
#include "node/client/cluster_pin.h"
#include "node/resp/value.h"

void discovery_read_cluster(const struct resp_value *identity, char ret[CLUSTER_TEXT_MAX]);
/* The number in a field of the identity, or `otherwise`. */
int64_t discovery_read_number(const struct node_conn *c, const char *field, int64_t otherwise);
/* The leader's index, or -1 if the node knows no leader that the client may use. */
int discovery_find_leader(const struct leader_conn *s, const struct node_conn *c);
/* Passes the members to the group, and starts its heartbeat if that has any use. The node must have been admitted. */
void discovery_learn(struct leader_conn *s, const struct node_conn *c);
