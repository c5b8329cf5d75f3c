/* snapshot_room.c - reacts when this node cannot create a snapshot, usually because a copy of the state does not fit on
 * its disk. Only a leader sends snapshots to a follower that lags, so it transfers leadership to a voter with room. */
#include "node/server/cluster/cluster_internal.h"
#include <stdio.h>

#define FAILURE_MS 70000 /* A failure counts until the next attempt, which follows within 64 s. */

const struct snapshot_failure *cluster_snapshot_failure(const struct cluster *c)
{
    const struct snapshot_failure *f = &c->snapshot_failure;
    return f->peer != 0 && cluster_now_ms(c) < f->ms + FAILURE_MS ? f : NULL;
}

void snapshot_room_note(struct cluster *c, const char *error)
{
    struct snapshot_failure *f = &c->snapshot_failure;
    struct replica_status s;
    if (error == NULL) {
        *f = (struct snapshot_failure){0};
        return;
    }
    replica_status(c->replica, &s);
    f->peer = s.sending.peer;
    f->ms = cluster_now_ms(c);
    snprintf(f->why, sizeof f->why, "%s", error);
}

static bool needs_snapshot(const struct cluster *c, uint64_t peer)
{
    struct replica_status s;
    replica_status(c->replica, &s);
    return replica_match(c->replica, peer) + 1 < s.first;
}

static bool strands_follower(const struct cluster *c)
{
    const struct snapshot_failure *f = cluster_snapshot_failure(c);
    return f != NULL && replica_ready(c->replica) && replica_link_up(c->replica, f->peer) && needs_snapshot(c, f->peer);
}

void snapshot_room_tick(struct cluster *c)
{
    struct compare *x = &c->compare;
    bool voters_report = store_level(c->store) >= LEVEL_FIFTH;
    x->can_send_snapshot = voters_report && cluster_snapshot_failure(c) == NULL &&
                           replica_has_room_for(c->replica, store_file_bytes(c->store));
    /* Without their reports, a node guesses only once, so that leadership does not keep moving. */
    uint64_t to = voters_report ? x->snapshot_sender : c->snapshot_failure.has_guessed ? 0 : x->roomy;
    if (to == 0 || !strands_follower(c) || needs_snapshot(c, to)) /* Its report may be older than its absence. */
        return;
    c->snapshot_failure.has_guessed = true;
    x->snapshot_sender = 0; /* It must report again before it is asked again. */
    c->owner.log(c->owner.ctx, 1, "cannot create a snapshot: transferring leadership to a voter that has room for one");
    replica_transfer(c->replica, to);
}
