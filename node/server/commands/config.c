/* config.c - CONFIG: the table rows, and the commands that read settings. */
#include "node/server/commands/config_changes.h"
#include "node/server/commands/config_parameters.h"
#include "node/server/conn/login.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/status/status.h"
#include <stdio.h>

static bool any_matches(struct call *call, const char *name)
{
    for (size_t i = 2; i < call->n; i++)
        if (arg_matches_name(&call->args[i], name))
            return true;
    return false;
}

/* Appends what was gathered for a reply whose length was not known. */
static void put_gathered(struct buf *out, struct buf *gathered)
{
    buf_append(out, gathered->base, gathered->len);
    out->failed |= gathered->failed;
    buf_release(gathered);
}

static void format_value(struct call *call, const struct config_setting *setting, char ret[CONFIG_VALUE_MAX])
{
    config_format(server_config(call->server), setting, ret, CONFIG_VALUE_MAX);
    bool is_password = setting == config_setting_named("requirepass");
    if (config_setting_is_secret(setting))
        strcpy(ret, (is_password ? !login_is_needless(call->server) : *ret != '\0') ? "(secret)" : "");
}

static void run_config_get(struct call *call)
{
    const struct parameter *p;
    const struct config_setting *setting;
    char value[CONFIG_VALUE_MAX];
    struct buf pairs = {0};
    size_t n = 0;
    for (size_t i = 0; (p = parameter_at(i)) != NULL; i++) {
        if (!any_matches(call, parameter_name(p)))
            continue;
        *value = '\0';
        parameter_value(call->server, p, value, sizeof value);
        resp_text(&pairs, parameter_name(p));
        resp_text(&pairs, value);
        n++;
    }
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        if (!any_matches(call, config_setting_name(setting)))
            continue;
        format_value(call, setting, value);
        resp_text(&pairs, config_setting_name(setting));
        resp_text(&pairs, value);
        n++;
    }
    resp_map(call->out, call->proto, n);
    put_gathered(call->out, &pairs);
}

/* ---- CONFIG SHOW ---- */

/* The nodes whose own settings give another value than the cluster has. */
struct dissent {
    struct call *call;
    const struct config_setting *setting;
    struct buf pairs;
    size_t n;
};

static void note_dissent(void *ctx, const struct edits *e)
{
    struct dissent *d = ctx;
    char value[CONFIG_VALUE_BYTES];
    struct bytes map = node_settings_map(d->call->node);
    bool is_secret = config_setting_is_secret(d->setting);
    if (!cluster_map_text(e->given, bytes_of_text(config_setting_name(d->setting)), value) ||
        (is_secret ? edits_password_is_valid(map, e->default_user, value)
                   : edits_compare(e, map, d->setting) == EDIT_AGREES))
        return;
    resp_text(&d->pairs, settings_key("%llu", (unsigned long long)e->node).text);
    resp_text(&d->pairs, is_secret ? "(secret)" : value);
    d->n++;
}

static bool runs_with_shared_value(struct call *call, const struct config_setting *setting)
{
    char running[CONFIG_VALUE_BYTES];
    char shared[CONFIG_VALUE_BYTES];
    config_format(server_config(call->server), setting, running, sizeof running);
    cluster_value(node_settings_enforced(call->node), setting, shared);
    return strcmp(running, shared) == 0;
}

static struct bytes source_of(struct call *call, const struct config_setting *setting)
{
    static const char *const origins[] = {[ORIGIN_DEFAULT] = "default",
                                          [ORIGIN_FILE] = "the config file",
                                          [ORIGIN_VARIABLE] = "an environment variable",
                                          [ORIGIN_FLAG] = "a flag",
                                          [ORIGIN_COMMAND] = "CONFIG SET, until the node restarts"};
    struct user user;
    if (!config_setting_is_shared(setting))
        return bytes_of_text(origins[server_config(call->server)->sources.origins[config_setting_index(setting)]]);
    if (config_setting_is_secret(setting) && node_user(call->node, bytes_of_text(USER_DEFAULT), &user) && !user.nopass)
        return bytes_of_text("the user default");
    if (!config_setting_is_secret(setting) && !runs_with_shared_value(call, setting))
        return bytes_of_text(config_setting_is_path(setting) ? "this node's settings" : "raised to fit other settings");
    struct bytes source = cluster_source(node_settings_enforced(call->node), setting);
    return source.len > 0 ? source : bytes_of_text(origins[ORIGIN_DEFAULT]);
}

