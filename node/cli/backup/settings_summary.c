/* settings_summary.c - see settings_summary.h. */
#include "node/cli/backup/settings_summary.h"
#include "node/cli/import/json_out.h"
#include "node/cli/transfer/backup_settings.h"
#include "store/base/escape.h"

static const struct {
    const char *code, *heading;
} fates[] = {
    [SETTING_BEFORE_DATA] = {"would_write", "settings that would be written"},
    [SETTING_AFTER_DATA] = {"would_write", "settings that would be written after the data"},
    [SETTING_WRITTEN] = {"written", "settings written"},
    [SETTING_KEPT] = {"kept", "settings not written, because the cluster has its own"},
    [SETTING_CONCERNS_ACCESS] = {"security", "settings not written, because they concern security"},
    [SETTING_NEEDS_LEVEL] = {"needs_level", "settings not written, because the cluster is below feature level 7"},
};

static void print_list(FILE *to, const struct loader *l, enum setting_fate fate, const char *heading)
{
    char value[CONFIG_VALUE_BYTES];
    size_t n = 0;
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        if (l->settings.fates[config_setting_index(s)] != fate)
            continue;
        if (n++ == 0)
            fprintf(to, "%s:\n", heading);
        backup_settings_show(buf_bytes(&l->settings.map), s, value);
        fprintf(to, "  %s = ", backup_settings_name(s));
        escape_print(to, bytes_of_text(value), ESCAPE_LINE);
        fputc('\n', to);
    }
}

void settings_summary_print(const struct loader *l)
{
    for (enum setting_fate fate = SETTING_BEFORE_DATA; fate <= SETTING_NEEDS_LEVEL; fate++)
        print_list(stdout, l, fate, fates[fate].heading);
}

void settings_summary_add_json(const struct loader *l, json_t *to)
{
    char value[CONFIG_VALUE_BYTES];
    json_t *list = json_array();
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        enum setting_fate fate = l->settings.fates[config_setting_index(s)];
        if (fate != SETTING_SAME && backup_settings_show(buf_bytes(&l->settings.map), s, value))
            json_array_append_new(list, json_pack("{s:s, s:o, s:s}", "name", backup_settings_name(s), "value",
                                                  json_out_bytes(bytes_of_text(value)), "result", fates[fate].code));
    }
    if (json_array_size(list) > 0)
        json_object_set(to, "settings", list);
    json_decref(list);
}

void settings_summary_print_rest(const struct loader *l)
{
    print_list(stderr, l, SETTING_WRITTEN, fates[SETTING_WRITTEN].heading);
    if (l->has_filled)
        print_list(stderr, l, SETTING_AFTER_DATA, "when the data is complete, set these with 'holdfast config set'");
}
