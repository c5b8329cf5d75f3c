/* own.c - what the node's own settings give to the cluster, and which of those values the cluster does not have. */
#include "node/server/logging/log.h"
#include "node/server/member/node_state.h"
#include "node/server/member/settings/settings_state.h"
#include "node/server/tls/trust.h"
#include "store/base/hex.h"
#include "store/base/minmax.h"
#include <openssl/sha.h>

static bool is_given(const struct config *own, const char *name)
{
    return own->sources.origins[config_setting_index(config_setting_named(name))] != ORIGIN_DEFAULT;
}

static void put(struct buf *map, const char *key, const char *value)
{
    settings_map_put(map, bytes_of_text(key), bytes_of_text(value));
}

static void put_password(const struct config *own, struct buf *ret)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    char hash[USER_HASH_CHARS + 1];
    if (own->requirepass[0] == '\0')
        return;
    ret->failed |= SHA256((const uint8_t *)own->requirepass, strlen(own->requirepass), digest) == nullptr;
    *hex_encode(digest, sizeof digest, hash) = '\0';
    put(ret, SETTINGS_PASSWORD, hash);
}

static void put_lacks(const struct config *own, struct buf *ret)
{
    bool has_certificate = trust_for_clients() != nullptr;
    if (!has_certificate)
        put(ret, "lacks.tls_only", "");
    if (!has_certificate && own->metrics_listen[0] != '\0')
        put(ret, "lacks.metrics_tls", "");
    if (!trust_can_ask_clients())
        put(ret, "lacks.tls_client_certs", "");
    if (trust_peer_tls() < STEP_SEND && trust_peer_secret() < STEP_SEND)
        put(ret, "lacks.peer_auth_required", "");
}

void settings_read_own(const struct config *own, struct buf *ret)
{
    char value[CONFIG_VALUE_BYTES];
    bool requires_proof = trust_peer_tls() == STEP_REQUIRE || trust_peer_secret() == STEP_REQUIRE;
    if (requires_proof || is_given(own, "peer_tls") || is_given(own, "peer_secret_use"))
        put(ret, "peer_auth_required", requires_proof ? "yes" : "no");
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        if (!is_given(own, config_setting_name(s)))
            continue;
        config_format(own, s, value, sizeof value);
        put(ret, config_setting_name(s), value);
    }
    put_password(own, ret);
    put_lacks(own, ret);
}

struct edits settings_own_edits(struct node *n, struct user *user)
{
    if (replica_replaces_state(n->cluster.replica) || !node_user(n, bytes_of_text(USER_DEFAULT), user))
        *user = user_parse(bytes_of_text(USER_TEXT_DEFAULT));
    return (struct edits){.node = n->cluster.id,
                          .given = buf_bytes(&n->settings->given),
                          .default_user = user,
                          .mode = n->settings->index == 0 ? EDITS_LOCAL : EDITS_PREVIEW};
}

void node_each_settings(struct node *n, void (*each)(void *ctx, const struct edits *e), void *ctx)
{
    struct user user;
    struct edits e = settings_own_edits(n, &user);
    each(ctx, &e);
    for (const struct settings_peer *p = n->settings->peers; p < n->settings->peers + REPLICA_MEMBERS_MAX; p++) {
        e.node = p->id;
        e.given = buf_bytes(&p->given);
        if (p->has_reported && p->is_shared && links_linked(n->links, p->id))
            each(ctx, &e);
    }
}

static bool gives_password(const struct buf *given)
{
    return settings_map_find(buf_bytes(given), bytes_of_text(SETTINGS_PASSWORD), nullptr);
}

uint64_t node_giving_password(const struct node *n)
{
    uint64_t id = gives_password(&n->settings->given) ? n->cluster.id : 0;
    for (const struct settings_peer *p = n->settings->peers; p < n->settings->peers + REPLICA_MEMBERS_MAX; p++)
        if (gives_password(&p->given) && links_linked(n->links, p->id))
            id = MAX(id, p->id);
    return id;
}

/* ---- Values that the cluster does not have ---- */

static const char *shown_name(const struct config_setting *setting)
{
    return config_setting_is_secret(setting) ? "requirepass" : config_setting_name(setting);
}

