/* node.h - one node: its Raft replica, its state machine and the requests between them. Loop thread.
 *
 * This directory has the state that all parts of a node share. Each subdirectory is a module that uses only this
 * directory and the subdirectories before it:
 *
 *     identity/    which node of which cluster this is, and its peer address
 *     settings/    the cluster's settings, and what the node's own settings give to them
 *     backup/      snapshots, backups and exports
 *     peers/       the links to the other nodes, and the frames that are not Raft's
 *     status/      what it reports about itself
 *     lifecycle/   startup, the event loop, repair and shutdown */
#pragma once
#include "node/server/requests/requests.h"
#include "node/settings/config.h"
#include "raft/replica.h"
#include "store/codec/outcome.h"
#include "store/codec/user.h"
#include <uv.h>

#define NODE_MEMBERS_MAX 16

struct node;

/* Whom to ask when a script calls INFO or PUBSUB (struct script_node). */
void node_on_script_query(struct node *n,
                          void (*ask)(void *ctx, struct bytes rights, const struct bytes *args, size_t n,
                                      struct outcome_buf *out),
                          void *ctx);

struct requests *node_requests(const struct node *n);
struct cluster *node_cluster(struct node *n);
struct listeners *node_listeners(struct node *n);
struct member_changes *node_member_changes(const struct node *n);
bool node_caches_all(const struct node *n); /* store_caches_all() */
/* The running settings. Only settings/settings.h changes them while the node runs. */
const struct config *node_config(const struct node *n);
/* The loop's monotonic clock, as of this iteration. */
uint64_t node_now_ms(const struct node *n);
/* Call this between pieces of work that may add up to a long iteration. It sends heartbeats if they are overdue. */
void node_keep_alive(struct node *n);
/* The most time that a local command may take. Heartbeats continue during it. */
struct slice node_long_slice(struct node *n);

/* The feature level (store/codec/level.h), as far as this node has applied the log. */
unsigned node_level(const struct node *n);
/* The level at which to encode a request. It is at least LEVEL_SERVED, because no request is sent below that level. */
unsigned node_request_level(const struct node *n);
/* store_keeps_versions(), as far as this node has applied the log. */
bool node_keeps_versions(const struct node *n, unsigned database, const struct bytes *key);
/* The users as far as this node has applied the log: store_user(), store_each_user(). */
bool node_user(const struct node *n, struct bytes name, struct user *ret);
/* The user of the machine that has this node's certificate. It is an administrator while that node is a member, may
 * only look at the cluster before it joins, and is disabled afterward. node_user() finds a member's by its name. */
struct user node_machine_user(const struct node *n, uint64_t id);
/* Changes whenever the members do. */
uint64_t node_members_index(const struct node *n);
void node_each_user(const struct node *n, void (*each)(void *ctx, struct bytes name, const struct user *u), void *ctx);
bool node_has_several_users(const struct node *n);
/* isolation.h */
void node_set_isolated(struct node *n, bool is_isolated);
/* The highest ID of a peer that has been connected since startup. It grows when a node joins. */
uint64_t node_newest_peer(const struct node *n);
/* What the looks at the whole state file have found (scrubber.h); look now. False: no memory. */
const struct scrubber *node_scrubber(const struct node *n);
bool node_scrub(struct node *n);
/* Best guess of the replicated clock now. */
uint64_t node_clock_ms(const struct node *n);
/* The argument for the functions of manual_clock.h, or NULL if the node runs on the real clock. */
struct cluster *node_manual_clock(struct node *n);
