/* merge.c - see merge.h. */
#include "node/settings/cluster/merge.h"
#include <assert.h>

static void copy_records(const struct merge_member *m, struct buf *ret)
{
    struct bytes rest = m->map;
    for (struct settings_entry e; settings_map_next(&rest, &e);)
        if (cluster_map_node_of(e.key) == m->id || bytes_begin(e.key, SETTINGS_REVOKED))
            settings_map_put(ret, e.key, e.value);
}

/* The member that has given the value itself names the best source. */
static struct bytes source_of(const struct config_setting *setting, const char *value,
                              const struct merge_member *members, size_t n)
{
    char own[CONFIG_VALUE_BYTES];
    for (const struct merge_member *m = members; m < members + n; m++) {
        struct bytes source = cluster_source(m->map, setting);
        if (cluster_value(m->map, setting, own) && strcmp(own, value) == 0 && !bytes_is_word(source, SOURCE_INHERITED))
            return source;
    }
    return bytes_of_text(SOURCE_UPGRADE);
}

static bool merge_setting(const struct config_setting *setting, const struct merge_member *members, size_t n,
                          struct buf *ret)
{
    char texts[CONFIG_MEMBERS_MAX][CONFIG_VALUE_BYTES];
    const char *values[CONFIG_MEMBERS_MAX];
    size_t n_values = 0;
    bool is_set_anywhere = false;
    for (size_t i = 0; i < n; i++) {
        bool is_set = cluster_value(members[i].map, setting, texts[i]);
        is_set_anywhere |= is_set;
        if (is_set || !members[i].is_new)
            values[n_values++] = texts[i];
    }
    if (!is_set_anywhere)
        return true;
    const char *value = values[cluster_value_choose(setting, values, n_values)];
    settings_map_put(ret, SETTINGS_KEY("value.%s", config_setting_name(setting)), bytes_of_text(value));
    settings_map_put(ret, SETTINGS_KEY("source.%s", config_setting_name(setting)),
                     source_of(setting, value, members, n));
    return cluster_value_blocker(buf_bytes(ret), setting, value) == 0;
}

bool merge_maps(const struct merge_member *members, size_t n, struct buf *ret)
{
    assert(n <= CONFIG_MEMBERS_MAX);
    for (size_t i = 0; i < n; i++)
        copy_records(&members[i], ret);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;)
        if (!merge_setting(s, members, n, ret))
            return false;
    return !ret->failed;
}
