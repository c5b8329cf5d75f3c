/* peers.h - the links to the other nodes, and the state of the side channels that share them with Raft. Loop thread. */
#pragma once
#include "node/server/member/peers/backup_time.h"
#include "node/server/member/peers/client_frames.h"
#include "node/server/member/peers/queries.h"
#include "node/server/member/peers/refused_peers.h"
#include "node/server/member/peers/round_trips.h"

struct node_peers {
    struct refused_peers refused;
    struct round_trips round_trips;
    struct node_query_listener query_listeners[NODE_QUERIES_N];
    struct node_client_frames client_frames;
    struct backup_time backup_time;
};

/* Returns 0, or an exit status with a message. */
int node_open_links(struct node *n, char error[256]);
