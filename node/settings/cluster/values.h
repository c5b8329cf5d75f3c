/* values.h - the values of the cluster's settings, in a map (store/codec/settings_map.h) with these keys:
 *
 *     value.NAME              the value, as config_format() writes it; without the key, the default applies
 *     source.NAME             who changed it last, for people; it stays when the value is unset
 *     node.ID                 how often the keys below have changed
 *     node.ID.NAME            the value that the node's own settings gave last (edits.h)
 *     node.ID.missing.NAME    they no longer give it
 *     node.ID.missed.NAME.X   another node's edit to the value with the hash X, while this node was away
 *     node.ID.lacks.NAME      the node cannot enforce this requirement
 *     node.ID.refused         the hash of a password that its settings gave without effect
 *     node.ID.previous        the hash of the password that they gave before the last one
 *     node.ID.replaced        that password was valid until their edit
 *     revoked.HASH            a former password
 *
 * The password is the value of requirepass_hash. It applies while the user default has no password of its own. */
#pragma once
#include "node/settings/config.h"
#include "store/codec/settings_map.h"

#define SETTINGS_PASSWORD "requirepass_hash"
#define SOURCE_NODE "the settings of node "
#define SOURCE_INHERITED "another node"
#define SOURCE_UPGRADE "the upgrade to feature level 7"

struct settings_key {
    char text[96];
};

/* The result lives until the end of the enclosing expression. */
#define SETTINGS_KEY(...) bytes_of_text(settings_key(__VA_ARGS__).text)
[[gnu::format(printf, 1, 2)]] struct settings_key settings_key(const char *format, ...);

/* Copies the value of a key. Returns false, and an empty text, if the map lacks the key. */
bool cluster_map_text(struct bytes map, struct bytes key, char ret[CONFIG_VALUE_BYTES]);
/* The node whose settings this key records, or 0. */
uint64_t cluster_map_node_of(struct bytes key);

/* Iterates over the settings that have values in a map. Begin with nullptr. Returns nullptr after the last one. */
const struct config_setting *cluster_setting_next(const struct config_setting *setting);

/* Returns false, and the default, if the map has no value. */
bool cluster_value(struct bytes map, const struct config_setting *setting, char ret[CONFIG_VALUE_BYTES]);
/* Empty if nobody has ever set it. */
struct bytes cluster_source(struct bytes map, const struct config_setting *setting);
void cluster_value_put(struct buf *map, const struct config_setting *setting, const char *value, const char *source);
/* Writes all values into the running settings. Limits that depend on each other are raised until they fit. */
void cluster_values_apply(struct bytes map, struct config *ret);
/* The ID of a node that cannot enforce this value, or 0. */
uint64_t cluster_value_blocker(struct bytes map, const struct config_setting *setting, const char *value);

/* Returns the position of the value that prevails when nodes disagree (enum setting_owner). The earliest wins a tie. */
size_t cluster_value_choose(const struct config_setting *setting, const char *const *values, size_t n);
/* Takes a value from another node if the map has never had one, or if it prevails over the map's. */
void cluster_value_inherit(struct buf *map, const struct config_setting *setting, const char *value);
/* The same for the lines "name = value" of a policy, which version 0.6 keeps in files, backups and frames. */
void cluster_values_inherit_policy(struct buf *map, const char *policy);
/* Appends the policy that corresponds to the map. */
void cluster_values_format_policy(struct bytes map, struct buf *ret);
