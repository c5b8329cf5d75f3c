/* reload.c - the machine's settings are changed in a copy, which is taken if it holds together. The cluster's settings
 * follow their own rule (node/settings/cluster/edits.h). Only names are logged: a value may be a secret. */
#include "node/server/reload.h"
#include "node/server/commands/commands.h"
#include "node/server/logging/audit_file.h"
#include "node/server/logging/log.h"
#include "node/server/member/settings/settings.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAMES_BYTES sizeof((struct reload_outcome){0}.needs_restart)

struct draft {
    struct config read, said, running;
    struct buf machine_settings;
    char taken[NAMES_BYTES], left[NAMES_BYTES];
    char changed[NAMES_BYTES], shared[NAMES_BYTES]; /* Those of `taken` that are the machine's, and the cluster's. */
};

static void add_name(char names[NAMES_BYTES], const struct config_setting *setting)
{
    size_t len = strlen(names);
    snprintf(names + len, NAMES_BYTES - len, "%s%s", len > 0 ? ", " : "", config_setting_name(setting));
}

/* The systemd units give data_dir on purpose. */
static void log_overridden_lines(const struct config *config)
{
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++)
        if (config->sources.overrides_file[i] && setting != config_setting_named("data_dir"))
            log_warning("%s in %s has no effect, because %s overrides it", config_setting_name(setting), config->file,
                        config->sources.origins[i] == ORIGIN_FLAG ? "a flag" : "an environment variable");
}

void reload_init(struct reload *r, char *const *argv, const struct config *config)
{
    struct stat file;
    r->argv = argv;
    r->is_possible = !config->sources.has_file || (stat(config->file, &file) == 0 && S_ISREG(file.st_mode));
    r->said = *config;
    log_overridden_lines(config);
}

static void take_edit(struct draft *d, const struct config_setting *setting)
{
    char value[CONFIG_VALUE_BYTES];
    add_name(d->taken, setting);
    add_name(config_setting_is_shared(setting) ? d->shared : d->changed, setting);
    config_copy(&d->said, &d->read, setting);
    if (config_setting_is_shared(setting))
        return;
    config_copy(&d->running, &d->read, setting);
    config_format(&d->read, setting, value, sizeof value);
    settings_map_put(&d->machine_settings, bytes_of_text(config_setting_name(setting)), bytes_of_text(value));
}

static void sort_edits(struct draft *d)
{
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        if (config_same(&d->read, &d->said, setting))
            continue;
        if (config_setting_is_live(setting))
            take_edit(d, setting);
        else
            add_name(d->left, setting);
    }
}

static bool take(struct reload *r, struct node *node, struct draft *d, char why[CONFIG_ERROR_MAX])
{
    enum config_action action;
    int argc = 0;
    while (r->argv[argc] != NULL)
        argc++;
    if (config_load(argc, r->argv, environ, &d->read, &action, why) != 0)
        return false;
    d->said = r->said;
    d->running = *node_config(node);
    sort_edits(d);
    if (d->machine_settings.failed || !commands_check_settings(node_config(node), &d->running, why))
        return false;
    r->said = d->said;
    node_set_machine_settings(node, buf_bytes(&d->machine_settings), ORIGIN_FILE);
    node_take_own_settings(node, &d->read);
    return true;
}

static void report(const struct draft *d, struct node *node)
{
    log_overridden_lines(&d->read);
    memcpy(node_reload_outcome(node)->needs_restart, d->left, sizeof d->left);
    if (d->taken[0] != '\0' && node_config(node)->audit_file[0] != '\0')
        audit_file_write(node_config(node), "reload", json_pack("{ss}", "settings", d->taken));
    if (d->left[0] != '\0')
        log_warning("reload: a restart is required to change %s", d->left);
    if (d->changed[0] != '\0')
        log_write(LOG_AUDIT, "reload: changed %s", d->changed);
    if (d->shared[0] != '\0')
        log_write(LOG_AUDIT, "reload: read new values of %s", d->shared);
    if (d->taken[0] == '\0')
        log_info("reload: no setting has changed");
}

void reload_settings(struct reload *r, struct node *node)
{
    char why[CONFIG_ERROR_MAX] = "out of memory";
    if (!r->is_possible)
        return;
    struct draft *d = calloc(1, sizeof *d);
    bool is_taken = d != NULL && take(r, node, d, why);
    node_reload_outcome(node)->has_failed = !is_taken;
    if (is_taken)
        report(d, node);
    else
        log_error("reload failed, and no setting was changed: %s", why);
    if (d != NULL)
        buf_release(&d->machine_settings);
    free(d);
}
