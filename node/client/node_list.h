/* node_list.h - the nodes that one connection may use. Copied by assignment. */
#pragma once
#include "node/client/address.h"

#define NODE_LIST_MAX (3 * CLIENT_NODES_MAX) /* The listed nodes, those of a changed profile, and the members. */

struct known_node {
    struct address address;
    bool is_listed;     /* Configured at the start, or added by the caller. Such a node is never dropped. */
    bool is_configured; /* Listed, or in the current profile. Any other node was learned from the cluster. */
    bool is_member;     /* In the latest member list. */
    bool is_alias;      /* A member has replied at this address, which it may not advertise. */
    int64_t shun_ms;    /* The node has failed, and is not preferred before this time. */
};

struct node_list {
    struct known_node all[NODE_LIST_MAX]; /* A node keeps its index. Some slots below n can be free. */
    int n;
    int listed[CLIENT_NODES_MAX]; /* Indexes into `all`. */
    int n_listed;
    bool allows_learned; /* The current request may go to a learned node. */
};

/* Appends a listed node. There must be fewer than CLIENT_NODES_MAX. */
void node_list_add(struct node_list *l, const struct address *address);
/* Replaces the nodes that are not listed. */
void node_list_update(struct node_list *l, const struct addresses *configured, const struct addresses *members);
/* Returns an index, or -1. */
int node_list_find(const struct node_list *l, const char *name);
bool node_list_is_usable(const struct node_list *l, int node);
int node_list_count_usable(const struct node_list *l);
int node_list_count_configured(const struct node_list *l);
/* A node is trusted if it is usable, and has not been shunned in the last second. */
void node_list_shun(struct node_list *l, int node);
bool node_list_is_trusted(const struct node_list *l, int node);
/* Looks up all names at once, so that a failover finds their addresses ready. True if the first lookup of a configured
 * name is in progress. */
bool node_list_start_lookups(const struct node_list *l);
