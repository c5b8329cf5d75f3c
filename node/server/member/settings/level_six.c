/* level_six.c - what a node needs only below feature level 7: inheriting settings from peers, and the files and the
 * frame PEER_PROTECTION of version 0.6. The files stay until the level has risen, so that the node can return. */
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "node/settings/cluster/protection.h"
#include "store/base/file.h"
#include "store/base/hex.h"
#include "store/base/little.h"
#include "store/base/minmax.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <unistd.h>

enum { AT_OWN = 0, AT_REQUIRED = 4, AT_USERS = 8, AT_HASH = 16, AT_POLICY = AT_HASH + USER_HASH_CHARS };

static void inherit_all(struct buf *map, struct bytes from)
{
    char value[CONFIG_VALUE_BYTES];
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;)
        if (cluster_value(from, s, value))
            cluster_value_inherit(map, s, value);
}

static uint32_t flags_of(struct bytes map, char ret_hash[CONFIG_VALUE_BYTES])
{
    char value[CONFIG_VALUE_BYTES];
    cluster_value(map, config_setting_named(SETTINGS_PASSWORD), ret_hash);
    uint32_t flags = ret_hash[0] != '\0';
    for (size_t i = 1; i < PROTECTIONS; i++)
        if (cluster_value(map, config_setting_named(protection_settings[i]), value) && strcmp(value, "yes") == 0)
            flags |= 1u << i;
    return flags;
}

/* ---- Files ---- */

/* A password that is edited during the upgrade then counts as an edit. */
static void note_last_password(struct node *n, struct bytes old)
{
    char hash[CONFIG_VALUE_BYTES];
    char own[CONFIG_VALUE_BYTES];
    if (!cluster_value(old, config_setting_named(SETTINGS_PASSWORD), hash) ||
        !cluster_map_text(buf_bytes(&n->settings->given), bytes_of_text(SETTINGS_PASSWORD), own) ||
        strcmp(own, hash) == 0)
        return;
    settings_map_put(&n->settings->map, SETTINGS_KEY("node.%" PRIu64, n->cluster.id), bytes_of_text("1"));
    settings_map_put(&n->settings->map, SETTINGS_KEY("node.%" PRIu64 "." SETTINGS_PASSWORD, n->cluster.id),
                     bytes_of_text(hash));
}

int settings_import_old_files(struct node *n, char error[256])
{
    struct user user;
    struct buf old = {0};
    bool is_read = protection_inherit_files(&old, n->config.data_dir) && !old.failed;
    if (!is_read) {
        snprintf(error, 256,
                 "cannot read the file 'protection' or 'inherited'; give this node the password and the TLS, "
                 "quota, audit and web settings of the other members, then delete both files");
    } else if (old.len > 0) {
        struct edits own = settings_own_edits(n, &user);
        note_last_password(n, buf_bytes(&old));
        edits_take(&own, &n->settings->map);
        inherit_all(&n->settings->map, buf_bytes(&old));
    }
    buf_release(&old);
    return is_read ? 0 : NODE_EXIT_DATA_DIR;
}

static bool write_old_file(const struct node *n, const char *name, struct bytes text)
{
    char path[NODE_PATH_BYTES];
    node_path_in(n, name, path);
    return file_replace(path, text, 0600);
}

static bool has_inherited(struct bytes map)
{
    for (struct settings_entry e; settings_map_next(&map, &e);)
        if (bytes_is_word(e.value, SOURCE_INHERITED))
            return true;
    return false;
}

bool settings_write_old_files(const struct node *n, struct bytes map)
{
    char hash[CONFIG_VALUE_BYTES];
    struct buf policy = {0};
    if (!has_inherited(map))
        return true;
    unsigned flags = flags_of(map, hash);
    cluster_values_format_policy(map, &policy);
    bool is_written = !policy.failed && write_old_file(n, "protection", SETTINGS_KEY("%u %s\n", flags, hash)) &&
                      write_old_file(n, "inherited", buf_bytes(&policy));
    buf_release(&policy);
    return is_written;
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
    char hash[CONFIG_VALUE_BYTES];
    uint8_t head[AT_POLICY] = {0};
    if (node_settings_are_shared(n))
        return;
    uint32_t flags = flags_of(node_settings_map(n), hash);
    bool inherits_password =
        !settings_map_find(buf_bytes(&n->settings->given), bytes_of_text(SETTINGS_PASSWORD), nullptr);
    little_put_u32(head + AT_OWN, inherits_password ? flags & ~1u : flags);
    little_put_u32(head + AT_REQUIRED, flags);
    little_put_u64(head + AT_USERS, store_users_version(n->cluster.store));
    memcpy(head + AT_HASH, hash, strlen(hash));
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
    protection_inherit(&p->map, little_u32(frame.base + AT_REQUIRED), hash);
    cluster_values_inherit_policy(&p->map, policy);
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
    if (n->settings->is_new)
        inherit_all(map, buf_bytes(&p->map));
    follow_password(n, map);
}

/* ---- The rise ---- */

uint64_t node_settings_blocker(const struct node *n, const char **ret_setting)
{
    char value[CONFIG_VALUE_BYTES];
    for (size_t i = 1; i < PROTECTIONS && !node_settings_are_shared(n); i++) {
        const struct config_setting *setting = config_setting_named(protection_settings[i]);
        bool is_required = false;
        uint64_t blocker = 0;
        for (size_t k = 0; k <= REPLICA_MEMBERS_MAX; k++) {
            struct bytes map = k < REPLICA_MEMBERS_MAX ? buf_bytes(&n->settings->peers[k].map) : node_settings_map(n);
            is_required |= map.len > 0 && cluster_value(map, setting, value) && strcmp(value, "yes") == 0;
            blocker = MAX(blocker, cluster_value_blocker(map, setting, "yes"));
        }
        *ret_setting = protection_settings[i];
        if (is_required && blocker != 0)
            return blocker;
    }
    return 0;
}

bool node_may_have_missed_rise(const struct node *n)
{
    return n->cluster.levels.own >= LEVEL_SEVENTH && replica_leader(n->cluster.replica) == 0;
}
