/* upgrade.c - a member's values come from its INFO, or else from CONFIG GET: the INFO of version 0.6 has only a few.
 * All findings are notes, because the remedy is often a rolling restart, which needs a healthy cluster. */
#include "node/health/upgrade.h"
#include "node/client/fields.h"
#include "node/health/settings.h"
#include "node/settings/cluster/values.h"
#include "store/codec/level.h"
#include <stdio.h>
#include <string.h>

/* The members whose value of one setting is known, in the order of their IDs. */
struct survey {
    const struct report_node *nodes[CLIENT_NODES_MAX];
    char texts[CLIENT_NODES_MAX][128];
    const char *values[CLIENT_NODES_MAX];
    size_t n;
};

bool upgrade_is_ahead(const struct report *r)
{
    return report_level(r) == LEVEL_SEVENTH - 1;
}

/* ---- One member ---- */

/* Returns nullptr if the value is not known. */
static const char *configured(const struct report_node *node, const char *name)
{
    const struct resp_value *value = node->settings != nullptr ? resp_value_field(node->settings, name) : nullptr;
    return value != nullptr ? value->bytes : nullptr;
}

static bool is_configured(const struct report_node *node, const char *name, const char *value)
{
    return configured(node, name) != nullptr && strcmp(configured(node, name), value) == 0;
}

static bool reports(const struct report_node *node, const char *field, const char *value)
{
    char text[32];
    return fields_copy(node->info->bytes, field, text, sizeof text) && strcmp(text, value) == 0;
}

/* Of a path, only its presence counts, because each node keeps its own. */
static bool read_value(const struct report_node *node, const struct config_setting *setting, char *ret, size_t size)
{
    const char *name = config_setting_name(setting);
    const char *value = configured(node, name);
    bool is_hash = strcmp(name, "metrics_token_hash") == 0;
    if ((!is_hash || value == nullptr) &&
        fields_copy(node->info->bytes, settings_key("policy_%s", name).text, ret, size)) {
        if (report_number(node, "feature_level_known") < LEVEL_SEVENTH)
            ret[strcspn(ret, ",")] = '\0'; /* ",inherited" */
        if ((is_hash || config_setting_is_path(setting)) && strcmp(ret, "unset") == 0)
            ret[0] = '\0';
        return true;
    }
    if (strcmp(name, "tls_only") == 0)
        value = reports(node, "client_tls", "required") ? "yes" : "no";
    if (strcmp(name, "peer_auth_required") == 0)
        value = reports(node, "peer_auth", "tls") || reports(node, "peer_auth", "secret") ? "yes" : "no";
    snprintf(ret, size, "%s", value != nullptr ? value : "");
    return value != nullptr;
}

/* Does the node certainly lack what this requirement needs? The node's own test is put_lacks(). */
static bool cannot_enforce(const struct report_node *node, const char *name)
{
    bool lacks_certificate = reports(node, "client_tls", "off") || is_configured(node, "tls_cert_file", "");
    if (strcmp(name, "tls_only") == 0)
        return lacks_certificate;
    if (strcmp(name, "tls_client_certs") == 0)
        return lacks_certificate || is_configured(node, "tls_ca_file", "");
    if (strcmp(name, "metrics_tls") == 0)
        return lacks_certificate && node->settings != nullptr && !is_configured(node, "metrics_listen", "");
    if (strcmp(name, "peer_auth_required") != 0)
        return false;
    bool may_send = node->settings == nullptr || is_configured(node, "peer_tls", "send") ||
                    is_configured(node, "peer_secret_use", "send");
    return reports(node, "peer_auth", "none") || (reports(node, "peer_auth", "optional") && !may_send);
}

/* ---- One setting ---- */

static const char *shown(const char *value)
{
    return value[0] != '\0' ? value : "none";
}

static void note_blocked(struct report *r, const char *name, const struct report_node *has,
                         const struct report_node *lacks)
{
    report_find(r, FINDING_NOTE, "the feature level cannot rise to %d, because %s has %s, which %s cannot enforce",
                LEVEL_SEVENTH, has->name, name, lacks->name);
    report_advise(r, "on %s, %s; or set %s = no on all nodes", lacks->name, settings_advice(name), name);
}

