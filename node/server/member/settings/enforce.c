/* enforce.c - writes the cluster's settings into the running ones, and passes changes on to the parts of the node. */
#include "node/server/logging/audit_file.h"
#include "node/server/logging/log.h"
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/tls/trust.h"
#include "node/settings/memory.h"

/* ---- The audit log ---- */

static void audit_change(const struct node *n, const struct config_setting *setting, const char *old, const char *now,
                         struct bytes source)
{
    bool is_secret = config_setting_is_secret(setting);
    const char *name = is_secret ? "requirepass" : config_setting_name(setting);
    old = is_secret && old[0] != '\0' ? "(secret)" : old;
    now = is_secret && now[0] != '\0' ? "(secret)" : now;
    log_write(LOG_AUDIT, "setting %s changed from '%s' to '%s' (source: %.*s)", name, old, now, (int)source.len,
              source.base);
    if (n->config.audit_file[0] != '\0')
        audit_file_write(&n->config, "setting",
                         json_pack("{ss so so so}", "setting", name, "old", audit_file_text(bytes_of_text(old)), "new",
                                   audit_file_text(bytes_of_text(now)), "source", audit_file_text(source)));
}

/* A node's first map changes nothing that the node has enforced. */
void settings_audit(struct node *n, struct bytes next)
{
    char old[CONFIG_VALUE_BYTES];
    char now[CONFIG_VALUE_BYTES];
    struct bytes map = node_settings_map(n);
    if (map.len == 0 || bytes_equal(map, next))
        return;
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        cluster_value(map, s, old);
        cluster_value(next, s, now);
        if (strcmp(old, now) != 0)
            audit_change(n, s, old, now, cluster_source(next, s));
    }
}

/* ---- The running settings ---- */

static bool lacks(const struct node *n, const char *name)
{
    return settings_map_find(buf_bytes(&n->settings->given), SETTINGS_KEY("lacks.%s", name), nullptr);
}

/* A node that dials without a proof cannot require one: after a restart of all nodes, none could connect. */
void settings_enforce_on_links(struct node *n)
{
    bool is_own = trust_peer_tls() == STEP_REQUIRE || trust_peer_secret() == STEP_REQUIRE;
    if (n->links != nullptr)
        links_require_proof(n->links, is_own || (n->config.peer_auth_required && !lacks(n, "peer_auth_required")));
}

static void pass_on(struct node *n)
{
    const struct config *config = &n->config;
    struct cluster *c = &n->cluster;
    log_set_level((enum log_level)log_level_from_name(config->log_level));
    levels_limit(&c->levels, config->feature_level_max);
    priority_set(&c->priority, config->leader_priority);
    c->priority.election_timeout_ms = config->election_timeout_ms;
    replica_set_timeouts(c->replica, config->election_timeout_ms, config->heartbeat_ms);
    c->reads_by_lease = config->read_lease;
    c->script_guard.timeout_ms = config->script_timeout_ms;
    c->for_requests.value_bytes_max = config->max_value_bytes;
    c->for_requests.queue_bytes_max = memory_limits_of(config, n->memory_bytes).queue_bytes;
    requests_set_quota(c->requests, config->data_quota_bytes);
    listeners_keep(&c->listeners, config->history_bytes, config->history_value_bytes);
    trust_ask_clients(config->tls_client_certs);
    settings_enforce_on_links(n);
    if (n->settings->changed != nullptr)
        n->settings->changed(n->settings->changed_ctx);
}

/* An audit file that cannot be opened does not stop the node, because its lines then go to the log. */
static void choose_audit_file(struct node *n, const char *before)
{
    char own[CONFIG_VALUE_BYTES];
    if (cluster_map_text(buf_bytes(&n->settings->given), bytes_of_text("audit_file"), own) && own[0] != '\0')
        memcpy(n->config.audit_file, own, strlen(own) + 1);
    if (strcmp(before, n->config.audit_file) == 0)
        return;
    int error = audit_file_check(&n->config);
    n->settings->lacks_audit_file = error != 0;
    if (error != 0)
        log_error("cannot open the cluster's audit_file %s: %s; audit events go to this log until you create its "
                  "directory, or set audit_file on this node",
                  n->config.audit_file, strerror(error));
}

/* The node's own edit ends its audit file before the cluster's change could be recorded there. */
static void audit_own_edit(const struct node *n)
{
    char next[CONFIG_VALUE_BYTES];
    char known[CONFIG_VALUE_BYTES];
    const struct config_setting *setting = config_setting_named("audit_file");
    cluster_value(node_settings_enforced(n), setting, next);
    cluster_value(node_settings_map(n), setting, known);
    if (n->config.audit_file[0] != '\0' && next[0] == '\0' && known[0] != '\0')
        audit_change(n, setting, n->config.audit_file, next, cluster_source(node_settings_enforced(n), setting));
}

void settings_enforce(struct node *n)
{
    char audit_file[sizeof n->config.audit_file];
    const char *was_missing = node_missing_setting(n);
    memcpy(audit_file, n->config.audit_file, sizeof audit_file);
    audit_own_edit(n);
    cluster_values_apply(node_settings_enforced(n), &n->config);
    choose_audit_file(n, audit_file);
    pass_on(n);
    if (node_missing_setting(n) != nullptr && node_missing_setting(n) != was_missing)
        log_error("this node rejects all clients: the cluster requires %s, which is not set on this node; set it and "
                  "restart the node",
                  node_missing_setting(n));
}

void node_set_machine_settings(struct node *n, struct bytes map, enum config_origin origin)
{
    char value[CONFIG_VALUE_BYTES];
    char ignored[CONFIG_ERROR_MAX];
    struct bytes rest = map;
    for (struct settings_entry e; settings_map_next(&rest, &e);) {
        const struct config_setting *setting = config_setting_find((const char *)e.key.base, e.key.len);
        cluster_map_text(map, e.key, value);
        config_set(&n->config, setting, value, ignored);
        n->config.sources.origins[config_setting_index(setting)] = origin;
        if (origin == ORIGIN_COMMAND && setting == config_setting_named("feature_level_max"))
            levels_end_orphan(&n->cluster.levels);
    }
    pass_on(n);
}

/* ---- What the node cannot enforce ---- */

const char *node_missing_setting(const struct node *n)
{
    if (n->config.tls_only && trust_for_clients() == nullptr)
        return "tls_cert_file";
    return n->config.tls_only && n->config.tls_client_certs && !trust_can_ask_clients() ? "tls_ca_file" : nullptr;
}

const char *node_unenforced_setting(struct node *n)
{
    const struct config *c = &n->config;
    if (c->tls_client_certs && (lacks(n, "tls_client_certs") || (!c->tls_only && c->tls_listen[0] == '\0')))
        return "tls_client_certs";
    if (c->metrics_tls && lacks(n, "metrics_tls"))
        return "metrics_tls";
    n->settings->lacks_audit_file = n->settings->lacks_audit_file && audit_file_check(c) != 0;
    return n->settings->lacks_audit_file ? "audit_file" : nullptr;
}
