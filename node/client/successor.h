/* successor.h - finds, in a client's node list, a recovered cluster that supersedes the cluster in use. */
#pragma once
#include "node/client/leader_conn.h"

/* The arguments have the form of leader_conn.cluster. */
bool successor_supersedes(const char *later, const char *earlier);
/* Queries the listed nodes that `info`, the INFO of the current node, does not account for, if a search is due. Returns
 * a node of the latest successor and that cluster's ID, or -1. */
int successor_find(struct leader_conn *s, const char *info, int64_t round_trip_ms, int64_t deadline_ms,
                   char ret[LEADER_CONN_CLUSTER_MAX]);
