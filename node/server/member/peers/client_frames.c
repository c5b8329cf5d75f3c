/* client_frames.c - these frames share the links with Raft, so they are dropped before they could fill a link's queue.
 * A node without a state sends none, because a peer that is heard from counts as healthy. */
#include "node/server/member/peers/client_frames.h"
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"

#define BACKLOG_BYTES_MAX ((size_t)16 << 20)

void node_on_client_frames(struct node *n, struct node_client_frames listener)
{
    n->peers->client_frames = listener;
}

size_t node_client_peers(const struct node *n, uint64_t ret[NODE_MEMBERS_MAX])
{
    struct replica_status s;
    size_t n_peers = 0;
    if (replica_awaits_state(n->cluster.replica))
        return 0;
    replica_status(n->cluster.replica, &s);
    for (size_t i = 0; i < s.n_members; i++) {
        uint64_t id = s.members[i].member.id;
        if (id != n->cluster.id && links_linked(n->links, id))
            ret[n_peers++] = id;
    }
    return n_peers;
}

static void send_frame(struct node *n, uint64_t peer, enum peer_kind kind, struct bytes frame)
{
    if (!replica_awaits_state(n->cluster.replica) && links_backlog(n->links, peer) < BACKLOG_BYTES_MAX)
        replica_send(n->cluster.replica, peer, kind, frame.base, frame.len, NULL, 0);
}

void node_query_clients(struct node *n, uint64_t peer, struct bytes frame)
{
    send_frame(n, peer, PEER_CLIENTS_QUERY, frame);
}

void node_answer_clients(struct node *n, uint64_t peer, struct bytes frame)
{
    send_frame(n, peer, PEER_CLIENTS, frame);
}

void node_receive_client_frame(struct node *n, uint64_t peer, uint8_t kind, struct bytes frame)
{
    const struct node_client_frames *l = &n->peers->client_frames;
    if (l->ctx != NULL)
        (kind == PEER_CLIENTS_QUERY ? l->query : l->answer)(l->ctx, peer, frame);
}
