/* values.c - see values.h. */
#include "node/settings/cluster/values.h"
#include "node/settings/config_internal.h"
#include "store/base/text_file.h"
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

struct settings_key settings_key(const char *format, ...)
{
    struct settings_key key;
    va_list args;
    va_start(args, format);
    vsnprintf(key.text, sizeof key.text, format, args);
    va_end(args);
    return key;
}

bool cluster_map_text(struct bytes map, struct bytes key, char ret[CONFIG_VALUE_BYTES])
{
    struct bytes value = bytes_of_text("");
    bool is_found = settings_map_find(map, key, &value);
    snprintf(ret, CONFIG_VALUE_BYTES, "%.*s", (int)value.len, value.base);
    return is_found;
}

uint64_t cluster_map_node_of(struct bytes key)
{
    if (!bytes_begin(key, "node."))
        return 0;
    return strtoull(settings_key("%.*s", (int)key.len, key.base).text + strlen("node."), nullptr, 10);
}

const struct config_setting *cluster_setting_next(const struct config_setting *setting)
{
    size_t i = setting == nullptr ? 0 : config_setting_index(setting) + 1;
    for (; (setting = config_setting_at(i)) != nullptr; i++)
        if (config_setting_is_shared(setting) && strcmp(setting->name, "requirepass") != 0)
            return setting;
    return nullptr;
}

bool cluster_value(struct bytes map, const struct config_setting *setting, char ret[CONFIG_VALUE_BYTES])
{
    if (cluster_map_text(map, SETTINGS_KEY("value.%s", setting->name), ret))
        return true;
    snprintf(ret, CONFIG_VALUE_BYTES, "%s", setting->fallback);
    config_normalize(setting, ret);
    return false;
}

struct bytes cluster_source(struct bytes map, const struct config_setting *setting)
{
    struct bytes source = bytes_of_text("");
    settings_map_find(map, SETTINGS_KEY("source.%s", setting->name), &source);
    return source;
}

void cluster_value_put(struct buf *map, const struct config_setting *setting, const char *value, const char *source)
{
    settings_map_put(map, SETTINGS_KEY("value.%s", setting->name), bytes_of_text(value));
    settings_map_put(map, SETTINGS_KEY("source.%s", setting->name), bytes_of_text(source));
}

/* Each change was valid where it was made, but two nodes may have changed related settings. */
void cluster_values_apply(struct bytes map, struct config *ret)
{
    char value[CONFIG_VALUE_BYTES];
    char ignored[CONFIG_ERROR_MAX];
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        ret->sources.origins[config_setting_index(s)] = cluster_value(map, s, value) ? ORIGIN_CLUSTER : ORIGIN_DEFAULT;
        config_set(ret, s, value, ignored);
    }
    config_raise_limits(ret);
}

uint64_t cluster_value_blocker(struct bytes map, const struct config_setting *setting, const char *value)
{
    struct settings_entry e;
    while (strcmp(value, "yes") == 0 && settings_map_next(&map, &e)) {
        uint64_t id = cluster_map_node_of(e.key);
        if (bytes_equal(e.key, SETTINGS_KEY("node.%" PRIu64 ".lacks.%s", id, setting->name)))
            return id;
    }
    return 0;
}

/* ---- Nodes that disagree ---- */

static uint64_t count_equal(const char *value, const char *const *values, size_t n)
{
    uint64_t count = 0;
    for (size_t i = 0; i < n; i++)
        count += strcmp(values[i], value) == 0;
    return count;
}

/* The value with the highest rank prevails. */
static uint64_t rank_of(const struct config_setting *setting, const char *value, const char *const *values, size_t n)
{
    uint64_t number = 0;
    if (!config_bytes_from_text(value, &number))
        number = strcmp(value, "yes") == 0;
    switch (setting->owner) {
    case CLUSTER_HIGHEST:
        return number;
    case CLUSTER_LOWEST:
        return UINT64_MAX - number;
    case CLUSTER_LOWEST_NONZERO:
        return number == 0 ? 0 : UINT64_MAX - number;
    default:
        return value[0] == '\0' ? 0 : count_equal(value, values, n);
    }
}

size_t cluster_value_choose(const struct config_setting *setting, const char *const *values, size_t n)
{
    size_t best = 0;
    for (size_t i = 1; i < n; i++)
        if (rank_of(setting, values[i], values, n) > rank_of(setting, values[best], values, n))
            best = i;
    return best;
}

void cluster_value_inherit(struct buf *map, const struct config_setting *setting, const char *value)
{
    char own[CONFIG_VALUE_BYTES];
    bool has_own = cluster_value(buf_bytes(map), setting, own);
    if (!has_own || cluster_value_choose(setting, (const char *[]){own, value}, 2) == 1)
        cluster_value_put(map, setting, value, SOURCE_INHERITED);
}

/* ---- The policy of version 0.6 ---- */

void cluster_values_inherit_policy(struct buf *map, const char *policy)
{
    char value[CONFIG_VALUE_BYTES];
    struct text_lines lines = {.rest = bytes_of_text(policy)};
    for (struct bytes line; text_lines_next(&lines, &line);) {
        const char *name = (const char *)line.base;
        const char *gap = memmem(name, line.len, " = ", strlen(" = "));
        const struct config_setting *s = gap != nullptr ? config_setting_find(name, (size_t)(gap - name)) : nullptr;
        if (s == nullptr || !config_setting_is_shared(s))
            continue;
        snprintf(value, sizeof value, "%.*s", (int)strcspn(gap + strlen(" = "), "\r\n"), gap + strlen(" = "));
        if (config_normalize(s, value))
            cluster_value_inherit(map, s, value);
    }
}

/* Version 0.6 skips the settings that it does not inherit. */
void cluster_values_format_policy(struct bytes map, struct buf *ret)
{
    char value[CONFIG_VALUE_BYTES];
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        if (config_setting_is_secret(s) || !cluster_value(map, s, value) || strcmp(value, s->fallback) == 0)
            continue;
        buf_append(ret, s->name, strlen(s->name));
        buf_append(ret, " = ", strlen(" = "));
        buf_append(ret, value, strlen(value));
        buf_append(ret, "\n", 1);
    }
}
