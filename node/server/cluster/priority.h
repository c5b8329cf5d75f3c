/* priority.h - moves leadership to a healthy voter that has a higher leader_priority than the leader. Loop thread.
 *
 * A node with a priority above 0 reports it every second, and for how long it has been healthy. The leader transfers
 * leadership when that time exceeds the node's probation. Every node doubles the probation of a peer that loses
 * leadership soon or fails to take it, so the probation outlasts that peer's restarts. This affects liveness only. */
#pragma once
#include "raft/replica.h"

#define PRIORITY_PROBATION_ELECTIONS 16 /* The shortest probation, in election timeouts. */

struct cluster;

struct priority {
    unsigned own, election_timeout_ms;
    bool is_draining;
    uint64_t manual_term; /* An operator has chosen the leader of this term, so this node does not replace it. */
    uint64_t healthy_since_ms, checked_ms, reported_ms;
    uint64_t due_index;               /* Committed at the last report, and so to be stored and applied by the next. */
    uint64_t leader, leader_since_ms; /* The last known leader, or the target of this node's transfer. */
    struct priority_peer {
        uint64_t id, priority, heard_ms;
        uint64_t healthy_ms; /* As of heard_ms. */
        unsigned doublings;  /* Of its probation. */
    } peers[REPLICA_MEMBERS_MAX];
};

void priority_set(struct priority *x, unsigned own);
void priority_tick(struct cluster *c);
/* The leader has changed or was lost, however briefly. */
void priority_restart_probation(struct cluster *c);
void priority_receive(struct cluster *c, uint64_t from, const uint8_t *payload, size_t len);
/* An operator's transfer has succeeded: the priorities are suspended for the current term. */
void priority_note_manual_transfer(void *cluster);
