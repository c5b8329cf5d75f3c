/* round_trips.h - how long a frame takes to each member and back, through both loops and behind whatever else the
 * links carry: what a request pays. Raft never sees these frames, so they prove nobody alive to it.
 *
 * The frames also reveal a stalled link, which is connected but delivers nothing. A path that drops large packets lets
 * handshakes and heartbeats pass, so it would seem to recover with every reconnect. Each connection therefore begins with
 * a frame that needs full-size packets, and repeats that frame now and then. Loop thread. */
#pragma once
#include "node/server/member/node.h"

/* Zero-initialise. */
struct round_trips {
    uint64_t asked_ms, rounds;
    struct round_trip {
        uint64_t peer, us, at_ms;
        unsigned unanswered; /* Requests since the last reply. A reconnect does not reset the count. */
    } last[NODE_MEMBERS_MAX];
};

/* Sends the large frame. Call it first on a new connection. */
void round_trips_pad(struct node *n, uint64_t peer);
/* Now and then. */
void round_trips_ask(struct node *n);
/* Is it one of those that are asked, so that its silence means something? */
bool round_trips_reach(const struct node *n, uint64_t peer);
/* A PEER_ECHO or PEER_ECHOED. */
void round_trips_hear(struct node *n, uint64_t peer, uint8_t kind, const uint8_t *payload, size_t len);
/* The last one; 0: there was none of late. */
uint64_t round_trips_us(const struct node *n, uint64_t peer);
/* Has the peer left the requests of the last few seconds unanswered? */
bool round_trips_stalled(const struct node *n, uint64_t peer);
