/* cmd_check.c - is the cluster what it should be? What status finds, and what takes a closer look: whether the nodes
 * agree on the members, whether log and state file of each join, whether all have the same state at one index, and
 * whether the state files are whole. A line for each, then what is wrong. */
#include "node/cli/cluster/compare.h"
#include "node/cli/cluster/job_notes.h"
#include "node/cli/base/screen.h"
#include "node/cli/cluster/scrubs.h"
#include "node/cli/base/json.h"
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ITEMS_MAX 8

struct item {
    const char *name;
    bool ok;
    char text[200];
};

struct check {
    struct report report;
    struct comparison comparison;
    struct scrub scrubs[CLIENT_NODES_MAX];
    struct item items[ITEMS_MAX];
    int n_items;
};

[[gnu::format(printf, 4, 5)]] static void item(struct check *c, const char *name, bool ok, const char *format, ...);
static void item(struct check *c, const char *name, bool ok, const char *format, ...)
{
    struct item *it = &c->items[c->n_items++];
    va_list args;
    it->name = name;
    it->ok = ok;
    va_start(args, format);
    vsnprintf(it->text, sizeof it->text, format, args);
    va_end(args);
}

/* ---- Members ---- */

static bool same_member(const struct report_member *a, const struct report_member *b)
{
    return a->voter == b->voter && strcmp(a->peer_address, b->peer_address) == 0;
}

/* Does the node list the same members as the one whose list was taken? The list is in the log: who is far behind has
 * not read the newest yet, and is told of anyway. */
static bool lists_alike(const struct report *r, const struct report_node *node)
{
    if (node->lag > REPORT_LAG_WORTH_TELLING || node->installing)
        return true;
    for (int m = 0; m < r->n_members; m++) {
        struct report_member seen;
        if (!report_seen(node, r->members[m].id, &seen) || !same_member(&seen, &r->members[m]))
            return false;
    }
    return report_number(node, "members") == r->n_members;
}

/* A learner that was taken in and has not come yet is on its way, and no trouble: status has a note of it. */
static int count_expected(const struct report *r)
{
    int n = 0;
    for (int m = 0; m < r->n_members; m++)
        n += r->members[m].voter || r->members[m].heard_ms >= 0 || report_node_by_id(r, r->members[m].id) != NULL;
    return n;
}

static void check_members(struct check *c)
{
    struct report *r = &c->report;
    bool ok = true;
    for (int i = 0; i < r->n_nodes; i++) {
        if (!r->nodes[i].up || r->nodes[i].healing != 0 || lists_alike(r, &r->nodes[i]))
            continue; /* A node without its state has no list either. */
        ok = false;
        report_find(
            r, FINDING_WRONG,
            "the member list of %s differs from that of the other nodes: compare 'holdfast --nodes %s member list'",
            r->nodes[i].name, r->nodes[i].address);
    }
    if (r->n_members == 0) {
        item(c, "members", false, "no responding node has a member list");
        return;
    }
    char unknown[40] = "";
    if (r->n_unknown > 0)
        snprintf(unknown, sizeof unknown, ", %d could not be queried", r->n_unknown);
    item(c, "members", ok && r->n_up >= count_expected(r), "%d listed, %d voting, %d responding%s", r->n_members,
         r->n_voters, r->n_up, unknown);
}

/* ---- What status has looked at ---- */

static void check_versions(struct check *c)
{
    const char *first = NULL;
    bool ok = true;
    for (int i = 0; i < c->report.n_nodes; i++) {
        if (!c->report.nodes[i].up)
            continue;
        first = first != NULL ? first : c->report.nodes[i].version;
        ok = ok && strcmp(first, c->report.nodes[i].version) == 0;
    }
    item(c, "versions", ok, "%s", ok ? first : "differ");
}

static void check_clocks(struct check *c)
{
    int64_t least = INT64_MAX, most = INT64_MIN;
    for (int i = 0; i < c->report.n_nodes; i++) {
        const struct report_node *n = &c->report.nodes[i];
        if (!n->up)
            continue;
        least = n->wall_us < least ? n->wall_us : least;
        most = n->wall_us > most ? n->wall_us : most;
    }
    int64_t apart_ms = (most - least) / 1000;
    item(c, "clocks", apart_ms < REPORT_CLOCK_APART_MS, "%" PRId64 " ms apart", apart_ms);
}

