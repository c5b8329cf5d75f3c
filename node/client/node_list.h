/* node_list.h - the nodes that one connection may use, and the order in which it tries them. Copied by assignment. */
#pragma once
#include "node/client/address.h"

#define NODE_LIST_MAX (3 * CLIENT_NODES_MAX) /* The listed nodes, those of a changed profile, and the members. */

struct known_node {
    struct address address;
    bool is_listed;     /* Configured at the start, or added by the caller. Such a node is never dropped. */
    bool is_configured; /* Listed, or in the current profile. Any other node was learned from the cluster. */
    bool is_member;     /* In the latest member list. */
    bool is_alias;      /* No member advertises this address, but a member has replied there. */
    int64_t shun_ms;    /* The node has failed, and is not followed as a leader before this time. */
    int64_t skip_ms;    /* A learned node was unreachable, and is not tried before this time. */
};

struct node_list {
    struct known_node all[NODE_LIST_MAX]; /* A node keeps its index. Some slots below n can be free. */
    int n;
    int listed[CLIENT_NODES_MAX]; /* Indexes into `all`. */
    int n_listed;
    bool allows_learned; /* The current request may go to a learned node. */
    int n_misses;        /* Nodes tried since the last success. */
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
/* The node to try after this one. Every member is tried once before any address that is no longer a member's. */
int node_list_next(struct node_list *l, int node, int64_t now_ms);
/* Looks up all names at once, so that a failover finds their addresses ready. True if the first lookup of a configured
 * name is in progress. */
bool node_list_start_lookups(const struct node_list *l);
