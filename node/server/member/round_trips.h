/* round_trips.h - how long a frame takes to each member and back, through both loops and behind whatever else the
 * links carry: what a request pays. Raft never sees these frames, so they prove nobody alive to it. Loop thread. */
#pragma once
#include "node/server/member/node.h"

/* Zero-initialise. */
struct round_trips {
    uint64_t asked_ms;
    struct round_trip {
        uint64_t peer, us, at_ms;
    } last[NODE_MEMBERS_MAX];
};

/* Now and then. Only a node with metrics_listen asks; all answer. */
void round_trips_ask(struct node *n);
/* Is it one of those that are asked, so that its silence means something? */
bool round_trips_reach(const struct node *n, uint64_t peer);
/* A PEER_ECHO or PEER_ECHOED. */
void round_trips_hear(struct node *n, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len);
/* The last one; 0: there was none of late. */
uint64_t round_trips_us(const struct node *n, uint64_t peer);
