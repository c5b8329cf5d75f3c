/* queries.h - carries requests for a member's account (node/server/web/account.h) or INFO, and the replies. Any frame
 * may be lost. Loop thread. */
#pragma once
#include "node/server/member/node.h"

enum node_query { NODE_QUERY_ACCOUNT, NODE_QUERY_INFO, NODE_QUERIES_N };

struct node_query_listener {
    void (*received)(void *ctx, uint64_t peer, bool is_request, struct bytes payload); /* Borrowed, and not checked. */
    void *ctx;
};

/* With a listener that is all zero, the frames are dropped. */
void node_on_query(struct node *n, enum node_query query, struct node_query_listener listener);
/* Sends nothing while this node has no state. */
void node_send_query(struct node *n, enum node_query query, uint64_t peer, bool is_request, struct bytes payload);
/* Passes a frame that has arrived to its listener. */
void node_receive_query(struct node *n, uint64_t peer, uint8_t kind, struct bytes payload);
