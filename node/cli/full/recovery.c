/* recovery.c - recover plan and apply: what node/cli/recover finds and does, for people and programs. */
#include "node/cli/full/recovery.h"
#include "node/cli/backup/paused.h"
#include "node/cli/full/install_recovery.h"
#include "node/cli/full/replay_guard.h"
#include "node/cli/full/salvage_report.h"
#include "node/cli/base/json.h"
#include "node/cli/base/moment.h"
#include "node/cli/base/progress.h"
#include "node/cli/cluster/report.h"
#include "node/cli/setup/file.h"
#include "node/cli/base/show.h"
#include "node/cli/recover/joined.h"
#include "node/cli/recover/rebuild.h"
#include "node/cli/recover/timeline.h"
#include "store/base/clock.h"
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SPANS_TEXT_BYTES (TIMELINE_SPANS_MAX * (2 * MOMENT_TEXT_BYTES + 16))

struct recovery {
    const struct command_line *options;
    struct remains *all;
    size_t n;
    struct moment until; /* Zeros: the option is not given. */
    struct plan plan;
    struct timeline timeline;
    struct salvaged salvaged;
    struct rebuild rebuild;
    struct progress progress;
    struct paused paused;
    json_t *users; /* The names of the recovered users that can log in with a password of their own. */
};

/* ---- For people ---- */

static void print_state(const struct remains *r)
{
    char contents[SHOW_CONTENTS_BYTES];
    const struct copy_info *c = &r->copy;
    if (!r->has_state) {
        printf("  state    unusable: %s\n", r->state_trouble);
        return;
    }
    if (r->runs_index == 0 && c->state.applied == 0) {
        puts("  state    empty");
        return;
    }
    printf(
        "  state    intact: index %" PRIu64 ", term %" PRIu64 ", %s, hash %016" PRIx64 ", feature level %" PRIu64 "\n",
        c->state.applied, c->state.applied_term, show_contents(c->keys, &c->jobs, contents), c->source_hash, c->level);
    if (r->is_directory && strcmp(basename(r->state_path), STORE_FILE) != 0)
        printf("  file     %s\n", basename(r->state_path));
    if (c->made_s != 0 && r->log == NULL)
        printf("  created  %s\n", show_time(c->made_s * 1000).text);
    if (r->runs_index > c->state.applied)
        printf("  runs     continue to index %" PRIu64 ", term %" PRIu64 "\n", r->runs_index, r->runs_term);
}

static void print_failure(const struct apply_failure *f)
{
    char text[APPLY_FAILURE_TEXT_BYTES];
    if (apply_failure_blames_entry(f))
        printf("  note     its node %s;\n           see " APPLY_MARK_RUNBOOK "\n", apply_failure_text(f, text));
}

/* On standard error, so that JSON output does not hide it. */
static void print_skips(const struct skips *s)
{
    char text[APPLY_MARK_TEXT_BYTES];
    for (const struct skip *skip = s->all; skip < s->all + s->n; skip++)
        if (skip->mark.index != 0)
            ctl_note("omitted %s", apply_mark_text(&skip->mark, text));
        else
            ctl_note("log entry %" PRIu64 " was kept, because the recovered state has already applied it", skip->index);
}

static void print_remains(const struct remains *r)
{
    char cluster[SHOW_CLUSTER_BYTES], who[32] = "a copy";
    if (r->node_id != 0)
        snprintf(who, sizeof who, "node %" PRIu64, r->node_id);
    printf("%s\n", r->path);
    if (remains_hold_anything(r))
        printf("  source   %s of cluster %s\n", who, show_cluster(r->cluster_id, r->identity.value, cluster));
    print_state(r);
    if (r->log != NULL && log_first(r->log) > log_last(r->log))
        printf("  log      has no entries after index %" PRIu64 "%s%s\n", log_last(r->log),
               r->log_trouble[0] != '\0' ? "; then " : "", r->log_trouble);
    else if (r->log != NULL)
        printf("  log      index %" PRIu64 " to %" PRIu64 ", term %" PRIu64 "%s%s\n", log_first(r->log),
               log_last(r->log), log_term_at(r->log, log_last(r->log)), r->log_trouble[0] != '\0' ? "; then " : "",
               r->log_trouble);
    else if (r->is_directory)
        printf("  log      unusable: %s\n", r->log_trouble);
    print_failure(&r->failure);
    if (r->was_rejected)
        puts("  note     other nodes rejected this directory, so it may lack writes that its node acknowledged");
    for (size_t i = 0; i < r->n_members; i++)
        printf("  %-7s  node %" PRIu64 " at %s%s\n", i == 0 ? "members" : "", r->members[i].id, r->members[i].address,
               r->members[i].voter ? "" : ", a learner");
    putchar('\n');
}

