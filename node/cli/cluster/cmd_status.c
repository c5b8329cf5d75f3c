/* cmd_status.c - the report for people, as a table, and for programs, as JSON whose names stay. */
#include "node/cli/cluster/cmd_status.h"
#include "node/cli/base/ctl.h"
#include "node/cli/base/json.h"
#include "node/cli/cluster/data_kinds.h"
#include "node/cli/cluster/job_notes.h"
#include "node/cli/cluster/members.h"
#include "node/cli/cluster/usage.h"
#include "node/cli/base/progress.h"
#include "node/cli/base/screen.h"
#include "store/base/clock.h"
#include "node/cli/base/table.h"
#include <inttypes.h>
#include <jansson.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#define WAIT_POLL_MS 200
#define WATCH_MS_DEFAULT 2000

void (*status_note_users)(const struct ctl *ctl, struct report *r);

/* ---- For people ---- */

enum column { NODE, ROLE, ADDRESS, TERM, COMMIT, APPLIED, LAG, UPTIME, HEARD, FREE, N_COLUMNS };

static const char *const titles[N_COLUMNS] = {NULL,      "ROLE", "ADDRESS", "TERM",  "COMMIT",
                                              "APPLIED", "LAG",  "UPTIME",  "HEARD", "FREE"};

struct node_row {
    char cells[N_COLUMNS][80];
    enum screen_color color;
};

static void show_bytes(char *cell, size_t size, int64_t bytes)
{
    static const char units[] = "BKMGT";
    int unit = 0;
    double shown = (double)bytes;
    for (; shown >= 1024 && units[unit + 1] != '\0'; unit++)
        shown /= 1024;
    snprintf(cell, size, shown < 10 && unit > 0 ? "%.1f%c" : "%.0f%c", shown, units[unit]);
}

/* How long ago the leader heard from it. */
static void show_heard(char *cell, size_t size, int64_t ms)
{
    if (ms < 10000)
        snprintf(cell, size, "%.1fs", (double)ms / 1000);
    else
        snprintf(cell, size, "%s", duration_text(ms / 1000 * 1000, true).text);
}

static void fill_row(struct node_row *row, const struct report *r, const struct report_node *node)
{
    const size_t size = sizeof row->cells[0];
    bool leads = r->leader >= 0 && node == &r->nodes[r->leader];
    members_id_cell(node->id, row->cells[NODE]);
    snprintf(row->cells[ROLE], size, "%s",
             node->up                 ? node->role
             : node->is_stray         ? "-"
             : node->obstacle != NULL ? "unknown"
                                      : "down");
    snprintf(row->cells[ADDRESS], size, "%.79s", node->address);
    row->color = node->is_stray           ? SCREEN_FAINT
                 : node->obstacle != NULL ? SCREEN_WARN
                 : !node->up              ? SCREEN_BAD
                 : leads                  ? SCREEN_GOOD
                                          : SCREEN_PLAIN;
    for (int c = TERM; c < N_COLUMNS; c++)
        strcpy(row->cells[c], "-");
    if (node->heard_ms >= 0 && !leads)
        show_heard(row->cells[HEARD], size, node->heard_ms);
    if (!node->up)
        return;
    snprintf(row->cells[TERM], size, "%" PRId64, node->term);
    snprintf(row->cells[COMMIT], size, "%" PRId64, node->commit_index);
    snprintf(row->cells[APPLIED], size, "%" PRId64, node->applied_index);
    snprintf(row->cells[LAG], size, "%" PRId64, node->lag);
    snprintf(row->cells[UPTIME], size, "%s", duration_text(node->uptime_s * 1000, true).text);
    if (node->disk_free >= 0)
        show_bytes(row->cells[FREE], size, node->disk_free);
}

static enum ctl_exit print_table(const struct report *r)
{
    struct table t = {(struct table_column[N_COLUMNS]){{0}}, N_COLUMNS};
    bool ok = table_row(&t, SCREEN_FAINT);
    for (int c = 0; ok && c < N_COLUMNS; c++) {
        t.columns[c].is_right_aligned = c >= TERM;
        fputs(c == NODE ? members_id_title() : titles[c], table_cell(&t));
    }
    for (int i = 0; i < r->n_nodes; i++) {
        struct node_row row;
        fill_row(&row, r, &r->nodes[i]);
        ok = table_row(&t, row.color);
        for (int c = 0; ok && c < N_COLUMNS; c++)
            fputs(row.cells[c], table_cell(&t));
    }
    return table_flush(&t);
}

static void print_summary(const struct report *r)
{
    char summary[REPORT_SUMMARY_MAX];
    enum ctl_exit status = report_status(r);
    const char *verdict = r->settings_differ ? ": serving, but the members' settings differ" : ": healthy";
    report_summary(r, summary);
    printf("%s%s%s%s\n",
           screen_color(status == CTL_OK && !r->settings_differ ? SCREEN_GOOD
                        : r->serves                             ? SCREEN_WARN
                                                                : SCREEN_BAD),
           summary, status == CTL_OK ? verdict : "", screen_color(SCREEN_PLAIN));
}

