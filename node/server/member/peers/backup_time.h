/* backup_time.h - learns the time of the cluster's last backup from the peers. Loop thread. */
#pragma once
#include "node/server/member/node.h"

struct backup_time {
    uint64_t checked_ms, asked_ms;
    uint64_t asked; /* A bit for each peer, by its ID modulo 64, that was asked since asked_ms and is still linked. */
};

/* Call it periodically. */
void node_ask_backup_time(struct node *n);
/* Returns false if this PEER_INFO replies to another request. */
bool node_receive_backup_time(struct node *n, struct bytes payload);