static void print_plan(const struct plan *p)
{
    if (p->state != NULL && p->state == p->log)
        printf("Best: the state and the log of %s", p->state->path);
    else if (p->log != NULL && p->log->is_joined)
        printf("Best: %s%s with the intact entries of all logs", p->state != NULL ? "the state of " : "an empty state",
               p->state != NULL ? p->state->path : "");
    else
        printf("Best: %s%s%s%s", p->state != NULL ? "the state of " : "an empty state",
               p->state != NULL ? p->state->path : "", p->log != NULL ? " with the log of " : "",
               p->log != NULL ? p->log->path : "");
    printf(", up to index %" PRIu64 " of term %" PRIu64 ".\nMay be missing: %s.\n", p->index, p->term, p->words);
}

static const char *spans_text(const struct timeline *t, char ret[SPANS_TEXT_BYTES])
{
    char from[MOMENT_TEXT_BYTES], to[MOMENT_TEXT_BYTES];
    snprintf(ret, SPANS_TEXT_BYTES, "none");
    for (size_t i = 0, len = 0; i < t->n_spans; i++)
        len += (size_t)snprintf(ret + len, SPANS_TEXT_BYTES - len, "%s%s to %s", i > 0 ? ", " : "",
                                moment_text(t->spans[i].from_ms + 1, from), moment_text(t->spans[i].to_ms, to));
    return ret;
}

/* The time of the last batch in the planned state. 0: unknown. */
static int64_t planned_time_ms(const struct recovery *v)
{
    return v->timeline.unchanged_until >= v->plan.index ? v->timeline.before.time_ms : 0;
}

static void print_times(const struct recovery *v)
{
    char when[MOMENT_TEXT_BYTES], spans[SPANS_TEXT_BYTES];
    if (planned_time_ms(v) != 0)
        printf("Last write up to index %" PRIu64 ": %s.\n", v->plan.index, moment_text(planned_time_ms(v), when));
    if (v->timeline.n_spans > 0)
        printf("Reachable times: %s.\n", spans_text(&v->timeline, spans));
}

static void print_join(const char *id, const char *address)
{
    printf("       holdfastd --data-dir EMPTY --listen HOST:PORT%s --peer-listen %s \\\n"
           "                 --join FIRST --join-token \"$(holdfast --nodes FIRST member token)\"\n",
           id, address);
}

static bool is_run_by_install(const struct rebuild *b)
{
    return strncmp(basename(b->into), INSTALL_RECOVERY_DRAFT, strlen(INSTALL_RECOVERY_DRAFT)) == 0;
}

/* `setup install` keeps its receipt alongside the data directory with --into, and otherwise with the settings. */
static bool is_on_setup_machine(const struct rebuild *b)
{
    glob_t found;
    bool is_system = strncmp(b->into, "/var/lib/holdfast", strlen("/var/lib/holdfast")) == 0;
    struct path pattern =
        path_format("%s%s/.node*.installed", is_system ? "/etc/holdfast" : b->into, is_system ? "" : "/..");
    bool has_receipt = glob(pattern.text, 0, NULL, &found) == 0;
    globfree(&found);
    return has_receipt;
}

static void print_setup_steps(const struct rebuild *b)
{
    printf("\nWhat to do next, where the directory of 'holdfast setup' is:\n"
           "  1. install this machine's current bundle, which applies the directory's users and starts the node\n"
           "  2. for each other machine, run 'holdfast setup replace DIR HOST', and install its new bundle\n"
           "  3. restart the clients, and take a backup\n"
           "Do not start the node in %s in another way, which would keep the recovered users.\n",
           path_quote(b->into).text);
}