void node_list_edits(struct node *n, enum edit_state state, struct buf *ret)
{
    struct user user;
    const struct edits own = settings_own_edits(n, &user);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        if (edits_compare(&own, node_settings_map(n), s) != state)
            continue;
        buf_append(ret, ",", ret->len > 0);
        buf_append(ret, shown_name(s), strlen(shown_name(s)));
    }
}

static void log_password(const struct node *n)
{
    log_warning("the password in this node's settings (requirepass) has no effect, because the user default has "
                "another one. To change the cluster's password, %s",
                node_settings_are_shared(n) ? "edit the setting to a password that the cluster has never had"
                                            : "run 'holdfast user rotate default --now --password-file FILE'");
}

static void log_edit(const struct node *n, const struct config_setting *setting, enum edit_state state)
{
    char value[CONFIG_VALUE_BYTES];
    const char *name = shown_name(setting);
    struct bytes source = cluster_source(node_settings_map(n), setting);
    cluster_value(node_settings_map(n), setting, value);
    if (state == EDIT_REMOVED && config_setting_is_path(setting))
        log_warning("this node's settings no longer have %s, but a missing line changes nothing: to turn it off, give "
                    "it an empty value",
                    name);
    else if (state == EDIT_REMOVED)
        log_warning("this node's settings no longer have %s, but a missing line changes nothing: give the setting "
                    "another value, or run 'holdfast config unset %s'",
                    name, name);
    else if (state == EDIT_WAITS)
        log_warning("only this node enforces %s, until all nodes have the certificates or secrets for it", name);
    else if (state == EDIT_PARTIAL)
        log_warning("the previous password in this node's settings (requirepass) still works, because the user default "
                    "has several: if it has leaked, run 'holdfast user rotate default --now'");
    else if (config_setting_is_secret(setting))
        log_password(n);
    else
        log_warning("this node's settings have another %s than the cluster, whose value '%s' (source: %.*s) applies: "
                    "edit the settings, or run 'holdfast config set'",
                    name, value, (int)source.len, source.base);
}

/* An edit that is on its way to the leader counts as taken. */
static enum edit_state state_to_log(const struct node *n, const struct edits *own, const struct config_setting *setting,
                                    const char *given)
{
    struct bytes enforced = node_settings_enforced(n);
    if (edits_compare(own, node_settings_map(n), setting) == EDIT_WAITS)
        return EDIT_WAITS;
    if (config_setting_is_secret(setting) && given[0] != '\0' && !node_awaits_password(n) &&
        !edits_password_is_valid(enforced, own->default_user, given))
        return EDIT_DIFFERS; /* Also after a rotation, which `holdfast status` does not report. */
    return edits_compare(own, enforced, setting);
}

/* A peer's map can be ahead of the users in this node's state. */
static bool awaits_state(const struct node *n)
{
    return store_applied(n->cluster.store) < n->settings->index;
}

/* Logs each finding once. */
void settings_log_edits(struct node *n)
{
    struct node_settings *s = n->settings;
    struct user user;
    struct buf findings = {0};
    char given[CONFIG_VALUE_BYTES];
    if (!n->caught_up || awaits_state(n) || s->logged_changes == s->n_changes)
        return;
    s->logged_changes = s->n_changes;
    const struct edits own = settings_own_edits(n, &user);
    for (const struct config_setting *setting = nullptr; (setting = cluster_setting_next(setting)) != nullptr;) {
        struct bytes logged;
        cluster_map_text(own.given, bytes_of_text(config_setting_name(setting)), given);
        enum edit_state state = state_to_log(n, &own, setting, given);
        struct settings_key key = settings_key("%s.%d", config_setting_name(setting), (int)state);
        if (state == EDIT_AGREES)
            continue;
        if (!settings_map_find(buf_bytes(&s->logged), bytes_of_text(key.text), &logged) ||
            !bytes_equal(logged, bytes_of_text(given)))
            log_edit(n, setting, state);
        put(&findings, key.text, given);
    }
    buf_release(&s->logged);
    s->logged = findings;
}
