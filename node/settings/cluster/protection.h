/* protection.h - the password and the TLS and peer requirements, as version 0.6 keeps them in files and frames. */
#pragma once
#include "node/settings/cluster/values.h"

constexpr size_t POLICY_BYTES = 8192;
constexpr size_t PROTECTIONS = 5;
/* The names of the settings, the password first. Each has the flag 1 << i. */
extern const char *const protection_settings[PROTECTIONS];

/* The settings above, and audit_file. They need secrets or files on the machines, so neither a clone nor a restore
 * takes them to another cluster. */
bool protection_stays_in_cluster(const struct config_setting *setting);
/* As cluster_value_inherit(). If the hash of a required password is not known, the map gets one that no password has. */
void protection_inherit(struct buf *map, unsigned long flags, const char *hash);
/* The same for the file `protection`, and for the policy in the file `inherited`. Either may be missing. */
[[nodiscard]] bool protection_inherit_files(struct buf *map, const char *data_dir);
/* The same for another file with a policy. */
[[nodiscard]] bool protection_inherit_policy_file(struct buf *map, const char *data_dir, const char *name);
