/* cmd_config.c - `holdfast config`. CONFIG SET changes one node for a setting of the machine, and below feature level 7.
 * This command refuses those cases, so that its success always means all nodes. */
#include "node/cli/base/loss.h"
#include "node/cli/base/view.h"
#include "node/cli/cluster/config.h"
#include "node/cli/cluster/members.h"
#include "node/cli/cluster/report.h"
#include "node/client/channel.h"
#include "node/client/fields.h"
#include "node/health/settings.h"
#include "store/base/minmax.h"
#include "store/codec/level.h"
#include <inttypes.h>
#include <string.h>

constexpr unsigned POLL_MS = 20;

struct change {
    const struct ctl *ctl;
    bool has_values;
    const char *words[2 + 2 * CONFIG_SETTINGS_MAX];
    int n_words;
    bool is_changed[CONFIG_SETTINGS_MAX];
    int64_t index; /* The change has this log index or a higher one. */
};

/* ---- Arguments ---- */

static enum ctl_exit check_setting(const struct change *c, const struct config_setting *setting)
{
    const char *name = config_setting_name(setting);
    if (setting == config_setting_named("feature_level_max"))
        return ctl_say(CTL_USAGE, "feature_level_max belongs to each machine: edit the settings of the node that is to "
                                  "hold or release the level, and reload or restart it; if that node was removed, end "
                                  "its hold with 'holdfast call CONFIG SET feature_level_max 0'");
    if (!config_setting_is_shared(setting))
        return ctl_say(CTL_USAGE, "%s belongs to each machine: edit the node's settings, and %s the node", name,
                       config_setting_is_live(setting) ? "reload" : "restart");
    if (config_setting_is_path(setting))
        return ctl_say(CTL_USAGE, "no command can change the path %s: edit the nodes' settings, and reload the nodes",
                       name);
    if (config_setting_is_secret(setting) && c->has_values)
        return ctl_say(CTL_USAGE, "a password does not belong on a command line; run 'holdfast user rotate default', "
                                  "with --now to reject the old password at once, and --password-file FILE to choose "
                                  "the new one");
    return c->is_changed[config_setting_index(setting)] ? ctl_say(CTL_USAGE, "%s is given twice", name) : CTL_OK;
}

static enum ctl_exit read_arguments(struct change *c)
{
    for (char **word = c->ctl->argv + 1, **end = c->ctl->argv + c->ctl->argc; word < end; word++) {
        size_t len = strcspn(*word, c->has_values ? "=" : "");
        const struct config_setting *setting = config_demand_setting(*word, len);
        if (setting == nullptr || check_setting(c, setting) != CTL_OK)
            return CTL_USAGE;
        c->is_changed[config_setting_index(setting)] = true;
        c->words[c->n_words++] = config_setting_name(setting);
        if (!c->has_values)
            continue;
        if ((*word)[len] == '=')
            c->words[c->n_words++] = *word + len + 1;
        else if (++word < end)
            c->words[c->n_words++] = *word;
        else
            return ctl_say(CTL_USAGE, "%s needs a value", config_setting_name(setting));
    }
    return CTL_OK;
}

/* ---- Before the change ---- */

static int64_t level_holder(const char *info)
{
    return fields_int(info,
                      fields_int(info, "feature_level_known") < LEVEL_SEVENTH ? "node_id" : "feature_level_held_by");
}

static enum ctl_exit refuse_level(const struct ctl *ctl, const char *info)
{
    struct members members = {};
    char why[NODE_NAME_MAX + 80] = "'holdfast status' says why the level does not rise";
    int64_t removed = fields_int(info, "feature_level_held_for");
    if (removed != 0)
        snprintf(why, sizeof why, "the removed node %" PRId64 " still holds the level", removed);
    else if (level_holder(info) != 0 && members_get(ctl, &members) == CTL_OK)
        snprintf(why, sizeof why, "%s runs an older version, is down, or has feature_level_max",
                 members_name(&members, level_holder(info)).text);
    return ctl_say(CTL_REFUSED,
                   "nothing was changed, because each node has its own settings below feature level %d, and %s; finish "
                   "the upgrade, or edit the settings of every node and restart the nodes",
                   LEVEL_SEVENTH, why);
}

/* If no node holds the level, it is about to rise, as in a cluster that has just started. */
static enum ctl_exit demand_level(struct change *c)
{
    for (int64_t deadline_ms = channel_now_ms() + c->ctl->timeout_ms;; channel_pause(POLL_MS)) {
        struct resp_value *reply = nullptr;
        enum ctl_exit status = ctl_ask(c->ctl, false, 2, (const char *const[]){"INFO", "holdfast"}, nullptr, &reply);
        if (status != CTL_OK)
            return status;
        const char *info = reply->bytes != nullptr ? reply->bytes : "";
        bool is_shared = fields_int(info, "feature_level") >= LEVEL_SEVENTH;
        bool is_settled = is_shared || level_holder(info) != 0 || channel_now_ms() >= deadline_ms;
        c->index = fields_int(info, "commit_index") + 1;
        if (is_settled && !is_shared)
            status = refuse_level(c->ctl, info);
        resp_value_free(reply);
        if (is_settled)
            return status;
    }
}

/* ---- After the change ---- */

/* Returns a member that responds, and has yet to apply the change; or nullptr. */
static const struct report_node *find_laggard(const struct change *c, const struct report *r)
{
    const struct report_node *members[CLIENT_NODES_MAX];
    for (size_t i = 0, n = report_members_up(r, members); i < n; i++)
        if (members[i]->applied_index < c->index)
            return members[i];
    return nullptr;
}

