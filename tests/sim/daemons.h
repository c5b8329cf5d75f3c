/* daemons.h - whole nodes. Each runs holdfastd's own code from daemon_run() on, with its threads, peer links and client
 * connections, as a simulated process (os/process.h). nodes.h starts, kills and pauses such a node like any other.
 * The nodes share the few global variables of the program, of which only the log's level and format show. */
#pragma once
#include "tests/sim/nodes.h"

#define DAEMON_CLIENT_PORT 7401
#define DAEMON_PEER_PORT 7501
#define DAEMON_FLAGS_MAX 64
#define DAEMON_RESTARTS (-1) /* Instead of an exit status: the node executes its program again. */

struct daemons_options {
    const char *const *flags; /* For all nodes, up to a NULL. Borrowed. */
    /* A node has ended by itself. Called on one of its threads. */
    void (*on_exit)(struct sim_node *n, int status, const char *why);
    bool uses_names;           /* The peer address of node N is nodeN:7501. */
    bool holds_level;          /* At that of the last release, until daemons_lift_level(). */
    void (*on_idle)(int node); /* After each iteration of a node's loop. May be nullptr. */
};
/* Call this before nodes_begin(). The first profile.n_nodes nodes bootstrap the cluster. */
void daemons_begin(const struct daemons_options *options);
void daemons_end(void);
/* As if feature_level_max were removed on all nodes. */
void daemons_lift_level(void);
/* For world_run(). */
extern const struct world_hooks daemons_hooks;

/* More flags for the next startups of this node, up to a NULL. Borrowed; NULL: none. */
void daemon_set_flags(const struct sim_node *n, const char *const *flags);
/* Sends SIGTERM. */
void daemon_terminate(struct sim_node *n);
/* Asks this node, if it leads, to transfer leadership. */
void daemon_transfer(const struct sim_node *n, uint64_t to);
/* Everything that this node has logged, in all its lives. */
struct bytes daemon_log(const struct sim_node *n);
/* Has any node ended without freeing its memory? */
bool daemons_have_leaked(void);

/* For nodes.c. */
void daemon_start(struct sim_node *n);
void daemon_end(struct sim_node *n, bool lost_power);
/* A simulated process has no environment, except for what a node has passed on when it restarted itself. */
char *daemon_getenv(int host, const char *name);
