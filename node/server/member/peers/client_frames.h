/* client_frames.h - carries the frames of node/server/conn/peer_clients.h between nodes. Any frame may be lost. Loop thread. */
#pragma once
#include "node/server/member/node.h"

/* Frames are borrowed, and not checked. */
struct node_client_frames {
    void (*query)(void *ctx, uint64_t peer, struct bytes frame);
    void (*answer)(void *ctx, uint64_t peer, struct bytes frame);
    void (*down)(void *ctx, uint64_t peer); /* Its link was lost. */
    void *ctx;
};

/* All zero: frames are dropped. */
void node_on_client_frames(struct node *n, struct node_client_frames listener);
/* The linked members whose version answers queries. Returns their number. */
size_t node_client_peers(const struct node *n, uint64_t ret[NODE_MEMBERS_MAX]);
void node_query_clients(struct node *n, uint64_t peer, struct bytes frame);
void node_answer_clients(struct node *n, uint64_t peer, struct bytes frame);
/* Passes a frame that has arrived to the listener. */
void node_receive_client_frame(struct node *n, uint64_t peer, uint8_t kind, struct bytes frame);
