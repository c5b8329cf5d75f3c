/* settings.c - a file that differs from the cluster is a note, because scripts must be able to wait for a healthy
 * cluster while they edit one node after the other. An edit that has failed is a problem. */
#include "node/health/settings.h"
#include "node/client/fields.h"
#include "store/codec/level.h"
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

constexpr size_t LIST_BYTES = 2048;

struct node_list {
    char text[600];
};

static bool lists(const struct report_node *node, const char *field, const char *word)
{
    char list[LIST_BYTES];
    char *rest = list;
    fields_copy(node->info->bytes, field, list, sizeof list);
    for (const char *item; (item = strsep(&rest, ", ")) != nullptr;)
        if (strcmp(item, word) == 0)
            return true;
    return false;
}

/* Finds the members that have this word in a field of their INFO. Returns false if there is none. */
static bool find_members(const struct report *r, const char *field, const char *word, struct node_list *ret)
{
    const struct report_node *members[CLIENT_NODES_MAX];
    ret->text[0] = '\0';
    for (size_t i = 0, n = report_members_up(r, members); i < n; i++) {
        size_t len = strlen(ret->text);
        if (lists(members[i], field, word))
            snprintf(ret->text + len, sizeof ret->text - len, "%s%s", len > 0 ? ", " : "", members[i]->name);
    }
    return ret->text[0] != '\0';
}

const char *settings_advice(const char *name)
{
    if (strcmp(name, "audit_file") == 0)
        return "create the directory of the file that 'CONFIG GET audit_file' returns, and let the node write to it; "
               "until then, audit events go to the node's log";
    if (strcmp(name, "peer_auth_required") == 0)
        return "take peer_tls or peer_secret_use to the mode 'send' or 'require', and restart the node";
    return strcmp(name, "tls_client_certs") == 0 ? "set tls_cert_file, tls_ca_file and tls_only, and restart the node"
                                                 : "set tls_cert_file, and restart the node";
}

static void find_ignored_password(struct report *r, enum finding_weight weight, const struct node_list *nodes)
{
    report_find(r, weight, "the password in the settings of %s has no effect, because the user default has another one",
                nodes->text);
    report_advise(r,
                  "if it is to replace the cluster's password, run 'holdfast user rotate default --now --password-file "
                  "FILE'; if it is outdated, give %s the current one, for example in a renewed bundle, and reload",
                  nodes->text);
}

static void note_differing(struct report *r, const struct config_setting *setting, const struct node_list *nodes)
{
    const char *name = config_setting_name(setting);
    if (config_setting_is_secret(setting)) {
        find_ignored_password(r, FINDING_WRONG, nodes);
        return;
    }
    report_find(r, FINDING_NOTE, "the cluster's %s overrides another value in the settings of %s", name, nodes->text);
    if (strcmp(name, "peer_auth_required") == 0)
        report_advise(r, "give all nodes the same mode in peer_tls or peer_secret_use, and restart them");
    else
        report_advise(r, "compare them with 'holdfast config show %s', then correct or remove the line, and reload",
                      name);
}

static void note_removed(struct report *r, const struct config_setting *setting, const struct node_list *nodes)
{
    const char *name = config_setting_name(setting);
    report_find(r, FINDING_NOTE, "the cluster keeps %s, although it was removed from the settings of %s", name,
                nodes->text);
    if (config_setting_is_path(setting) || report_level(r) < LEVEL_SEVENTH)
        report_advise(r, "restore the line, with the value that you want, and reload");
    else
        report_advise(r, "restore the line, or return to the default with 'holdfast config unset %s'", name);
}

void settings_judge_files(struct report *r, const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    struct node_list nodes;
    if (find_members(r, "settings_differing", name, &nodes))
        note_differing(r, setting, &nodes);
    if (find_members(r, "settings_removed", name, &nodes))
        note_removed(r, setting, &nodes);
    if (find_members(r, "settings_deferred", name, &nodes)) {
        r->settings_differ = true;
        report_find(r, FINDING_NOTE, "%s applies only to %s, because another node cannot enforce it", name, nodes.text);
        report_advise(r, "on each other node, %s", settings_advice(name));
    }
}

static void judge_setting(struct report *r, const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    struct node_list nodes;
    if (find_members(r, "settings_need_restart", name, &nodes)) {
        report_find(r, FINDING_NOTE, "the edit of %s is not in effect on %s", name, nodes.text);
        report_advise(r, "it needs a restart, for example with 'holdfast rolling-restart'");
    }
    if (!config_setting_is_shared(setting))
        return;
    if (find_members(r, "unenforced_policy", name, &nodes)) {
        report_find(r, FINDING_WRONG, "the cluster has %s, but %s cannot enforce it", name, nodes.text);
        report_advise(r, "on %s, %s", nodes.text, settings_advice(name));
    }
    settings_judge_files(r, setting);
}

/* The web UI judges on a node's loop, so it must not search every INFO for every setting. */
static void mark_mentioned(const struct report_node *node, bool is_mentioned[CONFIG_SETTINGS_MAX])
{
    static const char *const fields[] = {"settings_differing", "settings_removed", "settings_deferred",
                                         "settings_need_restart", "unenforced_policy"};
    char list[LIST_BYTES];
    for (size_t i = 0; i < countof(fields); i++) {
        fields_copy(node->info->bytes, fields[i], list, sizeof list);
        for (char *rest = list, *name; (name = strsep(&rest, ", ")) != nullptr;) {
            const struct config_setting *setting = config_setting_find(name, strlen(name));
            if (setting != nullptr)
                is_mentioned[config_setting_index(setting)] = true;
        }
    }
}

void settings_judge(struct report *r)
{
    struct node_list nodes;
    if (find_members(r, "settings_reload_failed", "1", &nodes)) {
        report_find(r, FINDING_WRONG, "the last reload of the settings failed on %s, so its edits are not in effect",
                    nodes.text);
        report_advise(r, "read the reason in the log of %s, correct the settings, and reload", nodes.text);
    }
    if (find_members(r, "settings_partial", "requirepass", &nodes)) {
        report_find(r, FINDING_NOTE, "the password that was replaced in the settings of %s still works", nodes.text);
        report_advise(
            r,
            "the user default has several passwords; if that one has leaked, run 'holdfast user rotate default --now'");
    }
    if (find_members(r, "settings_unknown", "requirepass", &nodes)) {
        r->settings_differ = true;
        find_ignored_password(r, FINDING_NOTE, &nodes);
    }
    bool is_mentioned[CONFIG_SETTINGS_MAX] = {};
    for (int i = 0; i < r->n_nodes; i++)
        if (r->nodes[i].up)
            mark_mentioned(&r->nodes[i], is_mentioned);
    for (size_t i = 0; i < CONFIG_SETTINGS_MAX; i++)
        if (is_mentioned[i])
            judge_setting(r, config_setting_at(i));
}
