/* votes.h - keeps elections safe and live while a term and vote are being fsynced. Inside the replica; loop thread.
 *
 * The core assumes that its term and vote are durable at once. They reach the disk in the background instead, and
 * until then:
 *
 *   - A granted vote and an acknowledgment wait here, because they are promises (thesis 3.8).
 *   - A request for votes leaves at once, so that the candidate and its voters fsync at the same time. The candidate
 *     counts no vote before its own is durable.
 *   - A node that has voted neither campaigns nor grants pre-votes, because that would spoil the running election.
 *
 * A candidate whose timer expires starts a pre-vote, but still counts the votes that arrive for its current term. No
 * timeout therefore has to be longer than the slowest disk. */
#pragma once
#include "raft/replica.h"
#include <raft.h>

/* At most one message to or from each peer. */
struct vote_messages {
    struct raft_message list[2 * REPLICA_MEMBERS_MAX];
    size_t n;
};

struct votes {
    struct vote_messages held;    /* To be sent when the term and vote are durable. */
    struct vote_messages granted; /* For this node, in campaign_term. */
    uint64_t campaign_term;       /* The node has been a candidate ever since it entered this term; 0: none. */
};

/* Starts to store the core's term and vote. */
void votes_store(struct replica *r);
/* The log's on_vote_durable callback. */
void votes_on_durable(void *ctx);
/* Has this node cast a vote that is not durable yet? */
bool votes_are_pending(const struct replica *r);
/* Call this after each step of the core. */
void votes_follow_core(struct replica *r);
/* True: the message must not be sent now. A granted pre-vote may be changed into a rejection. */
bool votes_hold(struct replica *r, struct raft_message *m);
/* True: the received message has been handled, and is not for the core. */
bool votes_take(struct replica *r, const struct raft_message *m);
