/* leader.h - what the leader does with the writes of other nodes. Loop thread. */
#pragma once
#include "node/server/requests/requests.h"

/* PEER_FORWARD. */
void leader_receive_batch(struct requests *q, uint64_t from, struct bytes frame);
/* Sends the outcomes of an entry to its origin. The origin also computes them, but only after it learns of the commit. */
void leader_send_outcomes(struct requests *q, const struct applied_entry *e);
/* Sends PEER_EVENTS to all other nodes, which would otherwise wake their blocked requests only with the next entry. */
void leader_send_events(struct requests *q, struct bytes events);
/* Must the origin ignore these outcomes, and use its own? A request can block only once its node has applied it. */
bool leader_outcomes_block(struct bytes outcomes);