static void check_disks(struct check *c)
{
    int64_t least = INT64_MAX;
    bool ok = true;
    for (int i = 0; i < c->report.n_nodes; i++) {
        const struct report_node *n = &c->report.nodes[i];
        if (!n->up)
            continue;
        ok = ok && !n->short_of_disk;
        least = n->disk_free >= 0 && n->disk_free < least ? n->disk_free : least;
    }
    if (least == INT64_MAX)
        item(c, "disks", ok, "the free space is unknown");
    else
        item(c, "disks", ok, "at least %" PRId64 " MiB are free", least >> 20);
}

/* ---- Logs ---- */

/* The log must go on where the synced part of the state file ends, or what is between is lost with the next crash. */
static bool log_joins(struct report *r, const struct report_node *node)
{
    int64_t first = report_number(node, "first_index"), last = report_number(node, "last_index"),
            synced = report_number(node, "checkpoint_index");
    if (first <= synced + 1 && node->applied_index <= last && node->commit_index <= last)
        return true;
    report_find(r, FINDING_WRONG,
                "the log of %s has a gap: it holds entries %" PRId64 " to %" PRId64
                ", the state file is synced up to index %" PRId64 ", and the applied index is %" PRId64,
                node->name, first, last, synced, node->applied_index);
    report_advise(r, "replace %s: see " RUNBOOK_ONE_LOST, node->name);
    return false;
}

static void check_logs(struct check *c)
{
    int64_t least = INT64_MAX, most = 0;
    bool ok = true;
    for (int i = 0; i < c->report.n_nodes; i++) {
        const struct report_node *n = &c->report.nodes[i];
        if (!n->up)
            continue;
        ok = log_joins(&c->report, n) && ok;
        least = n->last_index < least ? n->last_index : least;
        most = n->last_index > most ? n->last_index : most;
    }
    item(c, "logs", ok, "%s; the last indexes range from %" PRId64 " to %" PRId64, ok ? "no gaps" : "incomplete", least,
         most);
}

/* ---- States ---- */

static int check_states(const struct ctl *ctl, struct check *c)
{
    struct comparison *found = &c->comparison;
    int rc = compare_states(ctl, &c->report, found);
    if (rc != 0)
        return rc;
    if (found->index == 0)
        item(c, "states", false, "could not be compared");
    else
        item(c, "states", !found->differ, "%s on %d node%s at index %" PRId64 ", hash %016" PRIx64,
             found->differ ? "differ" : "identical", found->n_nodes, found->n_nodes == 1 ? "" : "s", found->index,
             found->hash);
    return 0;
}

static int check_files(const struct ctl *ctl, struct check *c)
{
    int64_t rows = 0, took_ms = 0;
    int n_sound = 0, n_asked = 0;
    bool is_denied = false;
    int rc = scrub_files(ctl, &c->report, c->scrubs);
    for (int i = 0; rc == 0 && i < c->report.n_nodes; i++) {
        const struct scrub *s = &c->scrubs[i];
        n_asked += s->state != SCRUB_NOT_ASKED && !scrub_is_denied(s);
        is_denied |= scrub_is_denied(s);
        n_sound += s->state == SCRUB_SOUND;
        rows += s->rows;
        took_ms = s->took_ms > took_ms ? s->took_ms : took_ms;
    }
    if (rc == 0 && !is_denied)
        item(c, "files", n_sound == n_asked, "%d of %d state files are intact: %" PRId64 " rows verified in %.1f s",
             n_sound, n_asked, rows, (double)took_ms / 1000);
    return rc;
}

/* ---- For people ---- */

static void print_items(const struct check *c)
{
    for (int i = 0; i < c->n_items; i++) {
        const struct item *it = &c->items[i];
        printf("  %s%-4s%s  %-8s  %s\n", screen_color(it->ok ? SCREEN_GOOD : SCREEN_BAD), it->ok ? "ok" : "BAD",
               screen_color(SCREEN_PLAIN), it->name, it->text);
    }
}

/* The first thing that kept this client from checking a node, or NULL. */
static const struct obstacle *find_obstacle(const struct check *c)
{
    const struct obstacle *obstacle = report_obstacle(&c->report);
    for (int i = 0; obstacle == NULL && i < c->report.n_nodes; i++)
        if (scrub_is_denied(&c->scrubs[i]))
            obstacle = obstacle_from_cause(c->scrubs[i].cause, true);
    return obstacle;
}

static void print_check(const struct check *c)
{
    const struct report *r = &c->report;
    enum ctl_exit status = report_status(r);
    int n_wrong = 0;
    for (int i = 0; i < r->n_findings; i++)
        n_wrong += r->findings[i].weight != FINDING_NOTE;
    const struct obstacle *obstacle = find_obstacle(c);
    if (obstacle != NULL)
        printf("%s: %s\n", r->n_up == 0 ? "nothing was checked" : "the check is incomplete", obstacle->summary);
    print_items(c);
    report_print_findings(r);
    printf("%s", screen_color(status == CTL_OK ? SCREEN_GOOD : SCREEN_BAD));
    if (status == CTL_OK)
        printf("no problems found");
    else
        printf("%d problem%s found", n_wrong, n_wrong == 1 ? "" : "s");
    printf("%s\n", screen_color(SCREEN_PLAIN));
    report_print_advice(r);
}

