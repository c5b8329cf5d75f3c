/* carried_settings.c - see carried_settings.h. */
#include "node/cli/recover/carried_settings.h"
#include "node/cli/transfer/backup_settings.h"
#include "node/settings/cluster/copy_file.h"
#include "node/settings/cluster/edits.h"
#include "node/settings/cluster/merge.h"
#include "node/settings/cluster/protection.h"
#include "store/codec/level.h"
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>

/* ---- Reading the copies ---- */

struct reading {
    struct carried_settings *result;
    const struct plan *plan;
    bool has_shared_file;
    struct buf maps[CONFIG_MEMBERS_MAX]; /* Those from below feature level 7. */
    struct merge_member members[CONFIG_MEMBERS_MAX];
    size_t n;
};

static void note_trouble(struct reading *g, const struct remains *r, const char *why)
{
    snprintf(g->result->trouble, sizeof g->result->trouble, "%.120s: %.130s", r->path, why);
}

/* Takes over the map. A backup does not record the settings that its node had left at their defaults. */
static void offer(struct reading *g, const struct remains *r, uint64_t index, struct buf *map)
{
    if (map->failed)
        note_trouble(g, r, "out of memory");
    if (index > g->result->index && map->len > 0) {
        buf_release(&g->result->map);
        g->result->map = *map;
        g->result->index = index;
    } else if (index == 0 && g->n < CONFIG_MEMBERS_MAX) {
        for (size_t i = 0; i < PROTECTIONS; i++)
            settings_map_remove(map, SETTINGS_KEY("node.%" PRIu64 ".lacks.%s", r->node_id, protection_settings[i]));
        g->members[g->n] = (struct merge_member){r->node_id, buf_bytes(map), .is_new = !r->is_directory};
        g->maps[g->n++] = *map;
    } else {
        buf_release(map);
    }
}

/* As for a node, the files of version 0.6 count only without the newer file. */
static void read_directory(struct reading *g, const struct remains *r)
{
    struct settings_copy copy = {};
    uint64_t identity = plan_source(g->plan)->identity.value;
    if (settings_copy_read(r->path, &copy)) {
        if (copy.identity != 0 && identity != 0 && copy.identity != identity) {
            buf_release(&copy.map);
            return;
        }
    } else if (errno != ENOENT) {
        note_trouble(g, r, "its file '" SETTINGS_COPY_FILE "' is corrupt or unreadable");
    } else if (!protection_inherit_files(&copy.map, r->path) ||
               !protection_inherit_policy_file(&copy.map, r->path, "policy")) {
        note_trouble(g, r, "its file 'policy', 'protection' or 'inherited' is corrupt or unreadable");
    }
    g->has_shared_file |= copy.index != 0;
    offer(g, r, copy.index, &copy.map);
}

static void read_copy(struct reading *g, const struct remains *r)
{
    char error[256];
    struct buf map = {};
    bool is_shared = r->copy.level >= LEVEL_SEVENTH;
    if (r->is_directory && !r->is_joined)
        read_directory(g, r);
    if (!r->has_state || (is_shared ? r == g->plan->state : r->is_directory || r != plan_source(g->plan)))
        return;
    if (!backup_settings_read(r->state_path, error, &map))
        note_trouble(g, r, error);
    offer(g, r, is_shared ? r->copy.state.applied : 0, &map);
}

static bool state_has_latest(const struct carried_settings *c, const struct plan *p)
{
    return p->is_complete && !c->is_row_lost && p->state != nullptr && p->state->copy.level >= LEVEL_SEVENTH;
}

/* The source comes first, so it wins a tie. */
void carried_settings_read(struct carried_settings *c, const struct remains *all, size_t n, const struct plan *plan)
{
    struct reading g = {.result = c, .plan = plan};
    read_copy(&g, plan_source(plan));
    for (const struct remains *r = all; r < all + n; r++)
        if (r != plan_source(plan))
            read_copy(&g, r);
    if (g.has_shared_file || state_has_latest(c, plan))
        c->trouble[0] = '\0';
    if (c->index == 0 && !merge_maps(g.members, g.n, &c->map))
        note_trouble(&g, plan_source(plan), "the settings of the copies cannot be merged");
    while (g.n > 0)
        buf_release(&g.maps[--g.n]);
}

