/* queries.c - a node without a state sends nothing, because a peer that sends frames counts as healthy. */
#include "node/server/member/node_state.h"
#include "node/server/member/peers/peers.h"

static const struct {
    uint8_t request, reply;
} frames[] = {
    [NODE_QUERY_ACCOUNT] = {PEER_ACCOUNT_WANTED, PEER_ACCOUNT},
    [NODE_QUERY_INFO] = {PEER_INFO_WANTED, PEER_INFO},
};

void node_on_query(struct node *n, enum node_query query, struct node_query_listener listener)
{
    n->peers->query_listeners[query] = listener;
}

void node_send_query(struct node *n, enum node_query query, uint64_t peer, bool is_request, struct bytes payload)
{
    uint8_t kind = is_request ? frames[query].request : frames[query].reply;
    if (!replica_awaits_state(n->cluster.replica))
        replica_send(n->cluster.replica, peer, kind, payload.base, payload.len, NULL, 0);
}

void node_receive_query(struct node *n, uint64_t peer, uint8_t kind, struct bytes payload)
{
    enum node_query query = kind == PEER_INFO_WANTED || kind == PEER_INFO ? NODE_QUERY_INFO : NODE_QUERY_ACCOUNT;
    const struct node_query_listener *l = &n->peers->query_listeners[query];
    if (l->received != NULL)
        l->received(l->ctx, peer, kind == frames[query].request, payload);
}
