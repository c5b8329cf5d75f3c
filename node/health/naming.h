/* naming.h - how messages refer to a node. A node ID does not identify a machine: after a replacement, node 5 may run
 * on the host n3. So a name always includes an address, and never has the form "n5". */
#pragma once
#include <stdint.h>

#define NODE_NAME_MAX 300
#define START_ADVICE_MAX 720

struct report;

struct node_name {
    char text[NODE_NAME_MAX];
};

struct start_advice {
    char text[START_ADVICE_MAX];
};

/* "node 5 (n3:7401)". Without an address, which may be NULL or empty: "node 5". For the ID 0: the address alone. */
struct node_name node_name(int64_t id, const char *address);
/* Returns the client address if it identifies a host, and otherwise the peer address, which is always known. */
const char *member_address(const char *client_address, const char *peer_address);
/* The name of a member or node of the report, even if it is down or has never been reached. */
struct node_name report_name(const struct report *r, int64_t id);
/* "start node 5 on the host n3 (...)", with the command for a cluster that `holdfast setup` has installed. `address` is
 * the client address of a node whose ID is unknown (0), and is otherwise ignored. */
struct start_advice report_start_advice(const struct report *r, int64_t id, const char *address);
/* Gives IDs to the nodes that did not respond, where the member list allows that. Call it before report_conclude(). */
void report_identify_silent(struct report *r);
/* Fills in the name of each node. report_conclude() calls this function. */
void report_name_nodes(struct report *r);