/* On standard error, so that JSON output does not hide it. */
static void print_users(const struct recovery *v)
{
    fflush(stdout);
    fputs("These users have come back with their old passwords and permissions:", stderr);
    for (size_t i = 0; i < json_array_size(v->users); i++)
        fprintf(stderr, " %s", json_string_value(json_array_get(v->users, i)));
    fputs("\nLater removals and password changes are undone. Unless 'holdfast setup install' starts this node, keep "
          "the clients away until you have repeated them with 'holdfast user remove' and 'holdfast user rotate NAME "
          "--now --password-file FILE'. If no old password is left, recover with --forget-users.\n",
          stderr);
}

static void print_rebuilt(const struct rebuild *b)
{
    const struct join *j = &b->join;
    int64_t left_ms = b->handoff.locks_free_ms - clock_wall_ms();
    char id[40], contents[SHOW_CONTENTS_BYTES];
    printf("\n%s is node %" PRIu64 " of the new cluster %s, with %s. Sessions closed and their locks released: %" PRIu64
           ".\n",
           is_run_by_install(b) ? "This" : b->into, j->node_id, j->cluster_id,
           show_contents(b->keys, &b->jobs, contents), b->sessions);
    if (b->policy[0] != '\0')
        printf("The new cluster inherits these settings, unless its nodes set them:\n%s", b->policy);
    if (is_run_by_install(b))
        return;
    if (b->successor != SUCCESSOR_CLONE)
        printf("Starting this node can stop the old cluster. For a rehearsal, recover with --clone instead.\n"
               "Old clients may rely on their locks for another %" PRId64 " s, until %s.\n"
               "Do not start it earlier, unless you have stopped those clients.\n",
               left_ms > 0 ? left_ms / 1000 + 1 : 0, b->handoff.until);
    if (b->successor != SUCCESSOR_CLONE && is_on_setup_machine(b)) {
        print_setup_steps(b);
        return;
    }
    printf("\nIf 'holdfast setup' made this cluster, use 'holdfast setup recover' instead of these steps.\n"
           "What to do next (with systemd or TLS, see docs/operating/manual-configuration.md#recover-a-cluster):\n"
           "Give every node the cluster's password and peer secret too; see 'holdfast help protect'.\n"
           "  1. start this node, which serves requests on its own. FIRST is its client address (HOST:PORT):\n"
           "       holdfastd --data-dir %s --listen FIRST\n"
           "  2. join the other nodes. Without --join, they would bootstrap a second, empty cluster:\n",
           path_quote(b->into).text);
    for (size_t i = 0; i < j->n_members; i++) {
        snprintf(id, sizeof id, " --node-id %" PRIu64, j->members[i].id);
        if (j->members[i].id != j->node_id)
            print_join(id, j->members[i].address);
    }
    if (j->n_members == 1)
        print_join("", "HOST:PORT");
    puts(
        "  3. unless this is a rehearsal: prevent the old nodes from starting, restart the clients, and take a backup");
}

/* ---- For programs ---- */

static json_t *json_remains(const struct remains *r)
{
    char hex[STORE_CLUSTER_HEX_BYTES], identity[STORE_IDENTITY_HEX_BYTES];
    json_t *members = json_array(), *log = json_null();
    for (size_t i = 0; i < r->n_members; i++)
        json_array_append_new(members,
                              json_pack("{s:I, s:o, s:b}", "id", (json_int_t)r->members[i].id, "peer_address",
                                        report_json_text(r->members[i].address), "voter", r->members[i].voter));
    if (r->log != NULL)
        log = json_pack("{s:I, s:I, s:I}", "first_index", (json_int_t)log_first(r->log), "last_index",
                        (json_int_t)log_last(r->log), "term", (json_int_t)log_term_at(r->log, log_last(r->log)));
    return json_pack("{s:o, s:s, s:o, s:I, s:o, s:o, s:o, s:o, s:o}", "path", report_json_text(r->path), "cluster_id",
                     store_cluster_hex(r->cluster_id, hex), "cluster_identity",
                     ctl_json_identity(store_identity_hex(r->identity.value, identity)), "id", (json_int_t)r->node_id,
                     "state", r->has_state ? ctl_json_copy(&r->copy) : json_null(), "state_trouble",
                     report_json_text(r->state_trouble), "log", log, "log_trouble", report_json_text(r->log_trouble),
                     "members", members);
}