static enum ctl_exit print_report(const struct report *r)
{
    print_summary(r);
    report_print_findings(r);
    puts("");
    enum ctl_exit status = print_table(r);
    report_print_advice(r);
    return status;
}

/* ---- For programs ---- */

/* NULL where a number is not known. */
static json_t *json_known(int64_t n)
{
    return n >= 0 ? json_integer(n) : json_null();
}

static json_t *json_node(const struct report_node *n)
{
    json_t *json = json_pack("{s:s, s:I, s:b, s:b, s:b, s:o}", "address", n->address, "id", (json_int_t)n->id, "up",
                             (int)n->up, "refuses_login", !n->up && report_rejects_client(n), "voter", (int)n->voter,
                             "last_heard_ms", json_known(n->heard_ms));
    json_t *more = n->up ? json_pack("{s:o, s:b, s:I, s:I, s:I, s:I, s:I, s:I, s:o, s:o, s:o, s:b}", "role",
                                     report_json_text(n->role), "ready", (int)n->ready, "term", (json_int_t)n->term,
                                     "leader_id", (json_int_t)n->leader_id, "commit_index", (json_int_t)n->commit_index,
                                     "applied_index", (json_int_t)n->applied_index, "lag", (json_int_t)n->lag,
                                     "uptime_seconds", (json_int_t)n->uptime_s, "cluster_id",
                                     report_json_text(n->cluster_id), "state_hash", report_json_text(n->state_hash),
                                     "version", report_json_text(n->version), "short_of_disk", (int)n->short_of_disk)
                         : json_pack("{s:o, s:b}", "why", report_json_text(n->why), "unknown", n->obstacle != NULL);
    json_object_update_missing(json, more);
    json_decref(more);
    if (n->up) {
        json_object_set_new(json, "cluster_identity", ctl_json_identity(n->cluster_identity));
        json_object_set_new(json, "leader_priority", json_integer(report_number(n, "leader_priority")));
    }
    more = n->up ? json_pack("{s:o, s:I, s:b, s:b, s:I, s:I, s:b}", "disk_free_bytes", json_known(n->disk_free),
                             "disk_reserve_bytes", (json_int_t)n->disk_reserve, "draining", (int)n->draining,
                             "installing", (int)n->installing, "leaderless_ms", (json_int_t)n->leaderless_ms,
                             "clock_ahead_ms", (json_int_t)(n->wall_us / 1000), "healing", (int)(n->healing != 0))
                 : NULL;
    json_object_update_missing(json, more);
    json_decref(more);
    return json;
}

static json_t *json_nodes(const struct report *r)
{
    json_t *nodes = json_array();
    for (int i = 0; i < r->n_nodes; i++)
        json_array_append_new(nodes, json_node(&r->nodes[i]));
    return nodes;
}

static enum ctl_exit print_json(const struct ctl *ctl, const struct report *r, json_t *holders)
{
    char summary[REPORT_SUMMARY_MAX];
    const struct report_node *leader = r->leader >= 0 ? &r->nodes[r->leader] : NULL;
    bool repeated = option_given(ctl->options, "watch"); /* A line each. */
    report_summary(r, summary);
    json_t *json =
        json_pack("{s:s, s:b, s:b, s:i, s:i, s:i, s:i, s:I, s:s, s:I, s:o, s:o, s:o}", "summary", summary, "well",
                  report_status(r) == CTL_OK, "serves", (int)r->serves, "nodes_up", r->n_up, "nodes_listed", r->n_nodes,
                  "voters", r->n_voters, "voters_reachable", r->n_reachable, "leader_id",
                  (json_int_t)(leader ? leader->id : r->followed_id), "leader_address", leader ? leader->address : "",
                  "term", (json_int_t)(leader ? leader->term : r->followed_term), "problems",
                  report_json_findings(r, false), "notes", report_json_findings(r, true), "nodes", json_nodes(r));
    json_object_set_new(json, "voters_ready", json_integer(r->n_ready));
    json_object_set_new(json, "nodes_unknown", json_integer(r->n_unknown));
    json_object_set_new(json, "next", report_json_advice(r));
    json_object_set(json, "limit_holders", holders);
    return repeated ? ctl_print_json(json) : ctl_print_json_indented(json);
}

/* ---- The command ---- */

/* Returns the ID of a learner that wants to vote, or that is not running and so may want to. 0: there is none. */
static int64_t learner_to_promote(const struct report *r)
{
    for (const struct report_member *m = r->members; m < r->members + r->n_members; m++) {
        const struct report_node *node = report_node_by_id(r, m->id);
        if (!m->voter && (node != NULL && node->up ? node->wants_vote : !m->linked))
            return m->id;
    }
    return 0;
}

