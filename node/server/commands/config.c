/* config.c - CONFIG: our own settings, and those of Redis that tools ask for. */
#include "node/server/commands/commands.h"
#include "node/server/commands/commands_internal.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/rules.h"
#include "node/server/logging/log.h"
#include "node/server/member/node.h"
#include "node/server/member/backup/saver.h"
#include "node/server/member/status/status.h"
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* Redis's parameters that tools ask for: where each has its value from. */
enum parameter_source {
    FROM_FIXED,   /* Always this. */
    FROM_SETTING, /* One of ours, in Redis's unit (plain bytes, plain seconds). */
    FROM_LEVEL,   /* log_level in Redis's words */
    FROM_PORT,
    FROM_BIND,
    FROM_MEMORY, /* Always this, and what is given must be a memory value. */
};

struct parameter {
    const char *name;
    enum parameter_source source;
    const char *value; /* The fixed value, or our setting's name. */
};

static const struct parameter parameters[] = {
    {"appendfsync", FROM_FIXED, "always"},
    {"appendonly", FROM_FIXED, "yes"},
    {"bind", FROM_BIND, NULL},
    {"client-output-buffer-limit", FROM_FIXED, "normal 0 0 0 slave 0 0 0 pubsub 0 0 0"},
    {"client-query-buffer-limit", FROM_SETTING, "max_request_bytes"},
    {"cluster-enabled", FROM_SETTING, "cluster_facade"},
    {"databases", FROM_FIXED, "16"},
    {"dbfilename", FROM_FIXED, SAVER_FILE},
    {"dir", FROM_SETTING, "data_dir"},
    {"enable-debug-command", FROM_FIXED, "no"},
    {"hz", FROM_FIXED, "10"},
    {"io-threads", FROM_FIXED, "1"},
    {"latency-monitor-threshold", FROM_SETTING, "latency_monitor_threshold"},
    {"latency-tracking", FROM_FIXED, "yes"},
    {"logfile", FROM_SETTING, "log_file"},
    {"loglevel", FROM_LEVEL, NULL},
    {"maxclients", FROM_SETTING, "max_clients"},
    {"maxmemory", FROM_MEMORY, "0"},
    {"maxmemory-policy", FROM_FIXED, "noeviction"},
    {"maxmemory-samples", FROM_FIXED, "5"},
    {"min-replicas-to-write", FROM_FIXED, "0"},
    {"notify-keyspace-events", FROM_SETTING, "notify_keyspace_events"},
    {"port", FROM_PORT, NULL},
    {"proto-max-bulk-len", FROM_SETTING, "max_value_bytes"},
    {"protected-mode", FROM_SETTING, "protected_mode"},
    {"replica-read-only", FROM_FIXED, "no"},
    {"save", FROM_FIXED, ""},
    {"slowlog-log-slower-than", FROM_SETTING, "slowlog_log_slower_than"},
    {"slowlog-max-len", FROM_SETTING, "slowlog_max_len"},
    {"supervised", FROM_FIXED, "no"},
    {"tcp-backlog", FROM_SETTING, "tcp_backlog"},
    {"tcp-keepalive", FROM_SETTING, "tcp_keepalive_s"},
    {"timeout", FROM_SETTING, "client_idle_s"},
};
#define PARAMETERS_N countof(parameters)

/* Ours have fewer levels than Redis: the first of these rows that fits is the one told. */
static const struct {
    const char *redis, *ours;
} levels[] = {
    {"debug", "debug"}, {"notice", "info"}, {"warning", "warning"}, {"nothing", "error"}, {"verbose", "info"}};
#define LEVELS_N countof(levels)

static const struct config_setting *setting_named(const char *name)
{
    return config_setting_find(name, strlen(name));
}

static void plain_number(char *text, size_t cap)
{
    uint64_t n;
    if (config_bytes_from_text(text, &n))
        snprintf(text, cap, "%" PRIu64, n);
}

static void parameter_value(struct server *s, const struct parameter *p, char *text, size_t cap)
{
    const struct config *config = server_config(s);
    char port[16];
    switch (p->source) {
    case FROM_FIXED:
    case FROM_MEMORY:
        snprintf(text, cap, "%s", p->value);
        return;
    case FROM_SETTING:
        config_format(config, setting_named(p->value), text, cap);
        plain_number(text, cap);
        return;
    case FROM_LEVEL:
        for (size_t i = LEVELS_N; i-- > 0;)
            if (strcmp(levels[i].ours, config->log_level) == 0)
                snprintf(text, cap, "%s", levels[i].redis);
        return;
    case FROM_PORT:
        snprintf(text, cap, "%u", server_port(s));
        return;
    case FROM_BIND:
        config_split_address(config->listen, text, cap, port, sizeof port);
        return;
    }
}

