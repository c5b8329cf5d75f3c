/* lifecycle.h - opens, drains and closes a node. Loop thread. */
#pragma once
#include "node/server/member/node.h"

struct script_host;

/* The functions that the client side supplies. They must stay valid as long as the node. */
struct node_clients {
    void (*restart)(void);                /* Executes the program again, on any thread, and does not return. */
    void (*restart_with)(char *variable); /* For kept_files_open(). */
    const struct conn_calls *conns;
    const struct script_host *scripts;
};

/* Opens the store and the log, and starts the replica and the peer listener. daemon.c starts the RESP server
 * afterwards. Returns 0, or an exit status (exit.h) with a message. */
int node_open(uv_loop_t *loop, const struct config *config, const struct node_clients *clients,
              char error[CONFIG_ERROR_MAX], struct node **ret);
/* Transfers leadership if this node leads, waits for requests in flight until their deadline, and then calls
 * on_drained once. Meanwhile, new requests are rejected with REQUEST_STOPPING. */
void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx);
/* After on_drained and after the server is closed: flushes the store, and closes everything. Accepts NULL. */
void node_close(struct node *n);

/* Sets the function that is called if this node's state is corrupt. The node then drains and shuts down.
 * node_close() quarantines the state, and the next node_open() fetches a new one. */
void node_on_damaged(struct node *n, void (*damaged)(void *ctx), void *ctx);
