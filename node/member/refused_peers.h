/* refused_peers.h - nodes that this one has turned away at their greeting, and why: for INFO, since the node that was turned
 * away has often ended by then. The last few; who is welcome again is forgotten. */
#pragma once
#include "raft/link/frames.h"
#include <stddef.h>

#define REBUFFS_MAX 8

struct rebuffs {
    struct rebuff {
        uint64_t id, at_ms; /* id 0: a free place. */
        char why[FRAME_GREETING_TEXT_MAX];
    } list[REBUFFS_MAX];
};

void rebuffs_note(struct rebuffs *r, uint64_t id, const char *why, uint64_t now_ms);
void rebuffs_forget(struct rebuffs *r, uint64_t id);
