/* succession.h - stops a node whose cluster was replaced by `holdfast recover`. Loop thread.
 *
 * A rehearsal also creates a later generation (store/base/generation.h), and must not stop a running cluster. So the
 * later cluster must either hold the peer address of one of our members, or come from a confirmed recovery. */
#pragma once
#include "raft/link/frames.h"

#define SUPERSEDED_FILE "superseded"

struct replica;

/* `g` is a HELLO with another cluster ID, or such a reply to our HELLO. Does it show that our cluster was replaced? */
bool succession_is_shown(const struct replica *r, const uint8_t *own_cluster_id, const struct frame_greeting *g);
/* Expels this node, and keeps it from starting again. Its data stays unchanged. */
void succession_yield(struct replica *r, const struct frame_greeting *g);
/* At startup. Errors: REPLICA_EEXPELLED, REPLICA_EIO, with a message. */
int succession_check(struct replica *r, char error[256]);
