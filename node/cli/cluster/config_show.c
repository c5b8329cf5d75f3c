/* config_show.c - `holdfast config show` asks every member. A setting of the cluster has one row if their values agree,
 * which they need not do below feature level 7, or while a requirement is deferred. */
#include "node/cli/base/json.h"
#include "node/cli/base/loss.h"
#include "node/cli/base/view.h"
#include "node/cli/cluster/config.h"
#include "node/cli/cluster/report.h"
#include "node/settings/spelling.h"
#include "store/codec/level.h"
#include <fnmatch.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <string.h>

constexpr unsigned TYPOS_MAX = 3;
static const char *const titles[] = {"NAME", "NODE", "VALUE", "SOURCE", "FILES THAT DIFFER"};

struct listing {
    const struct ctl *ctl;
    bool is_selected[CONFIG_SETTINGS_MAX];
    bool needs_every_node;
    struct report report;
    struct ask asks[CLIENT_NODES_MAX];
    int64_t ids[CLIENT_NODES_MAX];
    size_t n;
    struct table table;
};

/* ---- Selecting ---- */

const struct config_setting *config_demand_setting(const char *name, size_t len)
{
    const struct config_setting *s = config_setting_find(name, len);
    if (s != nullptr)
        return config_setting_is_shared(s) && config_setting_is_secret(s) ? config_setting_named("requirepass") : s;
    char typed[SPELLING_WORD_MAX + 1];
    const char *meant = nullptr;
    unsigned least = TYPOS_MAX + 1;
    snprintf(typed, sizeof typed, "%.*s", (int)len, name);
    for (size_t i = 0; (s = config_setting_at(i)) != nullptr; i++) {
        const char *other = config_setting_name(s);
        unsigned distance =
            len > TYPOS_MAX && strstr(other, typed) != nullptr ? TYPOS_MAX : spelling_distance(typed, other);
        if (distance < least) {
            least = distance;
            meant = other;
        }
    }
    if (meant != nullptr)
        ctl_say(CTL_USAGE, "unknown setting '%s'; did you mean %s?", typed, meant);
    else
        ctl_say(CTL_USAGE, "unknown setting '%s'; see 'holdfast config show --all'", typed);
    return nullptr;
}

static void select_setting(struct listing *l, const struct config_setting *setting)
{
    l->is_selected[config_setting_index(setting)] = true;
    l->needs_every_node |= !config_setting_is_shared(setting);
}

static enum ctl_exit select_word(struct listing *l, const char *word)
{
    const struct config_setting *s;
    if (strpbrk(word, "*?[") == nullptr) {
        if ((s = config_demand_setting(word, strlen(word))) == nullptr)
            return CTL_USAGE;
        select_setting(l, s);
        return CTL_OK;
    }
    bool matches = false;
    for (size_t i = 0; (s = config_setting_at(i)) != nullptr; i++) {
        if (fnmatch(word, config_setting_name(s), FNM_CASEFOLD) == 0) {
            select_setting(l, s);
            matches = true;
        }
    }
    return matches ? CTL_OK : ctl_say(CTL_USAGE, "no setting matches '%s'; see 'holdfast config show --all'", word);
}

static enum ctl_exit select_settings(struct listing *l)
{
    const struct ctl *ctl = l->ctl;
    enum ctl_exit status = CTL_OK;
    for (int i = 1; i < ctl->argc && status == CTL_OK; i++)
        status = select_word(l, ctl->argv[i]);
    const struct config_setting *s;
    for (size_t i = 0; ctl->argc == 1 && (s = config_setting_at(i)) != nullptr; i++)
        if (config_setting_is_shared(s) || option_given(ctl->options, "all"))
            select_setting(l, s);
    return status;
}

/* ---- Asking ---- */

static enum ctl_exit ask_members(struct listing *l)
{
    const struct report *r = &l->report;
    const struct report_node *members[CLIENT_NODES_MAX];
    l->n = report_members_up(r, members);
    for (size_t i = 0; i < l->n; i++) {
        if (report_number(members[i], "feature_level_known") < LEVEL_SEVENTH)
            return ctl_say(CTL_REFUSED,
                           "%s runs version %s, which cannot report the sources of its settings; read its values with "
                           "'holdfast --nodes %s call CONFIG GET PATTERN'",
                           members[i]->name, members[i]->version, members[i]->address);
        l->asks[i].address = members[i]->address;
        l->ids[i] = members[i]->id;
    }
    int rc = ask_all(l->ctl, l->asks, l->n, 2, (const char *const[]){"CONFIG", "SHOW"});
    if (rc != 0)
        return ctl_failed(l->ctl, rc);
    for (size_t i = 0; i < l->n; i++) {
        const struct resp_value *reply = l->asks[i].reply;
        if (reply == nullptr)
            return ctl_say(CTL_UNAVAILABLE, "%s: %s", members[i]->name, l->asks[i].why);
        if (reply->type != RESP_ARRAY)
            return reply->type == RESP_ERROR ? ctl_reply(&l->asks[i].reply) : ctl_surprised();
    }
    return CTL_OK;
}

