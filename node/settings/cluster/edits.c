/* edits.c - see edits.h. */
#include "node/settings/cluster/edits.h"
#include "node/settings/config_internal.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

/* One setting of one node. */
struct line {
    const struct config_setting *setting;
    bool is_given, was_given, was_missing;
    char value[CONFIG_VALUE_BYTES], last[CONFIG_VALUE_BYTES];
    struct settings_key last_key, missing_key;
};

static void read_line(const struct edits *e, struct bytes map, const struct config_setting *setting, struct line *ret)
{
    ret->setting = setting;
    ret->last_key = settings_key("node.%" PRIu64 ".%s", e->node, setting->name);
    ret->missing_key = settings_key("node.%" PRIu64 ".missing.%s", e->node, setting->name);
    ret->is_given = cluster_map_text(e->given, bytes_of_text(setting->name), ret->value);
    ret->was_given = cluster_map_text(map, bytes_of_text(ret->last_key.text), ret->last);
    ret->was_missing = settings_map_find(map, bytes_of_text(ret->missing_key.text), nullptr);
}

static bool is_password(const struct config_setting *setting)
{
    return strcmp(setting->name, SETTINGS_PASSWORD) == 0;
}

static void put_value(const struct edits *e, struct buf *map, const struct line *l)
{
    char now[CONFIG_VALUE_BYTES];
    if (!cluster_value(buf_bytes(map), l->setting, now) || strcmp(now, l->value) != 0)
        cluster_value_put(map, l->setting, l->value, settings_key(SOURCE_NODE "%" PRIu64, e->node).text);
}

/* ---- The password ---- */

bool edits_password_is_valid(struct bytes map, const struct user *default_user, const char *hash)
{
    char standing[CONFIG_VALUE_BYTES];
    if (strlen(hash) != USER_HASH_CHARS)
        return false;
    if (!default_user->nopass)
        return user_has_hash(default_user, bytes_of_text(hash));
    return cluster_map_text(map, bytes_of_text("value." SETTINGS_PASSWORD), standing) && strcmp(standing, hash) == 0;
}

static struct settings_key revoked_key(const char *hash)
{
    return settings_key(SETTINGS_REVOKED "%.*s", SETTINGS_REVOKED_CHARS, hash);
}

static bool is_revoked(struct bytes map, const char *hash)
{
    return settings_map_find(map, bytes_of_text(revoked_key(hash).text), nullptr);
}

static bool is_given_by_another(const struct edits *e, struct bytes map, const char *hash)
{
    for (struct settings_entry entry; settings_map_next(&map, &entry);) {
        uint64_t node = cluster_map_node_of(entry.key);
        if (node != e->node && bytes_equal(entry.key, SETTINGS_KEY("node.%" PRIu64 "." SETTINGS_PASSWORD, node)) &&
            bytes_equal(entry.value, bytes_of_text(hash)))
            return true;
    }
    return false;
}

/* Only a file that has the current password can return to a former one. If the user default has passwords of its own,
 * that is limited to undoing the node's last edit before another node has followed, as after a half-written file. */
static bool may_return(const struct edits *e, struct bytes map, const struct line *l, const char *standing)
{
    char replaced[CONFIG_VALUE_BYTES];
    if (e->default_user->nopass)
        return standing[0] == '\0' || strcmp(l->last, standing) == 0;
    cluster_map_text(map, SETTINGS_KEY("node.%" PRIu64 ".previous", e->node), replaced);
    return strcmp(replaced, l->value) == 0 && edits_password_is_valid(map, e->default_user, l->last) &&
           settings_map_find(map, SETTINGS_KEY("node.%" PRIu64 ".replaced", e->node), nullptr) &&
           !is_given_by_another(e, map, l->last);
}

static bool is_outdated(const struct edits *e, struct bytes map, const struct line *l, const char *standing)
{
    return (strcmp(l->value, standing) == 0 || is_revoked(map, l->value)) && !may_return(e, map, l, standing);
}

