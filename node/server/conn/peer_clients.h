/* peer_clients.h - runs client queries (client_query.h) on the other nodes, and answers theirs. Loop thread.
 * docs/internals/peer-protocol.md describes the frames. */
#pragma once
#include "node/server/conn/client_query.h"
#include "node/server/member/node.h"
#include <sys/queue.h>

#define PEER_CLIENTS_LIST_BYTES_MAX ((size_t)8 << 20) /* A node sends no more lines than fit. */

struct peer_clients {
    struct server *server;
    uint64_t last_ticket;
    LIST_HEAD(, peer_query) queries;
    /* The listings that peers have yet to send. `peer` is 0 in a free slot. */
    struct peer_listing {
        uint64_t peer, ticket, asked_ms;
    } listings[NODE_MEMBERS_MAX];
};

typedef void (*peer_clients_reply)(struct buf *out, int proto, const struct client_result *result);

void peer_clients_init(struct peer_clients *p, struct server *s);
/* Call when all connections are closed. */
void peer_clients_release(struct peer_clients *p);
/* Run the query on the linked peers, and add their results to `own`. The caller's connection gets reply() when all have
 * answered or its request timeout has passed. It takes over `own->lines`. A query that is not a listing has at most one
 * id. False: there is no peer to ask, or no memory; nothing was done. */
bool peer_clients_ask(const struct client_query *q, struct client_result *own, peer_clients_reply reply);