static void put_setting(struct call *call, const struct config_setting *setting, struct buf *out)
{
    char value[CONFIG_VALUE_MAX];
    bool is_password = setting == config_setting_named("requirepass");
    struct dissent d = {call, is_password ? config_setting_named(SETTINGS_PASSWORD) : setting};
    format_value(call, setting, value);
    struct bytes source = source_of(call, d.setting);
    resp_map(out, call->proto, 5);
    resp_text(out, "name");
    resp_text(out, config_setting_name(setting));
    resp_text(out, "owner");
    resp_text(out, config_setting_is_shared(setting) ? "cluster" : "machine");
    resp_text(out, "value");
    resp_text(out, value);
    resp_text(out, "source");
    resp_bulk(out, source.base, source.len);
    if (config_setting_is_shared(setting))
        node_each_settings(call->node, note_dissent, &d);
    resp_text(out, "differing-nodes");
    resp_map(out, call->proto, d.n);
    put_gathered(out, &d.pairs);
}

static void run_config_show(struct call *call)
{
    const struct config_setting *setting;
    struct buf rows = {0};
    size_t n = 0;
    for (size_t i = 0; (setting = config_setting_at(i)) != nullptr; i++) {
        if (setting == config_setting_named(SETTINGS_PASSWORD) ||
            (call->n > 2 && !any_matches(call, config_setting_name(setting))))
            continue;
        put_setting(call, setting, &rows);
        n++;
    }
    resp_array(call->out, n);
    put_gathered(call->out, &rows);
}

/* ---- The rest ---- */

static void run_config_resetstat(struct call *call)
{
    struct node_status status;
    node_status(call->node, &status);
    server_reset_stats(call->server);
    server_stats(call->server)->expired_before = status.expired_total;
    resp_ok(call->out);
}

static void run_config_rewrite(struct call *call)
{
    const char *file = server_config(call->server)->file;
    if (file[0] == '\0')
        resp_error(call->out, REPLY_CONFIG_NO_FILE);
    else
        resp_errorf(
            call->out,
            "ERR Holdfast does not rewrite %s: edit the file, then send SIGHUP to reload it or restart the node", file);
}

const struct command_row config_commands[] = {
    {"config", -2, ROW_CONTAINER, NO_KEYS, CONTAINER, "server", "2.0.0", "depends on the subcommand",
     "Read and change settings"},
    {"config|get", -3, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_get), "server", "2.0.0",
     "O(N) in the number of settings", "Return the settings whose names match patterns", "pattern...",
     .view = VIEW_USERS},
    {"config|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "5.0.0", "O(1)", "List the subcommands"},
    {"config|resetstat", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_resetstat), "server", "2.0.0", "O(1)",
     "Reset the counters that INFO reports"},
    {"config|rewrite", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_rewrite), "server", "2.8.0", "O(1)",
     "Not supported: a node never writes its configuration file"},
    {"config|set", -4, ADMIN | ANYTIME | ROW_AUDITED, NO_KEYS, LOCAL(run_config_set), "server", "2.0.0",
     "O(N) in the number of settings given", "Change settings without a restart", "(name value)...",
     .view = VIEW_SETTINGS},
    {"config|show", -2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_show), "server", "7.2.0",
     "O(N) in the number of settings", "Return settings with their owners and sources", "[pattern...]",
     .view = VIEW_USERS},
    {"config|unset", -3, ADMIN | ANYTIME | ROW_AUDITED, NO_KEYS, LOCAL(run_config_unset), "server", "7.2.0",
     "O(N) in the number of settings given", "Return settings of the cluster to their defaults", "name...",
     .level = LEVEL_SEVENTH, .view = VIEW_SETTINGS},
    {NULL},
};