static const char *first_problem(const struct report *r)
{
    for (int i = 0; i < r->n_findings; i++)
        if (r->findings[i].weight != FINDING_NOTE)
            return r->findings[i].text;
    return "a learner is not a voter yet";
}

/* Gathers reports until the cluster is healthy and has no learner to promote, or wait_ms have passed. A
 * rejected login ends the wait. */
static int gather_settled(const struct ctl *ctl, int64_t wait_ms, struct report *ret)
{
    struct progress progress;
    uint64_t deadline_ms = clock_monotonic_ms() + (uint64_t)wait_ms;
    int rc;
    progress_begin(&progress);
    while ((rc = report_gather(ctl, ret)) == 0 && clock_monotonic_ms() < deadline_ms &&
           report_status(ret) != CTL_REFUSED && (report_status(ret) != CTL_OK || learner_to_promote(ret) != 0)) {
        progress_say(&progress, "waiting: %s", first_problem(ret));
        report_release(ret);
        poll(NULL, 0, WAIT_POLL_MS);
    }
    progress_end(&progress);
    return rc;
}

static enum ctl_exit look(struct ctl *ctl)
{
    struct report report;
    enum ctl_exit status = CTL_OK;
    bool waits = option_given(ctl->options, "wait");
    int rc = gather_settled(ctl, option_number(ctl->options, "wait", 0), &report);
    json_t *holders = rc == 0 ? usage_add_notes(ctl, &report) : NULL;
    int64_t learner = rc == 0 && waits ? learner_to_promote(&report) : 0;
    if (learner != 0) {
        report_find(&report, FINDING_WRONG, "timed out waiting for %s to become a voter",
                    report_name(&report, learner).text);
        report_advise(&report, "check that %s is running and catches up, and read its log",
                      report_name(&report, learner).text);
    }
    if (rc == 0) {
        data_kinds_add_notes(ctl, &report);
        status_note_users(ctl, &report);
        job_notes_add(ctl, &report);
    }
    screen_picture();
    if (rc != 0)
        status = ctl_failed(ctl, rc);
    else if (ctl->options->json)
        status = print_json(ctl, &report, holders);
    else
        status = print_report(&report);
    if (status == CTL_OK)
        status = report_status(&report);
    json_decref(holders);
    report_release(&report);
    return status;
}

/* "--watch=5", "--watch 5", or without a time. */
static enum ctl_exit cmd_status(struct ctl *ctl)
{
    int64_t every_ms = option_number(ctl->options, "watch", WATCH_MS_DEFAULT);
    if (option_given(ctl->options, "watch") && option_given(ctl->options, "wait"))
        return ctl_say(CTL_USAGE, "--wait and --watch cannot be used together");
    if (!option_given(ctl->options, "watch") && ctl->argc == 0)
        return look(ctl);
    if (ctl->argc > 0 && (!option_given(ctl->options, "watch") || !options_duration(ctl->argv[0], &every_ms)))
        return ctl_usage(ctl->command, NULL);
    return screen_repeat(ctl, every_ms, look);
}

// clang-format off
const struct ctl_command status_command = {
    .name = "status", .usage = "[--watch [TIME] | --wait TIME]", .group = GROUP_MONITORING, .run = cmd_status,
    .args_max = 1, .timeout_ms = QUICK_TIMEOUT_MS, .has_json = true,
    .options = OPTIONS(
        {"wait", "TIME", OPTION_DURATION_OR_ZERO,
         .help = "Wait at most TIME until the cluster is healthy and every joining node is a voter. The exit status "
                 "is 0 only if that happens."},
        {"watch", "[TIME]", OPTION_DURATION,
         .help = "Refresh every TIME until interrupted (default: 2 s)."}),
    .help = {
        .summary = "Show the state of every node and any problems",
        .details = "Queries the nodes in --nodes and all other members in parallel, and works without a leader. The "
                   "output has a summary, problems (marked '!'), notes (marked '-'), a table of nodes, and advice. "
                   "Notes do not affect the exit status. They include missing backups, files that differ from the "
                   "cluster's settings, the settings that an upgrade will change, and the jobs, workflows and "
                   "schedules that need attention and that your user may read. If a limit is nearly reached, a note "
                   "names the user who holds most of it, provided that you may list users or are that user.\n"
                   "The table includes these columns:\n"
                   "ID\tThe node ID, which is not a host name.\n"
                   "LAG\tCommitted log entries that the node has not applied yet.\n"
                   "UPTIME\tTime since the node started.\n"
                   "HEARD\tTime since the leader last received a message from the node.\n"
                   "FREE\tFree space on the node's disk.",
        .timeout = NODE_TIMEOUT_NOTE,
        .examples = "holdfast status\n"
                    "holdfast status --wait 1m\n"
                    "holdfast status --output json",
        .exits = HEALTH_EXITS}};
// clang-format on