static int gather_applied(struct change *c, struct report *ret)
{
    struct ctl quick = *c->ctl;
    quick.timeout_ms = MIN(quick.timeout_ms, QUICK_TIMEOUT_MS);
    int rc = report_gather(&quick, ret);
    if (ret->leader >= 0)
        c->index = MAX(c->index, ret->nodes[ret->leader].commit_index);
    int64_t deadline_ms = channel_now_ms() + c->ctl->timeout_ms;
    while (rc == 0 && find_laggard(c, ret) != nullptr && channel_now_ms() < deadline_ms) {
        report_release(ret);
        channel_pause(POLL_MS);
        rc = report_gather(&quick, ret);
    }
    return rc;
}

static void note_files(const struct change *c, struct report *r)
{
    r->n_findings = 0;
    for (size_t i = 0; i < CONFIG_SETTINGS_MAX; i++)
        if (c->is_changed[i])
            settings_judge_files(r, config_setting_at(i));
    for (int i = 0; i < r->n_findings; i++)
        ctl_note("%s", r->findings[i].text);
}

static void confirm(struct change *c)
{
    struct report r;
    if (gather_applied(c, &r) != 0)
        loss_report(CTL_NO, "the cluster has the change, but memory ran out before all nodes had confirmed it");
    else if (find_laggard(c, &r) != nullptr)
        loss_report(CTL_NO, "the cluster has the change, but %s has not applied it yet; see 'holdfast status'",
                    find_laggard(c, &r)->name);
    else
        note_files(c, &r);
    if (r.n_up == 0 && report_obstacle(&r) != nullptr)
        ctl_note("after this change, no node accepts this client: %s; %s", report_obstacle(&r)->summary,
                 report_obstacle(&r)->advice);
    report_release(&r);
}

static enum ctl_exit change_settings(struct ctl *ctl)
{
    struct resp_value *reply = nullptr;
    bool has_values = strcmp(ctl->argv[0], "set") == 0;
    struct change c = {ctl, has_values, {"CONFIG", has_values ? "SET" : "UNSET"}, 2};
    enum ctl_exit status = read_arguments(&c);
    if (status == CTL_OK)
        status = demand_level(&c);
    if (status == CTL_OK)
        status = ctl_ask(ctl, true, c.n_words, c.words, nullptr, &reply);
    resp_value_free(reply);
    if (status != CTL_OK)
        return status;
    confirm(&c);
    return view_changed(ctl, true);
}

// clang-format off
#define CHANGE_EXITS \
    "0\tEvery node that responds has the change. The others get it when they return.\n" \
    "1\tThe cluster has the change, but a node that responds has not applied it yet.\n" \
    "2\tA setting is unknown, or this command cannot change it.\n" \
    "4\tThe outcome is unknown. Check it with 'holdfast config show'.\n" \
    "5\tThe cluster rejected the change, or is below feature level 7."

static const struct ctl_verb show_verb = {
    .name = "show", .usage = "[NAME|PATTERN...]", .args_max = INT_MAX, .run = config_show,
    .options = OPTIONS({"all", .help = "List the settings of each machine too."}),
    .help = {
        .summary = "Show settings with their values and sources",
        .details = "Without arguments, lists the cluster's settings. A PATTERN may use '*', '?' and '[a-z]'. The "
                   "columns are:\n"
                   "NODE\t'all', or a node ID for a machine's setting and for a value that differs between nodes.\n"
                   "SOURCE\tThe default, or the file or command that set the value.\n"
                   "FILES THAT DIFFER\tThe nodes whose own settings give another value, which has no effect.",
        .timeout = NODE_TIMEOUT_NOTE,
        .examples = "holdfast config show\n"
                    "holdfast config show 'history_*' cache_bytes",
        .exits = "0\tThe settings were printed.\n"
                 "2\tA setting is unknown.\n"
                 "3\tThe values are incomplete or may be outdated, because nodes are down.\n"
                 "5\tA node rejected the request, or runs version 0.6."}};

static const struct ctl_verb set_verb = {
    .name = "set", .usage = "NAME VALUE [NAME VALUE...]", .args_min = 1, .args_max = INT_MAX, .run = change_settings,
    .help = {
        .summary = "Change settings on all nodes",
        .details = "Changes the settings atomically and without a restart. NAME=VALUE works too. A value stays until "
                   "the next change, by this command or by an edit of a node's settings. A note names the nodes "
                   "whose files now give another value.\n"
                   "To change the password, use 'holdfast user rotate default'.",
        .examples = "holdfast config set data_quota_bytes 10g\n"
                    "holdfast config set max_value_bytes=32m max_request_bytes=64m",
        .exits = CHANGE_EXITS}};

static const struct ctl_verb unset_verb = {
    .name = "unset", .usage = "NAME...", .args_min = 1, .args_max = INT_MAX, .run = change_settings,
    .help = {
        .summary = "Return settings to their defaults on all nodes",
        .details = "The default applies even if the nodes' files give a value. Removing a line from the files does "
                   "not change a setting; this command does.",
        .examples = "holdfast config unset data_quota_bytes",
        .exits = CHANGE_EXITS}};

const struct ctl_command config_command = {
    .name = "config", .group = GROUP_ADMINISTRATION, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX,
    .has_json = true, .verbs = VERBS(&show_verb, &set_verb, &unset_verb),
    .help = {
        .summary = "Show and change the cluster's settings",
        .details = "A setting belongs to the cluster or to each machine. The cluster's settings, such as limits and "
                   "quotas, are replicated, and are in backups. A machine's settings, such as addresses, paths and "
                   "memory, come from the node's file, variables and flags. 'holdfastd --help' describes all "
                   "settings.",
        .exits = "0\tThe subcommand succeeded."}};
// clang-format on