static json_t *json_path(const struct remains *r)
{
    return r != NULL ? report_json_text(r->path) : json_null();
}

static json_t *json_spans(const struct timeline *t)
{
    json_t *spans = json_array();
    for (const struct time_span *s = t->spans; s < t->spans + t->n_spans; s++)
        json_array_append_new(
            spans, json_pack("{s:I, s:I}", "from_ms", (json_int_t)s->from_ms + 1, "to_ms", (json_int_t)s->to_ms));
    return spans;
}

static enum ctl_exit print_json(const struct recovery *v)
{
    const struct plan *p = &v->plan;
    const struct rebuild *b = &v->rebuild;
    json_t *copies = json_array();
    for (size_t i = 0; i < v->n && !v->all[i].is_joined; i++)
        json_array_append_new(copies, json_remains(&v->all[i]));
    json_t *made = b->into == NULL ? json_null()
                                   : json_pack("{s:s, s:I, s:I, s:I}", "cluster_id", b->join.cluster_id, "id",
                                               (json_int_t)b->join.node_id, "keys", (json_int_t)b->keys,
                                               "locks_free_ms", (json_int_t)b->handoff.locks_free_ms);
    json_object_set(made, "users", v->users);
    json_t *time = planned_time_ms(v) != 0 ? json_integer(planned_time_ms(v)) : json_null();
    return ctl_print_json(json_pack(
        "{s:o, s:o, s:o, s:o, s:b, s:I, s:I, s:b, s:b, s:o, s:o, s:o, s:o}", "copies", copies, "salvaged",
        salvage_report_json(&v->salvaged), "state_from", json_path(p->state), "log_from", json_path(p->log),
        "logs_joined", p->log != NULL && p->log->is_joined, "index", (json_int_t)p->index, "term", (json_int_t)p->term,
        "complete", p->is_complete, "known_loss", p->has_loss, "missing", report_json_text(p->words), "made", made,
        "time_ms", time, "reachable_times", json_spans(&v->timeline)));
}

/* ---- Doing it ---- */

static void warn_if_diverged(const struct remains *a, const struct remains *b)
{
    if (a->has_state && b->has_state && memcmp(a->cluster_id, b->cluster_id, sizeof a->cluster_id) == 0 &&
        a->copy.state.applied == b->copy.state.applied && a->copy.source_hash != b->copy.source_hash)
        ctl_note("warning: the states of %s and %s differ at index %" PRIu64
                 ", and the plan may use the wrong one; see docs/operating/runbook.md#states-have-diverged",
                 a->path, b->path, a->copy.state.applied);
}

static bool suffices(const struct plan *p, uint64_t until)
{
    return p->mixes_clusters || p->has_fork || p->is_complete || (p->index != 0 && until != UINT64_MAX);
}

static void note_lost_rows(struct plan *p, const struct losses *losses, bool forgets_users)
{
    char rest[PLAN_WORDS_BYTES] = "";
    for (const struct loss *loss = losses->all; loss < losses->all + losses->n; loss++)
        p->has_loss |= loss->space != SPACE_USERS || !forgets_users;
    if (!p->is_complete)
        snprintf(rest, sizeof rest, "; and %.400s", p->words);
    p->is_complete = false;
    snprintf(p->words, sizeof p->words,
             "the rows that could not be salvaged, and the writes after index %" PRIu64 " that depend on them%.410s",
             losses->index, rest);
}

static enum ctl_exit reject_time(const struct recovery *v, const char *why)
{
    char when[MOMENT_TEXT_BYTES], spans[SPANS_TEXT_BYTES];
    return ctl_say(CTL_INPUT, "cannot reach %s (reachable times: %s); %s", moment_text(v->until.time_ms, when),
                   spans_text(&v->timeline, spans), why);
}

