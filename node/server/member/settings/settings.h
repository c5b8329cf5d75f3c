/* settings.h - keeps the node's running settings, node_config(), in step with the cluster's. Loop thread.
 *
 * From feature level 7, the state holds the map of the cluster's settings (node/settings/cluster/values.h). A node's
 * state can lag or be lost, so nodes also send each other the map, and keep a copy in a file. The newest one applies.
 * Nodes report their own settings too, and the leader takes their edits into the log (edits.h).
 *
 * Below level 7, each node has a map of its own, which a new node fills from its peers. The entry that raises the level
 * merges these maps (merge.h). */
#pragma once
#include "node/server/member/node.h"
#include "node/settings/cluster/edits.h"

/* False while the node may lack users or settings that the cluster has. It must then admit no client. */
bool node_knows_users(const struct node *n);
/* The node's own password was edited, and the cluster has yet to replace the old one. */
bool node_awaits_password(const struct node *n);

/* The map as far as this node knows it, and whether it is the replicated one. */
struct bytes node_settings_map(const struct node *n);
bool node_settings_are_shared(const struct node *n);
/* The same with the node's own edits: what it enforces. */
struct bytes node_settings_enforced(const struct node *n);
/* Calls `each` for this node and for the connected peers, with what their own settings give. */
void node_each_settings(struct node *n, void (*each)(void *ctx, const struct edits *e), void *ctx);
/* This node or a connected peer whose own settings have a password, or 0. */
uint64_t node_giving_password(const struct node *n);
/* Appends the names of the settings that are in this state on this node, separated by commas. */
void node_list_edits(struct node *n, enum edit_state state, struct buf *ret);

/* The node's own settings have been read again. */
void node_take_own_settings(struct node *n, const struct config *own);
/* Changes live settings of the machine. The keys of the map are their names, and the values are valid. */
void node_set_machine_settings(struct node *n, struct bytes map, enum config_origin origin);
/* Only while the map is not shared. */
void node_patch_settings(struct node *n, struct bytes patch);
/* `changed` is called whenever the running settings may have changed. It may be nullptr. */
void node_on_settings(struct node *n, void (*changed)(void *ctx), void *ctx);

/* Below feature level 7: a node that cannot enforce another's requirement, which keeps the level from rising; or 0. */
uint64_t node_settings_blocker(const struct node *n, const char **ret_setting);
/* Below feature level 7: could the level have risen without this node's knowledge? Its own map would then be lost. */
bool node_may_have_missed_rise(const struct node *n);

/* A setting of the cluster that this node cannot enforce, or nullptr. */
const char *node_unenforced_setting(struct node *n);
/* The setting without which this node cannot meet the cluster's requirements, and serves no client; or nullptr. */
const char *node_missing_setting(const struct node *n);

/* What the last reload has left undone. */
struct reload_outcome {
    bool has_failed;
    char needs_restart[1536]; /* Names, separated by ", ". */
};
struct reload_outcome *node_reload_outcome(struct node *n);
