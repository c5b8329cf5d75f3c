/* program.h - the clients of whole nodes. Each client is a simulated process, so a program is ordinary blocking code.
 * Only one thread runs at a time, and it is never preempted: the clients of a program can share variables without
 * locks, and order their events by world.now_us. A program calls fail() when a reply breaks a guarantee. */
#pragma once
#include "tests/sim/world.h"

#define PROGRAM_CLIENTS 4 /* Of each program in a run. */

struct connection;

struct program {
    const char *name;
    /* The life of c->client, which has not connected yet. It returns soon after program_goes_on() has become false. */
    void (*run)(struct connection *c);
    /* Gets an open connection, when all clients have returned and all nodes are up. May be NULL. */
    void (*finish)(struct connection *c);
    /* Only for a program that runs alone. Both may be nullptr. The first is called before the nodes run, and gives
     * them their passwords. The second is called after each iteration of a node's loop. */
    void (*begin)(void);
    void (*check_node)(int node);
    bool needs_password;  /* For the user `default`. */
    bool knows_any_level; /* When it runs alone, the cluster may begin at the feature level of the last release. */
};
extern const struct program program_sessions, program_pipelines, program_logins, program_transactions, program_blocking,
    program_subscriptions, program_tracking, program_locks, program_workflows, program_quotas, program_settings;

/* Pauses for a random time. False: the run is ending. */
bool program_goes_on(void);
/* Faults may still begin. */
bool program_has_faults(void);
/* The cluster has healed, and no more faults will come. A minority of the nodes may be down. */
bool program_is_calm(void);
/* Call this for each operation that has succeeded. A program must make progress while the cluster is calm. */
void program_progresses(const struct program *p);
/* "HOST:PORT" of the node with this index, and the list of all nodes. */
const char *program_node(int i);
const char *program_nodes(void);
/* That of the user `default`, or NULL. */
const char *program_password(void);
