/* disk_room.c - transfers leadership when the leader lacks disk space and another voter has some. A leader without its
 * reserve rejects writes, and one that cannot create a snapshot strands the followers that lag.
 *
 * A new leader serves no reads until a quorum has stored its first entry. Reports of free space do not prove that this
 * is possible: they age, and a full disk may reject even overwrites. So the leader first proposes a trial entry. */
#include "node/server/cluster/cluster_internal.h"
#include <stdio.h>

#define FAILURE_MS 70000 /* A failure counts until the next attempt, which follows within 64 s. */

const struct snapshot_failure *cluster_snapshot_failure(const struct cluster *c)
{
    const struct snapshot_failure *f = &c->snapshot_failure;
    return f->peer != 0 && cluster_now_ms(c) < f->ms + FAILURE_MS ? f : NULL;
}

void disk_room_note_snapshot(struct cluster *c, const char *error)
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

/* Returns a voter that has room for the snapshot that this leader cannot create, or 0. */
static uint64_t snapshot_sender(const struct cluster *c)
{
    uint64_t to = c->compare.snapshot_sender;
    return strands_follower(c) && !needs_snapshot(c, to) ? to : 0; /* Its report may be older than its absence. */
}

/* Starts a trial if none is running. Returns true when a quorum and the successor have stored its entry. */
static bool passes_trial(struct cluster *c, uint64_t successor)
{
    if (c->trial_index == 0) {
        if (proposals_may_add(c)) /* Otherwise an entry of the leader's own is still in flight, and will do. */
            proposals_tick(c);
        c->trial_index = c->own_index;
    }
    return store_applied(c->store) >= c->trial_index && replica_match(c->replica, successor) >= c->trial_index;
}

void disk_room_give_way(struct cluster *c)
{
    bool is_full = !replica_has_reserve(c->replica);
    uint64_t to = !replica_ready(c->replica) ? 0 : is_full ? c->compare.roomy : snapshot_sender(c);
    if (to == 0)
        c->trial_index = 0;
    if (to == 0 || !passes_trial(c, to))
        return;
    c->compare.roomy = c->compare.snapshot_sender = 0; /* It must report again before it is asked again. */
    c->owner.log(c->owner.ctx, 1,
                 is_full ? "low on disk space: transferring leadership to a voter that has free space"
                         : "cannot create a snapshot: transferring leadership to a voter that has room for one");
    replica_transfer(c->replica, to);
}

void disk_room_tick(struct cluster *c)
{
    c->compare.can_send_snapshot =
        cluster_snapshot_failure(c) == NULL && replica_has_room_for(c->replica, store_file_bytes(c->store));
    disk_room_give_way(c);
}
