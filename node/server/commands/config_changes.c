/* config_changes.c - a command changes all of its settings or none. It tries them on a copy of the running settings.
 * The cluster's then go through the log, and the machine's apply when that has succeeded. */
#include "node/server/commands/config_changes.h"
#include "node/server/commands/commands.h"
#include "node/server/commands/config_parameters.h"
#include "node/server/conn/login.h"
#include "node/server/dispatch/rules.h"
#include "node/server/member/settings/settings.h"
#include "node/server/member/status/status.h"
#include "store/base/clock.h"
#include "store/base/minmax.h"
#include "store/base/time_text.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct change {
    struct call *call;
    struct config config;
    struct buf patch;            /* For the cluster's map. */
    struct buf machine_settings; /* For node_set_machine_settings(). */
    const char *password_rule;   /* For OP_SETTINGS. */
    char source[USER_NAME_BYTES_MAX + 64];
    char why[CONFIG_ERROR_MAX];
};

static bool clients_fit(const struct config *now, const struct config *changed, char why[CONFIG_ERROR_MAX])
{
    if (changed->max_clients <= now->max_clients)
        return true;
    unsigned most = server_fit_clients(changed->max_clients);
    snprintf(why, CONFIG_ERROR_MAX, "the open-file limit allows %u clients, not %u: raise the limit (ulimit -n)", most,
             changed->max_clients);
    return most == changed->max_clients;
}

bool commands_check_settings(const struct config *now, const struct config *changed, char why[CONFIG_ERROR_MAX])
{
    return config_check_limits(changed, why) == 0 && clients_fit(now, changed, why);
}

/* ---- One setting ---- */

static bool refuse(struct change *c, const char *why)
{
    snprintf(c->why, sizeof c->why, "%s", why);
    return false;
}

/* Is the text the current value? 64m is 67108864. The cluster may have replaced the password in the node's settings. */
static bool is_value(const struct change *c, const struct config_setting *setting, const char *text)
{
    char now[CONFIG_VALUE_MAX];
    uint64_t a, b;
    if (config_setting_is_secret(setting) && config_setting_is_shared(setting))
        return text[0] == '\0' && login_is_needless(c->call->server);
    config_format(&c->config, setting, now, sizeof now);
    return strcmp(now, text) == 0 || (config_bytes_from_text(now, &a) && config_bytes_from_text(text, &b) && a == b);
}

/* Why the command cannot give the setting another value, or nullptr. A path would let a client write to any file. */
static const char *obstacle_to(const struct call *call, const struct config_setting *setting)
{
    if (!config_setting_is_live(setting) || config_setting_is_path(setting))
        return "can't set immutable config";
    if (config_setting_is_secret(setting))
        return "the password is set for the whole cluster: send CONFIG SET requirepass alone, outside a transaction";
    if (config_setting_is_shared(setting) && call->in_exec)
        return "the setting belongs to the whole cluster: change it outside a transaction";
    return nullptr;
}

static bool can_all_enforce(struct change *c, const struct config_setting *setting, const char *value)
{
    uint64_t node = cluster_value_blocker(node_settings_map(c->call->node), setting, value);
    snprintf(c->why, sizeof c->why,
             "node %" PRIu64 " cannot enforce it: first give every node the certificates or secrets that it needs, "
             "and restart it",
             node);
    return node == 0;
}

static bool set_one(struct change *c, const struct config_setting *setting, const char *text)
{
    char value[CONFIG_VALUE_BYTES];
    const char *obstacle = obstacle_to(c->call, setting);
    if (obstacle != nullptr)
        return is_value(c, setting, text) || refuse(c, obstacle);
    if (config_set(&c->config, setting, text, c->why) != 0)
        return false;
    c->config.sources.origins[config_setting_index(setting)] = ORIGIN_COMMAND;
    config_format(&c->config, setting, value, sizeof value);
    if (!config_setting_is_shared(setting)) {
        settings_map_put(&c->machine_settings, bytes_of_text(config_setting_name(setting)), bytes_of_text(value));
        return true;
    }
    cluster_value_put(&c->patch, setting, value, c->source);
    return can_all_enforce(c, setting, value);
}

