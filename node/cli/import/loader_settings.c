/* loader_settings.c - the settings of a backup on their way into a cluster, in a full restore.
 *
 * A load only moves forward, so a setting that the cluster has ever set stays. A setting that could open the cluster or
 * lock out its clients is never written. The quota and lower limits follow the data, which may exceed them. */
#include "node/cli/import/loader_internal.h"
#include "node/cli/fences/fenced_call.h"
#include "node/cli/transfer/backup_settings.h"
#include "node/settings/cluster/protection.h"
#include "node/settings/config_internal.h"
#include "store/base/minmax.h"
#include "store/codec/level.h"

/* ---- Planning ---- */

static const char *field_of(const struct resp_value *map, const char *name)
{
    for (int64_t i = 0; i + 1 < map->n; i += 2)
        if (map->parts[i].type == RESP_BULK && map->parts[i + 1].type == RESP_BULK &&
            strcmp(map->parts[i].bytes, name) == 0)
            return map->parts[i + 1].bytes;
    return "";
}

static bool read_value(struct loader *l, const struct config_setting *setting, char ret[CONFIG_VALUE_BYTES])
{
    ADD(l, "CONFIG", "GET", backup_settings_name(setting));
    if (!loader_ask(l, false, 0))
        return false;
    snprintf(ret, CONFIG_VALUE_BYTES, "%s",
             l->reply->type == RESP_ARRAY ? field_of(l->reply, backup_settings_name(setting)) : "");
    config_normalize(setting, ret);
    return true;
}

static bool read_is_set(struct loader *l, const struct config_setting *setting, bool *ret)
{
    ADD(l, "CONFIG", "SHOW", setting->name);
    if (!loader_ask(l, false, 0))
        return false;
    if (l->reply->type != RESP_ARRAY || l->reply->n != 1 || l->reply->parts[0].type != RESP_ARRAY)
        return job_fail(l->job, JOB_REFUSED, "%s: unexpected reply to CONFIG SHOW", client_node(l->client));
    *ret = strcmp(field_of(&l->reply->parts[0], "source"), "default") != 0;
    return true;
}

/* The backup may have a token that was revoked since. */
static bool concerns_access(const struct config_setting *setting, const char *value)
{
    return protection_stays_in_cluster(setting) || setting->type == SETTING_SHA256 ||
           (setting->owner == CLUSTER_LOWEST && strcmp(value, "yes") == 0);
}

/* The source is checked against the limits that the cluster will have when the keys are written. */
static enum setting_fate schedule(struct loader *l, const struct config_setting *setting, const char *now,
                                  const char *value)
{
    uint64_t old, next;
    if (strcmp(setting->name, "data_quota_bytes") == 0)
        return SETTING_AFTER_DATA;
    if (setting->group != GROUP_LIMITS || !config_bytes_from_text(now, &old) || !config_bytes_from_text(value, &next))
        return SETTING_BEFORE_DATA;
    if (next < old)
        return SETTING_AFTER_DATA;
    int64_t *limit = strcmp(setting->name, "max_key_bytes") == 0       ? &l->key_max
                     : strcmp(setting->name, "max_value_bytes") == 0   ? &l->value_max
                     : strcmp(setting->name, "max_request_bytes") == 0 ? &l->bytes_max
                     : strcmp(setting->name, "max_args") == 0          ? &l->args_max
                                                                       : nullptr;
    if (limit != nullptr)
        *limit += (int64_t)(next - old);
    return SETTING_BEFORE_DATA;
}

static bool plan_setting(struct loader *l, const struct config_setting *setting)
{
    char value[CONFIG_VALUE_BYTES];
    char now[CONFIG_VALUE_BYTES];
    bool is_set = false;
    enum setting_fate *fate = &l->settings.fates[config_setting_index(setting)];
    if (!cluster_value(buf_bytes(&l->settings.map), setting, value))
        return true;
    if (!read_value(l, setting, now))
        return false;
    if (strcmp(now, value) == 0 || (config_setting_is_secret(setting) && now[0] != '\0'))
        return true;
    if (concerns_access(setting, value))
        *fate = SETTING_CONCERNS_ACCESS;
    else if (l->level < LEVEL_SEVENTH)
        *fate = SETTING_NEEDS_LEVEL;
    else if (read_is_set(l, setting, &is_set))
        *fate = is_set ? SETTING_KEPT : schedule(l, setting, now, value);
    return l->job->fault == JOB_FINE;
}

static const struct config_setting *next_with(const struct loader *l, enum setting_fate fate,
                                              const struct config_setting *setting)
{
    while ((setting = cluster_setting_next(setting)) != nullptr &&
           l->settings.fates[config_setting_index(setting)] != fate)
        continue;
    return setting;
}

/* The cluster raises max_request_bytes by itself. */
static void fit_request_limit(struct loader *l)
{
    int64_t n_fence_args, fence_bytes;
    fenced_call_overhead(&n_fence_args, &fence_bytes);
    l->bytes_max = MAX(l->bytes_max, l->key_max + l->value_max - fence_bytes);
}

/* In a backup from below feature level 7, the settings are one node's, so the cluster loses nothing without them. */
bool loader_settings_plan(struct loader *l, const char *path, uint64_t backup_level)
{
    char error[256];
    if (!backup_settings_read(path, error, &l->settings.map))
        return job_fail(l->job, JOB_INPUT, "%s: %s", path, error);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;)
        if (!plan_setting(l, s))
            return false;
    fit_request_limit(l);
    const struct config_setting *lost = next_with(l, SETTING_NEEDS_LEVEL, nullptr);
    return lost == nullptr || backup_level < LEVEL_SEVENTH ||
           sink_foresee_loss(l->sink, JOB_REFUSED, "accept-loss", "settings_not_restored",
                             "the backup's settings, such as %s, cannot be restored below feature level 7: upgrade the "
                             "cluster, or give these settings to all of its nodes",
                             lost->name);
}

/* ---- Writing ---- */

bool loader_settings_write(struct loader *l, enum setting_fate when)
{
    char value[CONFIG_VALUE_BYTES];
    if (next_with(l, when, nullptr) == nullptr)
        return true;
    ADD(l, "CONFIG", "SET");
    for (const struct config_setting *s = nullptr; (s = next_with(l, when, s)) != nullptr;) {
        cluster_value(buf_bytes(&l->settings.map), s, value);
        ADD(l, s->name, value);
    }
    if (!loader_ask_unwrapped(l))
        return l->job->fault == JOB_REFUSED &&
               job_add_advice(l->job, "the backup's settings do not fit the cluster's, so choose their values with "
                                      "'holdfast config set'");
    for (const struct config_setting *s = nullptr; (s = next_with(l, when, s)) != nullptr;)
        l->settings.fates[config_setting_index(s)] = SETTING_WRITTEN;
    return true;
}
