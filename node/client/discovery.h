/* discovery.h - asks a node for its cluster, the leader and the members, and learns the members from the reply. */
#pragma once
#include "node/client/leader_conn.h"

/* On 0, *ret is text in the format of INFO, or an error reply. The caller frees it. Errors are enum client_err. */
int discovery_ask(struct leader_conn *s, int node, struct channel *ch, int64_t deadline_ms, struct resp_value **ret);
/* Passes the members in the current node's reply to the group. Call this only after the node's cluster was checked. */
void discovery_learn(struct leader_conn *s, const struct resp_value *reply);