/* ---- For programs ---- */

static json_t *json_items(const struct check *c)
{
    json_t *list = json_array();
    for (int i = 0; i < c->n_items; i++)
        json_array_append_new(list, json_pack("{s:s, s:b, s:s}", "name", c->items[i].name, "ok", (int)c->items[i].ok,
                                              "text", c->items[i].text));
    return list;
}

static json_t *json_file(const struct scrub *s)
{
    json_t *error = json_string(s->error);
    return json_pack("{s:s, s:I, s:I, s:I, s:o}", "state", scrub_word(s->state), "rows", (json_int_t)s->rows, "index",
                     (json_int_t)s->index, "took_ms", (json_int_t)s->took_ms, "error",
                     error != NULL ? error : json_string("?"));
}

static json_t *json_nodes(const struct check *c)
{
    json_t *list = json_array();
    for (int i = 0; i < c->report.n_nodes; i++) {
        const struct report_node *n = &c->report.nodes[i];
        json_array_append_new(
            list, json_pack("{s:s, s:I, s:b, s:I, s:I, s:I, s:o}", "address", n->address, "id", (json_int_t)n->id, "up",
                            (int)n->up, "first_index", (json_int_t)report_number(n, "first_index"), "last_index",
                            (json_int_t)n->last_index, "checkpoint_index",
                            (json_int_t)report_number(n, "checkpoint_index"), "file", json_file(&c->scrubs[i])));
    }
    return list;
}

static enum ctl_exit print_json(const struct check *c)
{
    char hash[20];
    const struct report *r = &c->report;
    snprintf(hash, sizeof hash, "%016" PRIx64, c->comparison.hash);
    json_t *json = json_pack("{s:b, s:b, s:I, s:s, s:o, s:o, s:o, s:o}", "well", report_status(r) == CTL_OK, "serves",
                             (int)r->serves, "compared_index", (json_int_t)c->comparison.index, "compared_hash", hash,
                             "checks", json_items(c), "problems", report_json_findings(r, false), "notes",
                             report_json_findings(r, true), "nodes", json_nodes(c));
    json_object_set_new(json, "next", report_json_advice(r));
    return ctl_print_json_indented(json);
}

/* ---- The command ---- */

static int look(const struct ctl *ctl, struct check *c)
{
    int rc = report_gather(ctl, &c->report);
    if (rc != 0 || c->report.n_up == 0)
        return rc;
    job_notes_add(ctl, &c->report);
    check_members(c);
    check_versions(c);
    check_clocks(c);
    check_disks(c);
    check_logs(c);
    rc = check_states(ctl, c);
    if (rc == 0 && !option_given(ctl->options, "quick"))
        rc = check_files(ctl, c);
    return rc;
}

static enum ctl_exit cmd_check(struct ctl *ctl)
{
    struct check *c = calloc(1, sizeof *c);
    int rc = c != NULL ? look(ctl, c) : CLIENT_ENOMEM;
    enum ctl_exit status = rc != 0 ? ctl_failed(ctl, rc) : CTL_OK;
    if (rc == 0 && ctl->options->json)
        status = print_json(c);
    else if (rc == 0)
        print_check(c);
    if (status == CTL_OK)
        status = report_status(&c->report);
    if (c != NULL)
        report_release(&c->report);
    free(c);
    return status;
}

// clang-format off
const struct ctl_command check_command = {
    .name = "check", .usage = "", .group = GROUP_MONITORING, .run = cmd_check, .timeout_ms = QUICK_TIMEOUT_MS,
    .has_json = true,
    .options = OPTIONS({"quick", .help = "Skip the state files, which take the longest to verify."}),
    .help = {
        .summary = "Verify that the nodes are consistent and their files intact",
        .details = "Runs the checks of 'holdfast status'. It also verifies that the nodes agree on the members, "
                   "that no node has a gap between its state file and its log, that all nodes have the same state "
                   "at one log index, and that every state file is intact.\n"
                   "Each node reads its entire state file while it continues to serve requests. The command shows "
                   "the progress.",
        .timeout = NODE_TIMEOUT_NOTE,
        .examples = "holdfast check\n"
                    "holdfast check --quick",
        .exits = HEALTH_EXITS}};
// clang-format on