/* Combines the intact parts of the copies only if that can add something. A state is salvaged only if no intact state
 * and log lead to its index. */
static enum ctl_exit choose_plan(struct recovery *v, uint64_t until)
{
    char error[256];
    size_t n_copies = v->n;
    plan_make(v->all, v->n, until, &v->plan);
    if (!suffices(&v->plan, until)) {
        if (!joined_add(v->all, &v->n, until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
        plan_make(v->all, v->n, until, &v->plan);
    }
    if (!suffices(&v->plan, until)) {
        progress_say(&v->progress, "checking whether any state file needs to be salvaged");
        bool ok = salvaged_make(&v->salvaged, v->all, n_copies, v->plan.index, until, error);
        progress_end(&v->progress);
        if (!ok)
            return ctl_say(CTL_INPUT, "cannot salvage the state: %s. TMPDIR needs space for two state files", error);
        if (v->salvaged.trouble[0] != '\0')
            ctl_note("warning: cannot salvage %s", v->salvaged.trouble);
    }
    if (v->salvaged.owner != NULL) {
        while (v->n > n_copies)
            remains_close(&v->all[--v->n]);
        if (!joined_add(v->all, &v->n, until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
    }
    remains_share_members(v->all, v->n);
    if (!plan_make(v->all, v->n, until, &v->plan))
        return v->until.kind != MOMENT_NUMBER ? reject_time(v, v->plan.words) : ctl_say(CTL_INPUT, "%s", v->plan.words);
    for (const struct remains *r = v->all; !suffices(&v->plan, until) && r < v->all + n_copies; r++)
        if (r->log != NULL && log_read_error(r->log)[0] != '\0') /* That sector may have the missing entries. */
            return ctl_say(CTL_INPUT, "%s: %s. Retry, or copy the readable files to another disk and use the copy",
                           r->path, log_read_error(r->log));
    if (until == UINT64_MAX)
        plan_expect(&v->plan, v->salvaged.latest_index, v->salvaged.latest);
    plan_expect(&v->plan, (uint64_t)option_number(v->options, "expect-index", 0), "another node");
    if (v->salvaged.losses.n > 0)
        note_lost_rows(&v->plan, &v->salvaged.losses, v->rebuild.forgets_users);
    return CTL_OK;
}

/* The entry after the chosen index proves that no earlier write is missing, but only if it was committed. */
static void warn_if_unproven(const struct recovery *v)
{
    struct plan next;
    uint64_t index = v->timeline.after.index;
    if (index == 0)
        ctl_note("note: the logs have no write after that time, so this is their latest state");
    else if (!v->timeline.latest.is_complete && plan_make(v->all, v->n, index, &next) && next.committed < index)
        ctl_note("warning: the copies do not show that entry %" PRIu64 ", the first after that time, was committed, so "
                 "another leader may have acknowledged earlier writes. To be sure, add another node's data directory",
                 index);
}

static enum ctl_exit find_index(struct recovery *v, uint64_t *ret)
{
    char why[PLAN_WORDS_BYTES], error[256];
    const struct plan *latest = &v->timeline.latest;
    size_t n_copies = v->n;
    timeline_scan(v->all, v->n, v->until.time_ms, UINT64_MAX, &v->timeline);
    if (latest->mixes_clusters || latest->has_fork)
        return ctl_say(CTL_INPUT, "%s%s", latest->has_fork ? "the result would lack " : "", latest->words);
    if ((*ret = timeline_index(&v->timeline, why)) == 0) { /* Each log may be corrupt somewhere. */
        if (!joined_add(v->all, &v->n, v->timeline.unchanged_until, error))
            return ctl_say(CTL_INPUT, "cannot join the logs: %s", error);
        timeline_scan(v->all, v->n, v->until.time_ms, UINT64_MAX, &v->timeline);
        if ((*ret = timeline_index(&v->timeline, why)) == 0)
            return reject_time(v, why);
    }
    warn_if_unproven(v);
    while (v->n > n_copies)
        remains_close(&v->all[--v->n]);
    return CTL_OK;
}

static enum ctl_exit make_plan(struct recovery *v, int n, char **paths)
{
    char error[256];
    uint64_t until = v->until.kind == MOMENT_NUMBER ? (uint64_t)v->until.number : 0;
    for (int i = 0; i < n; i++) {
        progress_say(&v->progress, "checking %s", paths[i]);
        bool opened = remains_open(&v->all[v->n++], paths[i], error);
        progress_end(&v->progress);
        if (!opened)
            return ctl_say(CTL_INPUT, "%s: %s", paths[i], error);
        if (!v->options->json)
            print_remains(&v->all[i]);
    }
    enum ctl_exit status = v->until.kind != MOMENT_NUMBER ? find_index(v, &until) : CTL_OK;
    if (status != CTL_OK || (status = choose_plan(v, until != 0 ? until : UINT64_MAX)) != CTL_OK)
        return status;
    if (v->until.kind == MOMENT_NUMBER)
        timeline_scan(v->all, v->n, INT64_MAX, v->plan.index, &v->timeline);
    if (!v->options->json) {
        salvage_report_print(&v->salvaged);
        print_plan(&v->plan);
        print_times(v);
    }
    for (int i = 0; i < n; i++)
        for (int k = 0; k < i; k++)
            warn_if_diverged(&v->all[k], &v->all[i]);
    if (until != 0 && v->plan.committed < v->plan.index)
        ctl_note("warning: the copies do not show that the entries after index %" PRIu64
                 " were committed, so the result may contain writes that never took effect. To be sure, use the data "
                 "directory of a node that was up to date and shut down cleanly",
                 v->plan.committed);
    return CTL_OK;
}

static enum ctl_exit read_members(const char *text, struct join *ret)
{
    static struct config config;
    char error[CONFIG_ERROR_MAX] = "the list is empty; expected ID=HOST:PORT,...";
    if (config_set(&config, config_setting_find("members", strlen("members")), text, error) != 0 ||
        config.n_members == 0)
        return ctl_say(CTL_USAGE, "--members: %s", error);
    for (size_t i = 0; i < config.n_members; i++)
        if (replica_address_is_any(config.members[i].address))
            return ctl_say(CTL_USAGE,
                           "--members: %s is a wildcard address; use an address that the other nodes can connect to",
                           config.members[i].address);
    memcpy(ret->members, config.members, sizeof ret->members);
    ret->n_members = config.n_members;
    ret->node_id = config.members[0].id;
    return CTL_OK;
}

static uint64_t id_at(const struct remains *r, const char *address, size_t len)
{
    for (size_t i = 0; i < r->n_members; i++)
        if (strlen(r->members[i].address) == len && memcmp(r->members[i].address, address, len) == 0)
            return r->members[i].id;
    return 0;
}

/* An address without an ID keeps the ID that it has in `source`, which is also the ID in its node's certificate. */
static enum ctl_exit choose_members(const char *text, const struct remains *source, struct join *ret)
{
    char list[JOIN_TEXT_MAX] = "";
    for (size_t at = 0, len; *(text += strspn(text, ", ")) != '\0'; text += len) {
        char id[24] = "";
        len = strcspn(text, ",");
        bool has_id = memchr(text, '=', len) != NULL;
        if (!has_id && id_at(source, text, len) == 0)
            return ctl_say(CTL_USAGE,
                           "--members: %s has no member at '%.*s'; use a listed peer address, or ID=HOST:PORT",
                           source->path, (int)len, text);
        if (!has_id)
            snprintf(id, sizeof id, "%" PRIu64 "=", id_at(source, text, len));
        at += (size_t)snprintf(list + at, sizeof list - at, "%s%s%.*s", at > 0 ? "," : "", id, (int)len, text);
        if (at >= sizeof list)
            return ctl_say(CTL_USAGE, "--members: the list is too long (limit: %zu bytes)", sizeof list - 1);
    }
    return read_members(list, ret);
}

/* Without --members it is the node that was named first, alone and where it was. */
static enum ctl_exit keep_member(const struct remains *r, struct join *ret)
{
    for (size_t i = 0; i < r->n_members; i++) {
        if (r->members[i].id != r->node_id)
            continue;
        ret->node_id = ret->members[0].id = r->node_id;
        memcpy(ret->members[0].address, r->members[i].address, sizeof ret->members[0].address);
        ret->n_members = 1;
        return CTL_OK;
    }
    return ctl_say(CTL_USAGE, "%s does not identify a member: use --members ID=HOST:PORT,...", r->path);
}

static void on_progress(void *ctx, uint64_t index)
{
    struct recovery *v = ctx;
    progress_say(&v->progress, "applying the log: index %" PRIu64 " of %" PRIu64, index, v->plan.index);
}

static void on_was_paused(void *ctx, bool is_schedule, struct bytes name)
{
    struct recovery *v = ctx;
    paused_add(&v->paused, is_schedule, name);
}

static void on_user(void *ctx, struct bytes name, const struct user *u)
{
    struct recovery *v = ctx;
    if (u->on && !(u->nopass && bytes_is_word(name, USER_DEFAULT)))
        json_array_append_new(v->users, report_json_text(path_format("%.*s", (int)name.len, name.base).text));
}

static enum ctl_exit read_skips(const char *text, const struct plan *p, struct skips *ret)
{
    if (text != NULL && !skips_parse(text, ret))
        return ctl_say(CTL_USAGE,
                       "invalid value '%s' for --omit-command: expected up to %d of INDEX:N, such as 4711:2,4713:1",
                       text, SKIPS_MAX);
    for (size_t i = 0; i < ret->n; i++)
        if (ret->all[i].index > p->index)
            return ctl_say(CTL_USAGE, "--omit-command: the copies end at index %" PRIu64 ", before log entry %" PRIu64,
                           p->index, ret->all[i].index);
    return CTL_OK;
}

static uint64_t highest_id(const struct recovery *v)
{
    uint64_t highest = 0;
    for (size_t i = 0; i < v->n; i++) {
        uint64_t id = remains_highest_id(&v->all[i]);
        highest = id > highest ? id : highest;
    }
    return highest;
}

/* Operators rehearse with backups, and inspect earlier states, while the old cluster is in production. */
static enum successor_kind choose_successor(const struct recovery *v)
{
    if (option_given(v->options, "supersede"))
        return SUCCESSOR_ANNOUNCED;
    if (option_given(v->options, "clone"))
        return SUCCESSOR_CLONE;
    if (option_given(v->options, "until"))
        return option_given(v->options, "members") ? SUCCESSOR_DEFAULT : SUCCESSOR_CLONE;
    return plan_source(&v->plan)->is_directory ? SUCCESSOR_CONFIRMED : SUCCESSOR_DEFAULT;
}

static enum ctl_exit reject_loss(struct recovery *v)
{
    v->rebuild.into = NULL;
    if (v->options->json)
        print_json(v);
    return ctl_say(CTL_REFUSED,
                   "no cluster was created, because data is missing.\nThis recovery would lose %s.\n"
                   "Add copies that have this data, or give it up with --accept-loss",
                   v->plan.words);
}

static enum ctl_exit apply(struct recovery *v)
{
    const char *members = option_text(v->options, "members");
    if ((members != NULL ? choose_members(members, plan_source(&v->plan), &v->rebuild.join)
                         : keep_member(&v->all[0], &v->rebuild.join)) != CTL_OK)
        return CTL_USAGE;
    if (read_skips(option_text(v->options, "omit-command"), &v->plan, &v->rebuild.skips) != CTL_OK)
        return CTL_USAGE;
    if (losses_include_default_user(&v->salvaged.losses) && !v->rebuild.forgets_users)
        return ctl_say(CTL_INPUT, "the user 'default' may be lost, which could leave the cluster without a password: "
                                  "add a backup to the copies, or use --forget-users and create the users again");
    if (v->plan.has_loss && option_given(v->options, "reject-loss"))
        return reject_loss(v);
    v->rebuild.successor = choose_successor(v);
    v->rebuild.handoff.has_old_users = !plan_source(&v->plan)->is_directory || option_given(v->options, "until");
    v->rebuild.highest_id = highest_id(v);
    bool ok = rebuild_run(&v->rebuild);
    progress_end(&v->progress);
    if (!ok)
        return ctl_say(v->rebuild.skips.is_rejected ? CTL_USAGE : CTL_OUTPUT, "%s; no cluster was created",
                       v->rebuild.error);
    print_skips(&v->rebuild.skips);
    if (v->plan.has_loss && !v->options->json && !option_given(v->options, "accept-loss"))
        ctl_note("warning: the recovered data is incomplete; start the node only if you accept the listed loss");
    if (v->rebuild.policy_trouble[0] != '\0')
        ctl_note("warning: cannot read the old policy (%s); set the quota, audit, web and TLS settings by hand",
                 v->rebuild.policy_trouble);
    if (!v->options->json && option_given(v->options, "until") && members == NULL)
        printf("\nWhat to do next: holdfast restore %s/" STORE_FILE " --database N --prefix TEXT\n",
               path_quote(v->rebuild.into).text);
    else if (!v->options->json)
        print_rebuilt(&v->rebuild);
    bool is_for_keys = option_given(v->options, "until") && members == NULL;
    if (v->rebuild.handoff.has_old_users && json_array_size(v->users) > 0 && !is_for_keys &&
        !is_run_by_install(&v->rebuild))
        print_users(v);
    if (v->rebuild.pauses && v->rebuild.jobs.queues + v->rebuild.jobs.schedules > 0)
        paused_advise(&v->paused);
    return CTL_OK;
}

static enum ctl_exit read_until(const char *text, struct moment *ret)
{
    enum ctl_exit status = text != NULL ? moment_parse("until", text, "a log index", ret) : CTL_OK;
    if (status == CTL_OK && text != NULL && ret->kind == MOMENT_NUMBER && ret->number == 0)
        return ctl_say(CTL_USAGE, "invalid value '%s' for --until: a log index is a positive integer", text);
    return status;
}

static enum ctl_exit recover(struct ctl *ctl, struct apply_mark *mark)
{
    const struct command_line *o = ctl->options;
    struct recovery v = {
        .options = o, .rebuild = {.plan = &v.plan, .into = option_text(o, "into"), .progress = on_progress, .ctx = &v}};
    if (read_until(option_text(o, "until"), &v.until) != CTL_OK)
        return CTL_USAGE;
    v.rebuild.forgets_users = option_given(o, "forget-users");
    v.rebuild.pauses = option_given(o, "paused");
    v.rebuild.was_paused = on_was_paused;
    v.rebuild.has_user = on_user;
    v.rebuild.mark = mark;
    v.users = json_array();
    v.all = calloc((size_t)ctl->argc, sizeof *v.all); /* The copies, and the joined log. */
    progress_begin(&v.progress);
    enum ctl_exit status = v.all != NULL ? make_plan(&v, ctl->argc - 1, ctl->argv + 1) : ctl_failed(ctl, CLIENT_ENOMEM);
    if (status == CTL_OK && option_given(o, "into"))
        status = apply(&v);
    else if (status == CTL_OK && v.plan.has_loss && !o->json)
        puts("These copies are known to lack data, so 'setup install' needs --accept-loss to recover from them.");
    if (status == CTL_OK && o->json)
        status = print_json(&v);
    else if (status == CTL_OK && !option_given(o, "into"))
        puts("\nWhat to do next: run 'holdfast recover apply' with the same copies, --into DIR and --members "
             "HOST:PORT,...\nIf 'holdfast setup' made this cluster, run 'holdfast setup recover' instead.");
    while (v.n > 0)
        remains_close(&v.all[--v.n]);
    free(v.all);
    salvaged_release(&v.salvaged);
    paused_release(&v.paused);
    json_decref(v.users);
    return status;
}

enum ctl_exit recovery_plan(struct ctl *ctl)
{
    return recover(ctl, NULL);
}

enum ctl_exit recovery_apply(struct ctl *ctl)
{
    if (option_given(ctl->options, "clone") && option_given(ctl->options, "supersede"))
        return ctl_say(CTL_USAGE, "--clone and --supersede cannot be combined");
    return option_given(ctl->options, "into")
               ? replay_guard_run(ctl, recover)
               : ctl_say(CTL_USAGE, "--into DIR is required: it names the new data directory");
}
