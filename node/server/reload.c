/* reload.c - everything is changed in copies, which are taken if they hold together. Only names are logged: a value may
 * be a secret. */
#include "node/server/reload.h"
#include "node/server/commands/commands.h"
#include "node/server/conn/audit_file.h"
#include "node/server/conn/server.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "node/settings/policy.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAMES_BYTES 1536

struct draft {
    struct config read, said, running;
    char taken[NAMES_BYTES], left[NAMES_BYTES];
};

void reload_init(struct reload *r, char *const *argv, const struct config *config)
{
    struct stat file;
    r->argv = argv;
    r->has_file = stat(config->file, &file) == 0 && S_ISREG(file.st_mode);
    r->said = *config;
}

static void add_name(char names[NAMES_BYTES], const struct config_setting *setting)
{
    size_t len = strlen(names);
    snprintf(names + len, NAMES_BYTES - len, "%s%s", len > 0 ? ", " : "", config_setting_name(setting));
}

/* A file that is half written, or a credential that is out of reach, must not open the node to everybody. */
static bool drops_password(const struct draft *d, const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    return (strcmp(name, "requirepass") == 0 || strcmp(name, "requirepass_hash") == 0) &&
           d->read.requirepass[0] == '\0' && d->read.requirepass_hash[0] == '\0';
}

static void sort_edits(struct draft *d)
{
    const struct config_setting *setting;
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        unsigned is_newly_set = d->read.sources.policy & ~d->running.sources.policy & policy_bit(setting);
        if (config_same(&d->read, &d->said, setting) && !is_newly_set) /* Even a default overrides what is inherited. */
            continue;
        if (!config_setting_is_live(setting) || drops_password(d, setting)) {
            add_name(d->left, setting);
            continue;
        }
        add_name(d->taken, setting);
        config_copy(&d->said, &d->read, setting);
        config_copy(&d->running, &d->read, setting);
        d->running.sources.policy |= is_newly_set;
    }
}

static bool take(struct reload *r, struct server *server, struct draft *d, char why[CONFIG_ERROR_MAX])
{
    enum config_action action;
    int argc = 0;
    while (r->argv[argc] != NULL)
        argc++;
    if (config_load(argc, r->argv, environ, &d->read, &action, why) != 0)
        return false;
    d->said = r->said;
    d->running = *server_config(server);
    sort_edits(d);
    if (d->taken[0] != '\0' && !commands_take_settings(server, &d->running, why))
        return false;
    r->said = d->said;
    return true;
}

static void report(const struct draft *d, struct server *server)
{
    struct user u;
    if (strstr(d->taken, "requirepass") != NULL && node_user(server_node(server), bytes_of_text(USER_DEFAULT), &u) &&
        !u.nopass)
        log_warning("reload: requirepass has no effect, because the cluster-wide password overrides it: change that "
                    "password with CONFIG SET requirepass");
    if (d->taken[0] != '\0' && d->running.audit_file[0] != '\0')
        audit_file_write(&d->running, "reload", json_pack("{ss}", "settings", d->taken));
    if (d->left[0] != '\0')
        log_warning("reload: a restart is required to change %s", d->left);
    if (d->taken[0] != '\0')
        log_write(LOG_AUDIT, "reload: changed %s", d->taken);
    else
        log_info("reload: no setting has changed");
}

void reload_settings(struct reload *r, struct server *server)
{
    char why[CONFIG_ERROR_MAX] = "out of memory";
    if (!r->has_file)
        return;
    struct draft *d = calloc(1, sizeof *d);
    if (d != NULL && take(r, server, d, why))
        report(d, server);
    else
        log_error("reload failed, and no setting was changed: %s", why);
    free(d);
}
