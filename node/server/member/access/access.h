/* access.h - what a node requires of its clients: the users, the password and TLS requirements (protection.h), and the
 * policy (node/settings/policy.h). A node inherits from its cluster what its own settings lack. Loop thread. */
#pragma once
#include "node/server/joining/protection.h"
#include "node/server/member/node.h"
#include "node/settings/policy.h"

/* False while the node has lost its users, lacks changes that a peer had when their link came up, or does not know
 * the cluster's password yet. */
bool node_knows_users(const struct node *n);
/* The running settings, and the hash of their requirepass or "". Call before the loop runs, and after each change. */
void node_set_access(struct node *n, struct config *running, const char *hash);
/* The node writes the policy that it inherits into `running`, which is borrowed until a call with NULL. */
void node_follow_settings(struct node *n, struct config *running);
/* The value of a setting of the policy that this node enforces. Returns true if the setting is inherited. */
bool node_policy_value(const struct node *n, const struct config *running, const struct config_setting *setting,
                       char ret[POLICY_VALUE_MAX]);
/* An inherited setting that this node cannot enforce, or NULL. */
const char *node_unenforced_policy(struct node *n, const struct config *running);
/* The requirements (enum protection_flag) that this node enforces although its settings lack them. */
unsigned node_inherited(const struct node *n);
/* The hash of an inherited password; "" while it is not known; NULL if none is inherited. */
const char *node_inherited_password(const struct node *n);
/* The setting without which this node cannot meet its cluster's requirements, and serves no client; or NULL. */
const char *node_missing_setting(const struct node *n);
/* With PROTECT_CLIENT_CERTS inherited: TLS clients that connected later showed a certificate. UINT64_MAX: none did. */
uint64_t node_asks_certificates_since_ms(const struct node *n);