#define CONFIG_VALUE_MAX 8192

static bool any_matches(struct call *call, const char *name)
{
    for (size_t i = 2; i < call->n; i++)
        if (arg_matches_name(&call->args[i], name))
            return true;
    return false;
}

static void run_config_get(struct call *call)
{
    const struct config_setting *setting;
    char value[CONFIG_VALUE_MAX];
    struct buf pairs = {0};
    size_t n = 0;
    for (size_t i = 0; i < PARAMETERS_N; i++) {
        if (!any_matches(call, parameters[i].name))
            continue;
        *value = '\0';
        parameter_value(call->server, &parameters[i], value, sizeof value);
        resp_text(&pairs, parameters[i].name);
        resp_text(&pairs, value);
        n++;
    }
    for (size_t i = 0; (setting = config_setting_at(i)) != NULL; i++) {
        if (!any_matches(call, config_setting_name(setting)))
            continue;
        config_format(server_config(call->server), setting, value, sizeof value);
        resp_text(&pairs, config_setting_name(setting));
        bool is_set = setting == setting_named("requirepass") ? !login_is_needless(call->server) : *value != '\0';
        resp_text(&pairs, config_setting_is_secret(setting) && is_set ? "(secret)" : value);
        n++;
    }
    resp_map(call->out, call->proto, n);
    buf_append(call->out, pairs.base, pairs.len);
    call->out->failed |= pairs.failed;
    buf_release(&pairs);
}

static const struct parameter *find_parameter(const struct bytes *name)
{
    for (size_t i = 0; i < PARAMETERS_N; i++)
        if (arg_is(name, parameters[i].name))
            return &parameters[i];
    return NULL;
}

/* Does the text say what the setting is already? 64m is 67108864. */
static bool is_value(const struct config *config, const struct config_setting *setting, const char *text)
{
    char now[CONFIG_VALUE_MAX];
    uint64_t a, b;
    config_format(config, setting, now, sizeof now);
    return strcmp(now, text) == 0 || (config_bytes_from_text(now, &a) && config_bytes_from_text(text, &b) && a == b);
}

/* A setting of ours into the changed copy. False: the reason is in why. */
static bool change_setting(struct config *changed, const struct config_setting *setting, const char *value,
                           char why[CONFIG_ERROR_MAX])
{
    if (is_value(changed, setting, value))
        return true;
    if (config_setting_is_secret(setting) && config_setting_is_live(setting)) {
        snprintf(why, CONFIG_ERROR_MAX,
                 "the password is set for the whole cluster: send CONFIG SET requirepass alone, outside a transaction");
        return false;
    }
    if (!config_setting_is_live(setting)) {
        snprintf(why, CONFIG_ERROR_MAX, "can't set immutable config");
        return false;
    }
    return config_set(changed, setting, value, why) == 0;
}

static bool change_level(struct config *changed, const char *value, char why[CONFIG_ERROR_MAX])
{
    for (size_t i = 0; i < LEVELS_N; i++)
        if (strcasecmp(levels[i].redis, value) == 0)
            return config_set(changed, setting_named("log_level"), levels[i].ours, why) == 0;
    snprintf(why, CONFIG_ERROR_MAX,
             "argument(s) must be one of the following: debug, verbose, notice, warning, nothing");
    return false;
}

static bool change_parameter(struct call *call, struct config *changed, const struct parameter *p, const char *value,
                             char why[CONFIG_ERROR_MAX])
{
    char now[CONFIG_VALUE_MAX] = "";
    uint64_t bytes;
    if (p->source == FROM_LEVEL)
        return change_level(changed, value, why);
    parameter_value(call->server, p, now, sizeof now);
    if (p->source == FROM_MEMORY && !config_bytes_from_text(value, &bytes)) {
        snprintf(why, CONFIG_ERROR_MAX, "argument must be a memory value");
        return false;
    }
    if (strcasecmp(now, value) == 0 || (p->source == FROM_MEMORY && bytes == 0))
        return true;
    if (p->source == FROM_SETTING)
        return change_setting(changed, setting_named(p->value), value, why);
    snprintf(why, CONFIG_ERROR_MAX, "Holdfast cannot change this Redis parameter; its value is '%.60s'", now);
    return false;
}

