/* identity.h - which node of which cluster this is, and at which peer address the other nodes find it. Loop thread. */
#pragma once
#include "node/server/member/node.h"
#include "raft/link/frames.h"

/* Whose directory is this, and of which cluster? Fills in the config's node_id. */
int node_find_identity(struct node *n, char error[256]);
/* Is it the node that its peers will take it for? */
int node_check_certificate(const struct node *n, char error[256]);
/* After cluster_open(): do the settings name nodes that were never taken in? These would begin a cluster of their
 * own. */
int node_check_members(const struct node *n, char error[256]);
/* Do the settings, the certificate and the data directory agree on which node this is? As node_open() decides it, but
 * without a change to the directory, which may be in use. Completes config->peer_listen, or empties it if only the Raft
 * log has it. 0, or an exit code and an error sentence. */
int node_check_identity(struct config *config, char error[256]);

/* After cluster_open(), before the links. */
void node_choose_place(struct node *n);
/* Where it listens by its own setting, unless that is no place to be found at. */
const char *node_own_place(const struct node *n);
/* For a greeting: where this node is. */
void node_introduce(const struct node *n, struct frame_greeting *g);
/* Is it a learner that has never come? So are the other members of a cluster that was just recovered. */
bool node_awaits(void *ctx, uint64_t id);
/* Does that node answer there? */
bool node_is_at(void *ctx, uint64_t id, const char *address);
/* Where the settings say that a node is, for the links; NULL: they do not. */
const char *node_place_by_settings(void *ctx, uint64_t id);
/* Once this node knows its cluster: do the others look for it where it is? Now and then. */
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
