/* testbed.h - a cluster of whole nodes (daemons.h) for a directed test, and connections to it. No fault happens unless
 * the test injects it with nodes.h or net.h, and time passes only in the calls that say so. Nodes are named by their
 * index, from 0. One testbed at a time, after one call of disks_init(). */
#pragma once
#include "node/resp/value.h"
#include "tests/sim/daemons.h"

#define TESTBED_WAIT_MS 60000 /* A wait gives up after this much virtual time. */

struct testbed_options {
    uint64_t seed;
    int n_nodes;
    const char *const *flags; /* Of all nodes, up to a NULL; or NULL. Borrowed. */
    void (*on_exit)(struct sim_node *n, int status, const char *why); /* NULL: any status but 0 is a failure. */
    void (*on_idle)(int node);                                        /* As in struct daemons_options. */
};
/* Returns when node 0 leads, and all nodes are linked and ready; or when all nodes have exited. */
void testbed_begin(const struct testbed_options *options);
/* Closes all connections, kills the nodes that are paused or have a faulty disk, and shuts the others down. Each of
 * those must exit with status 0. */
void testbed_end(void);

void testbed_run_ms(uint64_t ms);
/* False: the condition did not hold within TESTBED_WAIT_MS. */
bool testbed_run_until(bool (*holds)(void *ctx), void *ctx);

/* Starts a node, and returns when it serves clients or has exited. False: it did neither. The node stays down once
 * it has ended. */
bool testbed_start(int i, const char *const *flags);
/* Waits for a leader that a majority follows. Returns -1 if none appears. */
int testbed_leader(void);
/* Waits until every member that the leader can reach follows it, is linked to it, and has applied its entries. */
bool testbed_await_agreement(void);
/* Makes this node the leader by a transfer of leadership. */
bool testbed_elect(int i);

/* A client's connection. It sends and receives whenever time passes. */
struct wire {
    struct wire *next;
    struct tcp *socket;
    struct buf in, out; /* Received and not taken; not yet sent. */
    struct resp_scan scan;
    bool ignores_input; /* Set by the test: the client does not read. */
    bool ends_output;   /* Set by the test: the client shuts down its side after `out`. */
    bool has_ended;     /* The node has closed or refused the connection. */
};
struct wire *wire_open(int node);
void wire_close(struct wire *w);
void wire_send(struct wire *w, struct bytes bytes);
void wire_send_command(struct wire *w, size_t n, const struct bytes *args);
/* The next reply that has arrived, which the caller frees; or NULL. */
struct resp_value *wire_take(struct wire *w);
/* Waits for the next reply. NULL: the connection has ended, or the wait has given up. */
struct resp_value *wire_await(struct wire *w);