static void report_gaps(const struct listing *l)
{
    const struct report *r = &l->report;
    bool is_shared = report_level(r) >= LEVEL_SEVENTH;
    if (is_shared && !r->serves)
        loss_report(CTL_UNAVAILABLE, "the cluster is unavailable, so these values may be outdated");
    for (int i = 0; (l->needs_every_node || !is_shared) && i < r->n_members; i++) {
        const struct report_node *node = report_node_by_id(r, r->members[i].id);
        if (node == nullptr || !node->up)
            loss_report(CTL_UNAVAILABLE, "the settings of %s are missing; see 'holdfast status'",
                        report_name(r, r->members[i].id).text);
    }
}

/* ---- Printing. The node 0 stands for all nodes. ---- */

static enum ctl_exit print_json(int64_t node, const struct resp_value *row, const struct resp_value *differing)
{
    json_t *files = json_object();
    for (int64_t i = 0; i < view_pairs(differing); i++)
        json_object_set_new(files, differing->parts[2 * i].bytes, view_json(&differing->parts[2 * i + 1]));
    json_t *json = view_json(row);
    json_object_set_new(json, "differing_nodes", files);
    json_object_set_new(json, "node", node != 0 ? json_integer(node) : json_null());
    return ctl_print_json(json);
}

static const char *shown(const char *value)
{
    return value != nullptr && value[0] != '\0' ? value : "\"\"";
}

static enum ctl_exit print_row(struct listing *l, int64_t node, const struct resp_value *row)
{
    const struct resp_value *differing = view_field(row, "differing-nodes");
    if (differing == nullptr)
        return ctl_surprised();
    if (l->ctl->options->json)
        return print_json(node, row, differing);
    if (!table_row(&l->table, SCREEN_PLAIN))
        return ctl_failed(l->ctl, CLIENT_ENOMEM);
    fputs(view_text(row, "name"), table_cell(&l->table));
    if (node != 0)
        fprintf(table_cell(&l->table), "%" PRId64, node);
    else
        fputs("all", table_cell(&l->table));
    fputs(shown(view_text(row, "value")), table_cell(&l->table));
    fputs(view_text(row, "source"), table_cell(&l->table));
    FILE *cell = table_cell(&l->table);
    for (int64_t i = 0; i < view_pairs(differing); i++)
        fprintf(cell, "%snode %s: %s", i > 0 ? ", " : "", differing->parts[2 * i].bytes,
                shown(differing->parts[2 * i + 1].bytes));
    fputs(view_pairs(differing) > 0 ? "" : "-", cell);
    return CTL_OK;
}

static const struct resp_value *find_row(const struct resp_value *rows, const char *name)
{
    for (int64_t i = 0; i < rows->n; i++)
        if (strcmp(view_text(&rows->parts[i], "name"), name) == 0)
            return &rows->parts[i];
    return nullptr;
}

static enum ctl_exit print_setting(struct listing *l, const struct config_setting *setting)
{
    const struct resp_value *rows[CLIENT_NODES_MAX] = {};
    bool is_common = config_setting_is_shared(setting);
    for (size_t i = 0; i < l->n; i++) {
        if ((rows[i] = find_row(l->asks[i].reply, config_setting_name(setting))) == nullptr)
            return CTL_OK; /* requirepass stands for its hash. */
        is_common &= strcmp(view_text(rows[i], "value"), view_text(rows[0], "value")) == 0;
    }
    enum ctl_exit status = CTL_OK;
    for (size_t i = 0; i < (is_common ? 1 : l->n) && status == CTL_OK; i++)
        status = print_row(l, is_common ? 0 : l->ids[i], rows[i]);
    return status;
}

static enum ctl_exit print_settings(struct listing *l)
{
    enum ctl_exit status = CTL_OK;
    bool has_titles = !l->ctl->options->json && table_row(&l->table, SCREEN_FAINT);
    for (size_t i = 0; has_titles && i < countof(titles); i++)
        fputs(titles[i], table_cell(&l->table));
    for (size_t i = 0; i < CONFIG_SETTINGS_MAX && status == CTL_OK; i++)
        if (l->is_selected[i])
            status = print_setting(l, config_setting_at(i));
    enum ctl_exit flushed = table_flush(&l->table);
    return status != CTL_OK ? status : flushed;
}

static enum ctl_exit report_no_member(const struct report *r)
{
    for (const struct report_node *node = r->nodes; node < r->nodes + r->n_nodes; node++)
        ctl_note("%s %s", node->name, node->why);
    return ctl_say(r->is_denied ? CTL_REFUSED : CTL_UNAVAILABLE,
                   "no node reported its settings; see 'holdfast status'");
}

enum ctl_exit config_show(struct ctl *ctl)
{
    struct listing l = {ctl, .table = {(struct table_column[countof(titles)]){}, countof(titles)}};
    enum ctl_exit status = select_settings(&l);
    if (status != CTL_OK)
        return status;
    ctl->timeout_ms = effective_timeout_ms(ctl->options, QUICK_TIMEOUT_MS);
    int rc = report_gather(ctl, &l.report);
    status = rc != 0 ? ctl_failed(ctl, rc) : ask_members(&l);
    if (status == CTL_OK)
        status = l.n > 0 ? print_settings(&l) : report_no_member(&l.report);
    if (status == CTL_OK)
        report_gaps(&l);
    ask_release(l.asks, l.n);
    report_release(&l.report);
    return status;
}