static void put_unset(struct change *c, const struct config_setting *setting)
{
    settings_patch_remove(&c->patch, SETTINGS_KEY("value.%s", config_setting_name(setting)));
    settings_map_put(&c->patch, SETTINGS_KEY("source.%s", config_setting_name(setting)), bytes_of_text(c->source));
}

static bool unset_password(struct change *c)
{
    uint64_t node = node_giving_password(c->call->node);
    snprintf(c->why, sizeof c->why,
             "cannot remove the password while the settings of node %" PRIu64 " have one: "
             "remove requirepass from all nodes first",
             node);
    put_unset(c, config_setting_named(SETTINGS_PASSWORD));
    c->password_rule = "nopass";
    return node == 0;
}

static bool unset_one(struct change *c, const struct config_setting *setting)
{
    char fallback[CONFIG_VALUE_BYTES];
    if (!config_setting_is_shared(setting))
        return refuse(c, "the setting belongs to each machine: edit the node's settings");
    if (config_setting_is_path(setting))
        return refuse(c, "no command can change a path: give it an empty value in the nodes' settings");
    if (config_setting_is_secret(setting))
        return unset_password(c);
    cluster_value(bytes_of_text(""), setting, fallback);
    put_unset(c, setting);
    c->config.sources.origins[config_setting_index(setting)] = ORIGIN_DEFAULT;
    return config_set(&c->config, setting, fallback, c->why) == 0;
}

/* ---- The whole command ---- */

static struct change *open_change(struct call *call, const char *verb)
{
    struct change *c = calloc(1, sizeof *c);
    if (c == nullptr) {
        resp_error(call->out, REPLY_NO_MEMORY);
        return nullptr;
    }
    c->call = call;
    c->config = *server_config(call->server);
    c->password_rule = "";
    snprintf(c->source, sizeof c->source, "%s by user %s at %s", verb, login_user(call->conn),
             time_text_utc(TIME_TEXT_ISO, clock_wall_ms()).text);
    return c;
}

static void close_change(struct change *c)
{
    buf_release(&c->patch);
    buf_release(&c->machine_settings);
    free(c);
}

static bool can_avoid_certificates(const struct config *c)
{
    return c->tls_client_certs && !c->tls_only && c->tls_listen[0] == '\0';
}

static bool holds_together(struct change *c)
{
    const struct config *now = server_config(c->call->server);
    if (can_avoid_certificates(&c->config) && !can_avoid_certificates(now))
        return refuse(c, "tls_client_certs needs tls_only: change both at once");
    return commands_check_settings(now, &c->config, c->why);
}

static void commit(struct change *c)
{
    struct call *call = c->call;
    struct encoding e = {.row = call->row, .level = node_request_level(call->node)};
    if (c->patch.failed || c->machine_settings.failed) {
        resp_error(call->out, REPLY_NO_MEMORY);
    } else if (c->patch.len > 0 && node_settings_are_shared(call->node)) {
        encode_arg(&e, buf_bytes(&c->patch));
        encode_arg(&e, bytes_of_text(c->password_rule));
        encode_op(&e, OP_SETTINGS);
        conn_submit_settings(call->conn, &e, &c->machine_settings);
    } else if (c->patch.len > 0 && node_may_have_missed_rise(call->node)) {
        resp_error(call->out, REPLY_ISOLATED);
    } else {
        node_set_machine_settings(call->node, buf_bytes(&c->machine_settings), ORIGIN_COMMAND);
        if (c->patch.len > 0)
            node_patch_settings(call->node, buf_bytes(&c->patch));
        resp_ok(call->out);
    }
}

static void submit_password_rules(struct call *call, const char *rule)
{
    struct encoding e = {.row = call->row, .level = node_request_level(call->node)};
    const struct bytes rules[] = {bytes_of_text("resetpass"), bytes_of_text(rule)};
    if (encode_user(&e, bytes_of_text(USER_DEFAULT), rules, 2) == 0)
        conn_submit(call->conn, &e, false);
    else
        resp_error(call->out, REPLY_NO_MEMORY);
}

static bool has_leader(const struct node *node)
{
    struct node_status status;
    node_status(node, &status);
    return status.leader != 0;
}

/* Below feature level 7, the node's own map and the users change separately. A node that is cut off cannot know
 * whether the settings of its peers still have a password. */
