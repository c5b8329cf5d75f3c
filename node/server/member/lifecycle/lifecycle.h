/* lifecycle.h - opens, drains and closes a node. Loop thread. */
#pragma once
#include "node/server/member/node.h"

struct script_host;

/* What the client side lends to the cluster side, for good. */
struct node_clients {
    void (*restart)(void);                /* Executes the program again, on any thread, and does not return. */
    void (*restart_with)(char *variable); /* For kept_files_open(). */
    const struct conn_calls *conns;
    const struct script_host *scripts;
};

/* Start everything of the cluster side: open the store and the log, start the replica and the peer listener.
 * The RESP server is started by daemon.c after it. Failure: an error sentence, and an exit code (exit.h). */
int node_open(uv_loop_t *loop, const struct config *config, const struct node_clients *clients, char error[256],
              struct node **ret);
/* Hand leadership over if this node leads, finish what is in flight (at most the request deadline), then call
 * on_drained once. New writes and reads are refused with REQUEST_STOPPING meanwhile. */
void node_drain(struct node *n, void (*on_drained)(void *ctx), void *ctx);
/* After on_drained and after the server is closed: flush the store, close everything. NULL is fine. */
void node_close(struct node *n);

/* Whom to tell that the state of this node is damaged. It then drains and ends as if told to; node_close() quarantines
 * the damaged state, and a node that is opened again gets another one. */
void node_on_damaged(struct node *n, void (*damaged)(void *ctx), void *ctx);
