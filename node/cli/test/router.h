/* router.h - accepts the connections of a round, and gives each to the proxy of the process that has opened it. */
#pragma once
#include "node/cli/test/process_tree.h"
#include "node/cli/test/proxy.h"

/* A worker, the test, or all other processes. */
struct party {
    struct process_tree process;
    struct local_port port; /* Its HOLDFAST_NODES. The node advertises the port of the other processes. */
    struct proxy proxy;
    int64_t start_ms; /* When to start a worker that does not run. */
};

struct router {
    struct party *parties; /* The workers, then `test`, then `unknown`. */
    size_t n_parties;
    struct party *test, *unknown;
};

/* Each proxy is a copy of `model`, with its own `worker`. Returns false with errno. Call router_close() in either
 * case. */
[[nodiscard]] bool router_open(struct router *r, size_t n_workers, const struct proxy *model);
/* Kills the processes of all parties, and closes their proxies. */
void router_close(struct router *r);
/* Sets the client address of a node that has not started, so that only the proxies connect to it. The node must
 * advertise the port of `unknown`. */
void router_hide_node(const struct router *r, struct local_node *node);

/* Gives the pending connections to the proxies. */
void router_accept(struct router *r);
/* Kills what is left of a worker, drops its connections, and closes its sessions. */
void router_end_worker(struct router *r, struct party *worker);