static void remove_password(struct call *call)
{
    struct change *c = open_change(call, "unset");
    if (c == nullptr)
        return;
    if (!unset_password(c)) {
        resp_errorf(call->out, "ERR %s", c->why);
    } else if (node_settings_are_shared(call->node)) {
        commit(c);
    } else if (!has_leader(call->node)) {
        resp_error(call->out, REPLY_ISOLATED);
    } else {
        submit_password_rules(call, "nopass");
        node_patch_settings(call->node, buf_bytes(&c->patch));
    }
    close_change(c);
}

/* As in Redis, it is the password of the user default. */
static void set_password(struct call *call, struct bytes password)
{
    char rule[USER_HASH_CHARS + 2] = "#";
    if (password.len == 0 && login_is_needless(call->server))
        resp_ok(call->out);
    else if (password.len == 0)
        remove_password(call);
    else if (password_hash(password, rule + 1))
        submit_password_rules(call, rule);
    else
        resp_error(call->out, REPLY_NO_MEMORY);
}

static int shown_len(const struct bytes *name)
{
    return (int)(name->len < 128 ? name->len : 128);
}

/* The name may be that of a Redis parameter. */
static const struct config_setting *find_setting(const struct bytes *name)
{
    const struct parameter *p = parameter_find(name);
    return p != nullptr ? parameter_setting(p) : config_setting_find((const char *)name->base, name->len);
}

/* One name and value. False: the error is written. */
static bool set_pair(struct change *c, const struct bytes *name)
{
    const struct bytes *arg = name + 1;
    const struct parameter *p = parameter_find(name);
    const struct config_setting *setting = find_setting(name);
    char value[CONFIG_VALUE_MAX];
    if (p == nullptr && setting == nullptr) {
        resp_errorf(c->call->out, REPLY_CONFIG_UNKNOWN, shown_len(name), name->base);
        return false;
    }
    snprintf(value, sizeof value, "%.*s", (int)MIN(arg->len, sizeof value), arg->base);
    bool ok = strlen(value) == arg->len ||
              refuse(c, arg->len < sizeof value ? "the value contains a zero byte" : "argument is too long");
    ok = ok && (p == nullptr || parameter_translate(c->call->server, p, value, c->why));
    ok = ok && (setting == nullptr || set_one(c, setting, value));
    if (!ok)
        resp_errorf(c->call->out, REPLY_CONFIG_SET, shown_len(name), name->base, c->why);
    return ok;
}

void run_config_set(struct call *call)
{
    if (call->n % 2 != 0) {
        resp_error(call->out, REPLY_SYNTAX);
        return;
    }
    if (call->n == 4 && !call->in_exec && arg_is(&call->args[2], "requirepass")) {
        set_password(call, call->args[3]);
        return;
    }
    struct change *c = open_change(call, "set");
    if (c == nullptr)
        return;
    bool ok = true;
    for (size_t i = 2; i < call->n && ok; i += 2)
        ok = set_pair(c, &call->args[i]);
    if (ok && holds_together(c))
        commit(c);
    else if (ok)
        resp_errorf(call->out, REPLY_CONFIG_SET, shown_len(&call->args[2]), call->args[2].base, c->why);
    close_change(c);
}

static bool unset_name(struct change *c, const struct bytes *name)
{
    const struct config_setting *setting = find_setting(name);
    bool ok = setting != nullptr ? unset_one(c, setting) : refuse(c, "there is no such setting");
    if (!ok)
        resp_errorf(c->call->out, "ERR cannot unset '%.*s': %s", shown_len(name), name->base, c->why);
    return ok;
}

void run_config_unset(struct call *call)
{
    if (call->in_exec) {
        resp_error(call->out, "ERR CONFIG UNSET is not allowed in a transaction");
        return;
    }
    struct change *c = open_change(call, "unset");
    if (c == nullptr)
        return;
    bool ok = true;
    for (size_t i = 2; i < call->n && ok; i++)
        ok = unset_name(c, &call->args[i]);
    if (ok && holds_together(c))
        commit(c);
    else if (ok)
        resp_errorf(call->out, "ERR cannot unset these settings: %s", c->why);
    close_change(c);
}
