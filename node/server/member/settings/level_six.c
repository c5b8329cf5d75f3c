/* level_six.c - what a node needs only below feature level 7: inheriting settings from peers, and the files and the
 * frame PEER_PROTECTION of version 0.6. The files stay until the level has risen, so that the node can return. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "store/base/hex.h"
#include "store/base/little.h"
#include "store/base/minmax.h"
#include "store/base/text_file.h"
#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Each has the flag 1 << i in the file `protection` and in the frame. */
static const char *const requirements[] = {SETTINGS_PASSWORD, "tls_only", "tls_client_certs", "metrics_tls",
                                           "peer_auth_required"};
enum { AT_OWN = 0, AT_REQUIRED = 4, AT_USERS = 8, AT_HASH = 16, AT_POLICY = AT_HASH + USER_HASH_CHARS };
constexpr size_t POLICY_BYTES = 8192;

/* If the hash of a required password is not known, the node takes one that no password has. */
static void inherit_protection(struct buf *map, unsigned long flags, const char *hash, const char *policy)
{
    char password[USER_HASH_CHARS + 1];
    snprintf(password, sizeof password, "%s", hash);
    if (strspn(password, HEX_DIGITS) != USER_HASH_CHARS)
        memset(password, '0', USER_HASH_CHARS);
    password[USER_HASH_CHARS] = '\0';
    for (size_t i = 0; i < countof(requirements); i++)
        if ((flags & 1u << i) != 0)
            cluster_value_inherit(map, config_setting_named(requirements[i]), i == 0 ? password : "yes");
    cluster_values_inherit_policy(map, policy);
}

/* ---- Files ---- */

static bool read_old_file(const struct node *n, const char *name, char ret[POLICY_BYTES])
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, name, path);
    return text_file_read_state(path, ret, POLICY_BYTES) || errno == ENOENT;
}

int settings_import_old_files(struct node *n, char error[256])
{
    char protection[POLICY_BYTES];
    char inherited[POLICY_BYTES];
    char *hash = protection;
    struct user user;
    bool is_read = read_old_file(n, "protection", protection) && read_old_file(n, "inherited", inherited);
    unsigned long flags = strtoul(protection, &hash, 10);
    if (!is_read || (protection[0] != '\0' && *hash != ' ')) {
        snprintf(error, 256,
                 "cannot read the file 'protection' or 'inherited'; give this node the password and the TLS, "
                 "quota, audit and web settings of the other members, then delete both files");
        return NODE_EXIT_DATA_DIR;
    }
    if (flags == 0 && inherited[0] == '\0')
        return 0;
    struct edits own = settings_own_edits(n, &user);
    edits_take(&own, &n->settings->map);
    inherit_protection(&n->settings->map, flags, hash + (*hash == ' '), inherited);
    return 0;
}

void settings_remove_old_files(struct node *n)
{
    static const char *const names[] = {"protection", "inherited", "policy"};
    char path[NODE_PATH_BYTES];
    for (size_t i = 0; i < countof(names); i++) {
        node_path_in(n, names[i], path);
        unlink(path);
    }
    n->settings->has_removed_old_files = true;
}

/* ---- The frame ---- */

/* A node of version 0.6 keeps a requirement while some peer reports it as its own. */
void settings_report_protection(struct node *n, uint64_t peer)
{
    struct buf frame = {0};
    char value[CONFIG_VALUE_BYTES];
    uint8_t head[AT_POLICY] = {0};
    uint32_t flags = n->config.requirepass_hash[0] != '\0';
    if (node_settings_are_shared(n))
        return;
    for (size_t i = 1; i < countof(requirements); i++)
        if (cluster_value(node_settings_map(n), config_setting_named(requirements[i]), value) &&
            strcmp(value, "yes") == 0)
            flags |= 1u << i;
    bool inherits_password =
        !settings_map_find(buf_bytes(&n->settings->given), bytes_of_text(SETTINGS_PASSWORD), nullptr);
    little_put_u32(head + AT_OWN, inherits_password ? flags & ~1u : flags);
    little_put_u32(head + AT_REQUIRED, flags);
    little_put_u64(head + AT_USERS, store_users_version(n->cluster.store));
    memcpy(head + AT_HASH, n->config.requirepass_hash, strlen(n->config.requirepass_hash));
    buf_append(&frame, head, sizeof head);
    cluster_values_format_policy(node_settings_map(n), &frame);
    if (!frame.failed)
        links_send(n->links, peer, PEER_PROTECTION, frame.base, frame.len, nullptr, 0);
    buf_release(&frame);
}

bool settings_read_protection(struct node *n, struct bytes frame, struct settings_peer *p)
{
    char hash[USER_HASH_CHARS + 1] = "";
    char policy[POLICY_BYTES];
    if (frame.len < AT_POLICY || (p->has_reported && !p->is_old))
        return false;
    memcpy(hash, frame.base + AT_HASH, USER_HASH_CHARS);
    snprintf(policy, sizeof policy, "%.*s", (int)(frame.len - AT_POLICY), frame.base + AT_POLICY);
    buf_release(&p->map);
    buf_release(&p->given);
    inherit_protection(&p->map, little_u32(frame.base + AT_REQUIRED), hash, policy);
    if ((little_u32(frame.base + AT_OWN) & 1) != 0 && strspn(hash, HEX_DIGITS) == USER_HASH_CHARS)
        settings_map_put(&p->given, bytes_of_text(SETTINGS_PASSWORD), bytes_of_text(hash));
    n->cluster.users_heard = MAX(n->cluster.users_heard, little_u64(frame.base + AT_USERS));
    p->is_old = true;
    p->has_reported = !p->map.failed && !p->given.failed;
    return p->has_reported;
}

/* ---- Inheriting ---- */

/* A node without a password of its own follows its peers to their new one, once none of them has the old one. */
static void follow_password(struct node *n, struct buf *map)
{
    const struct config_setting *setting = config_setting_named(SETTINGS_PASSWORD);
    char now[CONFIG_VALUE_BYTES];
    char given[CONFIG_VALUE_BYTES];
    char next[CONFIG_VALUE_BYTES] = "";
    cluster_value(buf_bytes(map), setting, now);
    if (settings_map_find(buf_bytes(&n->settings->given), bytes_of_text(SETTINGS_PASSWORD), nullptr))
        return;
    for (const struct settings_peer *p = n->settings->peers; p < n->settings->peers + REPLICA_MEMBERS_MAX; p++) {
        if (!cluster_map_text(buf_bytes(&p->given), bytes_of_text(SETTINGS_PASSWORD), given) ||
            !(links_linked(n->links, p->id) || links_half_linked(n->links, p->id)))
            continue;
        if (strcmp(given, now) == 0)
            return;
        memcpy(next, given, strlen(given) + 1);
    }
    bool was_unset = now[0] == '\0' && cluster_source(buf_bytes(map), setting).len > 0;
    if (next[0] != '\0' && !was_unset && (now[0] != '\0' || !n->caught_up))
        cluster_value_put(map, setting, next, SOURCE_INHERITED);
}

void settings_inherit(struct node *n, const struct settings_peer *p, struct buf *map)
{
    char value[CONFIG_VALUE_BYTES];
    for (const struct config_setting *s = nullptr; n->settings->is_new && (s = cluster_setting_next(s)) != nullptr;)
        if (cluster_value(buf_bytes(&p->map), s, value))
            cluster_value_inherit(map, s, value);
    follow_password(n, map);
}