/* One name and value. False: the error is written. */
static bool change_one(struct call *call, struct config *changed, const struct bytes *name)
{
    const struct bytes *arg = name + 1;
    const struct parameter *p = find_parameter(name);
    const struct config_setting *setting = config_setting_find((const char *)name->base, name->len);
    int shown = (int)(name->len < 128 ? name->len : 128);
    char value[CONFIG_VALUE_MAX], why[CONFIG_ERROR_MAX] = "";
    if (p == NULL && setting == NULL) {
        resp_errorf(call->out, REPLY_CONFIG_UNKNOWN, shown, name->base);
        return false;
    }
    bool ok = arg->len < sizeof value;
    if (ok) {
        memcpy(value, arg->base, arg->len);
        value[arg->len] = '\0';
        ok = p != NULL ? change_parameter(call, changed, p, value, why) : change_setting(changed, setting, value, why);
    }
    if (!ok)
        resp_errorf(call->out, REPLY_CONFIG_SET, shown, name->base, *why != '\0' ? why : "argument is too long");
    return ok;
}

static bool clients_fit(const struct config *now, const struct config *changed, char why[CONFIG_ERROR_MAX])
{
    if (changed->max_clients <= now->max_clients)
        return true;
    unsigned most = server_fit_clients(changed->max_clients);
    snprintf(why, CONFIG_ERROR_MAX, "the open-file limit allows %u clients, not %u: raise the limit (ulimit -n)", most,
             changed->max_clients);
    return most == changed->max_clients;
}

/* As in Redis it is the default user's password, and so here the whole cluster's. */
static void set_password(struct call *call, struct bytes password)
{
    char rule[USER_HASH_CHARS + 2] = "#";
    struct encoding e = {.row = call->row, .level = node_request_level(call->node)};
    if (password.len == 0 && login_is_needless(call->server)) {
        resp_ok(call->out);
    } else if (password.len == 0 && *server_password_hash(call->server) != '\0') {
        resp_error(call->out, "ERR cannot remove the password while this node's settings have one: remove requirepass "
                              "from all nodes first");
    } else {
        bool is_hashed = password_hash(password, rule + 1);
        const struct bytes rules[] = {bytes_of_text("resetpass"), bytes_of_text(password.len > 0 ? rule : "nopass")};
        if (is_hashed && encode_user(&e, bytes_of_text(USER_DEFAULT), rules, 2) == 0)
            conn_submit(call->conn, &e, false);
        else
            resp_error(call->out, REPLY_NO_MEMORY);
    }
}

bool commands_take_settings(struct server *s, struct config *changed, char why[CONFIG_ERROR_MAX])
{
    if (config_cross_check(changed, why) != 0 || !clients_fit(server_config(s), changed, why))
        return false;
    *server_config(s) = *changed;
    server_apply_limits(s);
    node_take_settings(server_node(s), changed);
    log_set_level((enum log_level)log_level_from_name(changed->log_level));
    return true;
}

static bool names_setting(const struct call *call, const char *name)
{
    for (size_t i = 2; i < call->n; i += 2)
        if (config_setting_find((const char *)call->args[i].base, call->args[i].len) == setting_named(name))
            return true;
    return false;
}

/* All or nothing: the settings are changed in a copy, which is taken if it holds together. */
static void run_config_set(struct call *call)
{
    char why[CONFIG_ERROR_MAX];
    if (call->n % 2 != 0) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    if (call->n == 4 && !call->in_exec && arg_is(&call->args[2], "requirepass")) {
        set_password(call, call->args[3]);
        return;
    }
    struct config *changed = malloc(sizeof *changed);
    if (changed == NULL) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return;
    }
    *changed = *server_config(call->server);
    bool ok = true;
    for (size_t i = 2; i < call->n && ok; i += 2)
        ok = change_one(call, changed, &call->args[i]);
    if (ok && !commands_take_settings(call->server, changed, why)) {
        resp_errorf(call->out, REPLY_CONFIG_SET, (int)call->args[2].len, call->args[2].base, why);
        ok = false;
    }
    if (ok && names_setting(call, "feature_level_max")) /* Even if this node's value stays the same. */
        node_end_orphaned_hold(call->node);
    if (ok)
        resp_ok(call->out);
    free(changed);
}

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
     "Read and change this node's settings"},
    {"config|get", -3, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_get), "server", "2.0.0",
     "O(N) in the number of settings", "Return the settings whose names match patterns", "pattern..."},
    {"config|help", 2, ANYTIME, NO_KEYS, LOCAL(run_help), "server", "5.0.0", "O(1)", "List the subcommands"},
    {"config|resetstat", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_resetstat), "server", "2.0.0", "O(1)",
     "Reset the counters that INFO reports"},
    {"config|rewrite", 2, ADMIN | ANYTIME, NO_KEYS, LOCAL(run_config_rewrite), "server", "2.8.0", "O(1)",
     "Not supported: a node never writes its configuration file"},
    {"config|set", -4, ADMIN | ANYTIME | ROW_AUDITED, NO_KEYS, LOCAL(run_config_set), "server", "2.0.0",
     "O(N) in the number of settings given", "Change settings of this node without a restart", "(name value)..."},
    {NULL},
};
