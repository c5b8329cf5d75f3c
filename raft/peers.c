/* peers.c - tracks which peers have a link to this replica, and when each of them last sent a frame. */
#include "raft/replica_internal.h"
#include <assert.h>

#define SILENT_ELECTIONS 5 /* A peer that is silent for this many election timeouts counts as down. */

size_t replica_place(const struct replica *r, uint64_t peer)
{
    size_t k = 0;
    while (k < r->n_peers && r->peers[k] != peer)
        k++;
    return k;
}

void replica_link(struct replica *r, uint64_t peer, bool up)
{
    size_t k = replica_place(r, peer);
    if (k == r->n_peers || r->failed)
        return;
    if (up)
        replica_meet(r);
    if (r->failed)
        return;
    r->up[k] = up;
    r->sent[k] = (struct sent){0};
    r->receipts[k] = (struct receipts){0};
    r->told[k] = 0;
    if (!up) {
        snapshot_receive_peer_down(r, peer);
        snapshot_send_stop(r, peer);
    } else {
        lineage_send(r, peer);
        snapshot_receive_peer_up(r, peer);
        rejections_accepted(r, peer);
        identity_tell(r, peer);
    }
    if (r->opened)
        r->owner.link(r->owner.ctx, peer, up);
}

bool replica_link_up(const struct replica *r, uint64_t peer)
{
    size_t k = replica_place(r, peer);
    return k < r->n_peers && r->up[k];
}

void replica_heard(struct replica *r, uint64_t peer)
{
    size_t k = replica_place(r, peer);
    if (k < r->n_peers)
        r->heard_ms[k] = replica_now(r);
}

bool replica_hears(const struct replica *r, uint64_t peer)
{
    size_t k = replica_place(r, peer);
    return k < r->n_peers && r->up[k] && replica_now(r) < r->heard_ms[k] + SILENT_ELECTIONS * r->election_timeout_ms;
}

void replica_send(struct replica *r, uint64_t peer, uint8_t kind, const void *head, size_t head_len,
                  const struct io_slice *slices, size_t n)
{
    assert(kind >= FRAME_OWNER);
    if (!r->failed)
        r->io->ops->send(r->io, peer, kind, head, head_len, slices, n);
}