static void note_outcome(struct report *r, const char *name, const struct survey *s, size_t winner)
{
    char all[700] = "";
    for (size_t i = 0; i < s->n; i++)
        snprintf(all + strlen(all), sizeof all - strlen(all), "%s%s on %s", i > 0 ? ", " : "", shown(s->values[i]),
                 s->nodes[i]->name);
    report_find(r, FINDING_NOTE, "%s differs between the members: %s", name, all);
    report_advise(r,
                  "after the upgrade to feature level %d, all nodes will have %s%s; for another value, give it to all "
                  "nodes first",
                  LEVEL_SEVENTH, strcmp(name, "audit_file") == 0 ? "an audit file" : shown(s->values[winner]),
                  s->n < (size_t)r->n_members ? ", unless the value of another member prevails" : "");
}

static void judge_setting(struct report *r, const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    const struct report_node *members[CLIENT_NODES_MAX];
    size_t n = report_members_up(r, members);
    struct survey s = {};
    bool differs = false;
    for (size_t i = 0; i < n; i++) {
        if (!read_value(members[i], setting, s.texts[s.n], sizeof s.texts[0]))
            continue;
        differs |= strcmp(s.texts[s.n], s.texts[0]) != 0;
        s.values[s.n] = s.texts[s.n];
        s.nodes[s.n++] = members[i];
    }
    if (s.n == 0)
        return;
    size_t winner = cluster_value_choose(setting, s.values, s.n);
    r->settings_differ |= differs;
    for (size_t i = 0; strcmp(s.values[winner], "yes") == 0 && i < n; i++) {
        if (cannot_enforce(members[i], name)) {
            note_blocked(r, name, s.nodes[winner], members[i]);
            return;
        }
    }
    if (differs)
        note_outcome(r, name, &s, winner);
}

/* ---- All settings ---- */

static void note_unknown(struct report *r)
{
    const struct report_node *members[CLIENT_NODES_MAX];
    for (size_t i = 0, n = report_members_up(r, members); n > 1 && i < n; i++) {
        if (members[i]->settings != nullptr || report_number(members[i], "feature_level_known") >= LEVEL_SEVENTH)
            continue;
        report_find(r, FINDING_NOTE, "most settings of the members that run version %s were not compared",
                    members[i]->version);
        report_advise(r, "to see what the upgrade changes, run 'holdfast status' as a user who may run CONFIG GET");
        return;
    }
}

/* Nodes do not publish their passwords, so only this client's login can show a difference. */
static void note_passwords(struct report *r)
{
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++) {
        if (node->id == 0 || node->cause != CAUSE_WRONG_PASSWORD)
            continue;
        report_find(r, FINDING_NOTE,
                    "%s rejects a password that other members accept; after the upgrade to feature level %d, all nodes "
                    "will have the requirepass of most members, or in a tie that of the lowest ID",
                    node->name, LEVEL_SEVENTH);
        return;
    }
}

/* Version 0.6 cannot keep the hold of a removed node, so an operator must be able to see that none is left. */
static void note_missing_hold(struct report *r)
{
    const struct report_node *members[CLIENT_NODES_MAX];
    size_t n = report_members_up(r, members);
    size_t n_upgraded = 0;
    for (size_t i = 0; i < n; i++) {
        if (report_number(members[i], "feature_level_hold") > 0)
            return;
        n_upgraded += report_number(members[i], "feature_level_known") >= LEVEL_SEVENTH;
    }
    if (n_upgraded == 0 || n_upgraded == n)
        return;
    report_find(r, FINDING_NOTE,
                "no upgraded member holds the feature level, so the last upgrade ends the way back to 0.%d",
                LEVEL_SERVED);
    report_advise(r, "to keep that way open, set feature_level_max = 1 on an upgraded member first");
}

void upgrade_judge(struct report *r)
{
    if (!upgrade_is_ahead(r))
        return;
    note_missing_hold(r);
    note_unknown(r);
    note_passwords(r);
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;)
        if (!config_setting_is_secret(s))
            judge_setting(r, s);
}