/* After the loss of the row, the state has only the later changes. */
void carried_settings_choose(struct carried_settings *c, struct store *s)
{
    if (store_level(s) < LEVEL_SEVENTH || c->index > store_applied(s) || (c->is_row_lost && c->map.len > 0))
        return;
    struct bytes map = store_settings(s);
    buf_release(&c->map);
    buf_append(&c->map, map.base, map.len);
}

/* ---- The new cluster's map ---- */

static bool is_dropped(const struct carried_settings *c, const struct config_setting *setting)
{
    return (c->is_clone && protection_stays_in_cluster(setting)) ||
           (c->forgets_users && config_setting_is_secret(setting));
}

static void copy_key(struct bytes from, struct bytes key, struct buf *to)
{
    struct bytes value;
    if (settings_map_find(from, key, &value))
        settings_map_put(to, key, value);
}

/* A node with a new ID probably has the settings of the old nodes. */
static uint64_t choose_record(struct bytes map, uint64_t node_id, uint64_t source_id)
{
    uint64_t chosen = 0;
    for (struct settings_entry e; settings_map_next(&map, &e);) {
        uint64_t id = cluster_map_node_of(e.key);
        if (id == node_id)
            return id;
        if (id != 0 && (chosen == 0 || id == source_id))
            chosen = id;
    }
    return chosen;
}

/* Only a line that the cluster has overridden needs a record, so that the same line does not undo that change. Any
 * other line is an edit, and a new machine is not blamed for the lines that it lacks. */
static void copy_record(struct bytes old, const struct config_setting *setting, uint64_t from, uint64_t to,
                        struct buf *map)
{
    char value[CONFIG_VALUE_BYTES];
    char last[CONFIG_VALUE_BYTES];
    const char *name = config_setting_name(setting);
    cluster_value(old, setting, value);
    if (cluster_map_text(old, SETTINGS_KEY("node.%" PRIu64 ".%s", from, name), last) && strcmp(last, value) != 0 &&
        !settings_map_find(old, SETTINGS_KEY("node.%" PRIu64 ".missing.%s", from, name), nullptr))
        settings_map_put(map, SETTINGS_KEY("node.%" PRIu64 ".%s", to, name), bytes_of_text(last));
}

/* The map knows the first node, so that node's settings can override the old cluster's (edits.h). They never replace a
 * password that the user default has, which may be the one that the recovery has generated. */
bool carried_settings_adapt(struct carried_settings *c, struct store *s, uint64_t node_id, uint64_t source_id)
{
    struct user user;
    struct buf map = {.failed = c->map.failed};
    const struct bytes old = buf_bytes(&c->map);
    uint64_t recorded = choose_record(old, node_id, source_id);
    for (const struct config_setting *setting = nullptr; (setting = cluster_setting_next(setting)) != nullptr;) {
        if (is_dropped(c, setting))
            continue;
        copy_key(old, SETTINGS_KEY("value.%s", config_setting_name(setting)), &map);
        copy_key(old, SETTINGS_KEY("source.%s", config_setting_name(setting)), &map);
        copy_record(old, setting, recorded, node_id, &map);
    }
    struct bytes rest = old;
    for (struct settings_entry e; !c->is_clone && !c->forgets_users && settings_map_next(&rest, &e);)
        if (bytes_begin(e.key, SETTINGS_REVOKED))
            settings_map_put(&map, e.key, e.value);
    if (store_user(s, bytes_of_text(USER_DEFAULT), &user) && !user.nopass)
        settings_map_put(&map, SETTINGS_KEY("node.%" PRIu64 "." SETTINGS_PASSWORD, node_id),
                         bytes_of_text(EDITS_UNKNOWN_PASSWORD));
    settings_map_put(&map, SETTINGS_KEY("node.%" PRIu64, node_id), bytes_of_text("1"));
    buf_release(&c->map);
    c->map = map;
    return !map.failed;
}
