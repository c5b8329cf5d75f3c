/* refused_peers.h - nodes that this one has turned away at their greeting, and why: for INFO, since the node that was
 * turned away has often ended by then. The last few; who is welcome again is forgotten. */
#pragma once
#include "raft/link/frames.h"
#include <stddef.h>

#define REFUSED_PEERS_MAX 8

struct refused_peers {
    struct refused_peer {
        uint64_t id, at_ms; /* id 0: a free place. */
        bool is_foreign;    /* It has another cluster identity. */
        char why[FRAME_GREETING_TEXT_MAX];
    } list[REFUSED_PEERS_MAX];
};

void refused_peers_note(struct refused_peers *r, uint64_t id, const char *why, uint64_t now_ms);
/* Records a node with another cluster identity, whichever side rejected the handshake. */
void refused_peers_note_foreign(struct refused_peers *r, uint64_t id, const char *why, uint64_t now_ms);
void refused_peers_forget(struct refused_peers *r, uint64_t id);