static void note_previous(const struct edits *e, struct buf *map, const struct line *l)
{
    struct settings_key replaced = settings_key("node.%" PRIu64 ".replaced", e->node);
    if (e->new_password[0] != '\0' && edits_password_is_valid(buf_bytes(map), e->default_user, l->last))
        settings_map_put(map, bytes_of_text(replaced.text), bytes_of_text(""));
    else
        settings_map_remove(map, bytes_of_text(replaced.text));
    settings_map_put(map, SETTINGS_KEY("node.%" PRIu64 ".previous", e->node), bytes_of_text(l->last));
}

static void take_password(struct edits *e, struct buf *map, const struct line *l, bool is_edit)
{
    char standing[CONFIG_VALUE_BYTES];
    cluster_value(buf_bytes(map), l->setting, standing);
    is_edit = is_edit && strcmp(l->last, EDITS_UNKNOWN_PASSWORD) != 0;
    if (is_edit && !edits_password_is_valid(buf_bytes(map), e->default_user, l->value)) {
        bool is_stored = !e->default_user->nopass;
        if (is_outdated(e, buf_bytes(map), l, standing) || (is_stored && e->mode == EDITS_LOCAL)) {
            settings_map_put(map, SETTINGS_KEY("node.%" PRIu64 ".refused", e->node), bytes_of_text(l->value));
            return;
        }
        if (is_stored)
            memcpy(e->new_password, l->value, sizeof e->new_password);
    }
    if (is_edit && l->was_given && strcmp(l->last, l->value) != 0)
        note_previous(e, map, l);
    if (standing[0] != '\0' && strcmp(standing, l->value) != 0)
        settings_map_put(map, bytes_of_text(revoked_key(standing).text), bytes_of_text(""));
    put_value(e, map, l);
}

/* ---- Taking edits ---- */

/* A file that was damaged and then restored has not been edited. But its line applies again if it was unset. */
static bool is_edited(struct bytes map, const struct line *l)
{
    char now[CONFIG_VALUE_BYTES];
    return !l->was_given || strcmp(l->value, l->last) != 0 || (l->was_missing && !cluster_value(map, l->setting, now));
}

static struct settings_key missed_key(uint64_t node, const struct config_setting *setting, const char *value)
{
    return settings_key("node.%" PRIu64 ".missed.%s.%08" PRIx32, node, setting->name,
                        (uint32_t)XXH3_64bits(value, strlen(value)));
}

void edits_note_missed(uint64_t node, struct bytes before, struct buf *after)
{
    char old[CONFIG_VALUE_BYTES];
    char now[CONFIG_VALUE_BYTES];
    if (!settings_map_find(before, SETTINGS_KEY("node.%" PRIu64, node), nullptr) ||
        bytes_equal(before, buf_bytes(after)))
        return;
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        cluster_value(before, s, old);
        cluster_value(buf_bytes(after), s, now);
        if (strcmp(old, now) != 0 && !is_password(s))
            settings_map_put(after, bytes_of_text(missed_key(node, s, now).text), bytes_of_text(""));
    }
}

static void forget_missed(const struct edits *e, struct bytes before, struct buf *map)
{
    struct settings_key prefix = settings_key("node.%" PRIu64 ".missed.", e->node);
    for (struct settings_entry entry; settings_map_next(&before, &entry);)
        if (bytes_begin(entry.key, prefix.text))
            settings_map_remove(map, entry.key);
}

static void take_line(struct edits *e, struct buf *map, const struct line *l, bool is_known)
{
    if (!l->is_given) {
        if (l->was_given)
            settings_map_put(map, bytes_of_text(l->missing_key.text), bytes_of_text(""));
        return;
    }
    bool applies = is_known ? is_edited(buf_bytes(map), l) : cluster_source(buf_bytes(map), l->setting).len == 0;
    applies = applies && !settings_map_find(buf_bytes(map),
                                            bytes_of_text(missed_key(e->node, l->setting, l->value).text), nullptr);
    if (applies && e->mode == EDITS_SHARED && cluster_value_blocker(buf_bytes(map), l->setting, l->value) != 0)
        return;
    if (applies && is_password(l->setting))
        take_password(e, map, l, is_known);
    else if (applies)
        put_value(e, map, l);
    settings_map_put(map, bytes_of_text(l->last_key.text), bytes_of_text(l->value));
    settings_map_remove(map, bytes_of_text(l->missing_key.text));
}

