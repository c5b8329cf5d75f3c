/* identity.h - which node of which cluster this is, and at which peer address the other nodes find it. Loop thread. */
#pragma once
#include "node/server/member/node.h"
#include "raft/link/frames.h"

/* Determines the node and the cluster of the data directory, and sets node_id in the settings. */
int node_find_identity(struct node *n, char error[CONFIG_ERROR_MAX]);
/* Checks that the certificate identifies this node. */
int node_check_certificate(const struct node *n, char error[256]);
/* After cluster_open(): checks for members in the settings that were never added. Such nodes would bootstrap a
 * separate cluster. */
int node_check_members(const struct node *n, char error[256]);
/* Do the settings, the certificate and the data directory agree on which node this is? As node_open() decides it, but
 * without a change to the directory, which may be in use. Completes config->peer_listen, or empties it if only the Raft
 * log has it. The caller asks bootstrap_is_allowed() if *ret_needs_permit. 0, or an exit code and an error sentence. */
int node_check_identity(struct config *config, char error[CONFIG_ERROR_MAX], bool *ret_needs_permit);

/* After cluster_open(), before the links. */
void node_choose_place(struct node *n);
/* The address at which peers can reach this node, according to its settings. */
const char *node_own_place(const struct node *n);
/* Puts this node's address into a handshake, if the node has moved. */
void node_introduce(const struct node *n, struct frame_greeting *g);
/* Is this member a learner that has never connected? After a recovery, all other members are. */
bool node_awaits(void *ctx, uint64_t id);
/* Is the node with this ID reachable at this address? */
bool node_is_at(void *ctx, uint64_t id, const char *address);
/* A node's peer address in the settings, or NULL if they have none. */
const char *node_place_by_settings(void *ctx, uint64_t id);
/* Periodically, once the node knows its cluster: checks that the membership has its current address. */
void node_settle_place(struct node *n);
/* links_seek() */
bool node_seek(struct node *n, uint64_t id, const char *address);

/* other_clusters.c. The first two functions may end the process. */
void node_meet_other_cluster(void *ctx, const struct frame_greeting *g);
void node_exit_if_bootstrapping(struct node *n);
/* Returns 0, or an exit status with a message if this node has met a successor before. */
int node_check_superseded(const struct node *n, char error[256]);
/* True at startup, while the first dial to some member has no result. A successor may hold that address, so the node
 * does not vote yet. */
bool node_awaits_first_dials(const struct node *n);