static void take_lack(const struct edits *e, struct buf *map, const struct config_setting *setting)
{
    struct settings_key key = settings_key("node.%" PRIu64 ".lacks.%s", e->node, setting->name);
    if (settings_map_find(e->given, SETTINGS_KEY("lacks.%s", setting->name), nullptr))
        settings_map_put(map, bytes_of_text(key.text), bytes_of_text(""));
    else
        settings_map_remove(map, bytes_of_text(key.text));
}

void edits_take(struct edits *e, struct buf *map)
{
    struct line l;
    char count[CONFIG_VALUE_BYTES];
    struct buf before = {0};
    struct settings_key count_key = settings_key("node.%" PRIu64, e->node);
    bool is_known = cluster_map_text(buf_bytes(map), bytes_of_text(count_key.text), count);
    buf_append(&before, map->base, map->len);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        take_lack(e, map, s);
        read_line(e, buf_bytes(map), s, &l);
        take_line(e, map, &l, is_known);
    }
    forget_missed(e, buf_bytes(&before), map);
    if (!is_known || !bytes_equal(buf_bytes(&before), buf_bytes(map)))
        settings_map_put(map, bytes_of_text(count_key.text), SETTINGS_KEY("%llu", strtoull(count, nullptr, 10) + 1));
    map->failed |= before.failed;
    buf_release(&before);
}

/* ---- Reporting ---- */

/* After a rotation, the files need not follow, so a password that is known to be a former one agrees. */
static enum edit_state compare_password(const struct edits *e, struct bytes map, const struct line *l)
{
    char other[CONFIG_VALUE_BYTES];
    bool is_valid = edits_password_is_valid(map, e->default_user, l->value);
    cluster_map_text(map, SETTINGS_KEY("node.%" PRIu64 ".%s", e->node, is_valid ? "previous" : "refused"), other);
    if (is_valid)
        return strcmp(other, l->value) != 0 && edits_password_is_valid(map, e->default_user, other) ? EDIT_PARTIAL
                                                                                                    : EDIT_AGREES;
    if (e->default_user->nopass || strcmp(other, l->value) == 0)
        return EDIT_DIFFERS;
    return is_revoked(map, l->value) ? EDIT_AGREES : EDIT_UNKNOWN;
}

/* Does the cluster have a value only because a line that is now missing gave it? */
static bool is_kept(const struct edits *e, struct bytes map, const struct line *l, const char *now)
{
    char fallback[CONFIG_VALUE_BYTES];
    if (!l->was_given || strcmp(l->last, now) != 0 || (is_password(l->setting) && !e->default_user->nopass))
        return false;
    cluster_value(bytes_of_text(""), l->setting, fallback);
    return strcmp(now, fallback) != 0 && bytes_begin(cluster_source(map, l->setting), SOURCE_NODE);
}

enum edit_state edits_compare(const struct edits *e, struct bytes map, const struct config_setting *setting)
{
    struct line l;
    char now[CONFIG_VALUE_BYTES];
    read_line(e, map, setting, &l);
    cluster_value(map, setting, now);
    if (!l.is_given)
        return is_kept(e, map, &l, now) ? EDIT_REMOVED : EDIT_AGREES;
    if (is_password(setting))
        return compare_password(e, map, &l);
    if (strcmp(l.value, now) == 0 || (setting->type == SETTING_PATH && l.value[0] != '\0'))
        return EDIT_AGREES;
    return is_edited(map, &l) && cluster_value_blocker(map, setting, l.value) != 0 ? EDIT_WAITS : EDIT_DIFFERS;
}
