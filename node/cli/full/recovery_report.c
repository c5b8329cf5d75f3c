/* recovery_report.c - the text for people, then the same facts as JSON. */
#include "node/cli/full/recovery_report.h"
#include "node/cli/backup/paused.h"
#include "node/cli/base/json.h"
#include "node/cli/base/show.h"
#include "node/cli/cluster/report.h"
#include "node/cli/full/install_recovery.h"
#include "node/cli/full/salvage_report.h"
#include "node/cli/setup/file.h"
#include "node/cli/transfer/backup_settings.h"
#include "node/settings/cluster/protection.h"
#include "store/base/escape.h"
#include "store/base/minmax.h"
#include "store/codec/level.h"
#include "store/codec/recovery_lock.h"
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define RELEASE_COMMAND "holdfast lock break " LOCK_RECOVERY_NAME

bool recovery_is_for_keys(const struct recovery *v)
{
    return option_given(v->options, "until") && !option_given(v->options, "members");
}

static bool has_paused(const struct rebuild *b)
{
    return b->jobs.queues + b->jobs.schedules > 0;
}

static uint64_t next_id(const struct rebuild *b)
{
    uint64_t highest = b->highest_id;
    for (size_t i = 0; i < b->join.n_members; i++)
        highest = MAX(highest, b->join.members[i].id);
    return highest + 1;
}

static struct path password_path(const struct rebuild *b)
{
    char absolute[PATH_MAX];
    return path_format("%s/" OLD_USERS_PASSWORD_FILE, realpath(b->into, absolute) != nullptr ? absolute : b->into);
}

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

void recovery_print_copy(const struct remains *r)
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

static void print_choice(const struct plan *p)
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

const char *recovery_spans_text(const struct timeline *t, char ret[SPANS_TEXT_BYTES])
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
        printf("Reachable times: %s.\n", recovery_spans_text(&v->timeline, spans));
}

void recovery_print_plan(const struct recovery *v)
{
    salvage_report_print(&v->salvaged);
    print_choice(&v->plan);
    print_times(v);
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

static void print_contents(const struct rebuild *b)
{
    char contents[SHOW_CONTENTS_BYTES];
    printf("\n%s is node %" PRIu64 " of the new cluster %s, with %s. Sessions closed: %" PRIu64 ".\n",
           is_run_by_install(b) ? "This" : b->into, b->join.node_id, b->join.cluster_id,
           show_contents(b->keys, &b->jobs, contents), b->sessions);
    if (b->old_level < LEVEL_NEWEST)
        printf("The feature level has risen from %u to %u, so all nodes need version " HOLDFAST_VERSION " or later.\n",
               b->old_level, (unsigned)LEVEL_NEWEST);
}

static void print_settings(struct bytes map)
{
    char value[CONFIG_VALUE_BYTES];
    size_t n = 0;
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;) {
        if (!backup_settings_show(map, s, value))
            continue;
        if (n++ == 0)
            puts("The new cluster has the latest settings of the copies, unless this node's settings change them:");
        printf("  %s = ", backup_settings_name(s));
        escape_print(stdout, bytes_of_text(value), ESCAPE_LINE);
        putchar('\n');
    }
}

static void print_requirements(struct bytes map)
{
    char value[CONFIG_VALUE_BYTES];
    size_t n = 0;
    for (size_t i = 0; i < PROTECTIONS; i++) {
        if (!cluster_value(map, config_setting_named(protection_settings[i]), value) || strcmp(value, "yes") != 0)
            continue;
        if (n++ == 0)
            fputs("The nodes need the cluster's certificates or peer secret. To do without, start this node with:\n ",
                  stdout);
        printf(" --%s=no", protection_settings[i]);
    }
    if (n > 0)
        putchar('\n');
}

static void print_holds(const struct refound_holds *h)
{
    if (h->n_locks > 0)
        printf("Locks that stay held for their old holders: %" PRIu64 ", for up to %s after the node starts.\n",
               h->n_locks, duration_text(h->longest_ms, true).text);
    if (h->grace_ms > 0)
        printf("For the first %s, no lock is granted and no old job starts, because old clients may still be working.\n"
               "If you have stopped them all, end these waits with: " RELEASE_COMMAND "\n",
               duration_text(h->grace_ms, true).text);
    else if (h->n_locks > 0)
        puts("If you have stopped a holder, free its lock with: holdfast lock break NAME");
}

static void print_login(const struct rebuild *b)
{
    if (b->password[0] == '\0')
        return;
    printf("The user default has all permissions and a new password, which overrides requirepass. To log in, run:\n"
           "  unset HOLDFAST_PASSWORD; export HOLDFAST_USER=default HOLDFAST_PASSWORD_FILE=%s\n"
           "To choose another password, run: holdfast user rotate default --now --password-file FILE\n",
           path_quote(password_path(b).text).text);
}

static void print_disabled_users(const struct rebuild *b)
{
    struct user u;
    size_t n = 0;
    for (struct bytes rest = buf_bytes(&b->handoff.users), name; handoff_next_user(&rest, &name, &u);) {
        if (!old_user_is_disabled(name, &u))
            continue;
        fputs(n++ == 0 ? "These users are disabled, because their access may have been revoked since: " : " ", stdout);
        escape_print(stdout, name, ESCAPE_LINE);
    }
    if (n > 0)
        puts("\nIf a user's old password and permissions are still right, run: holdfast user enable NAME");
}

static void print_setup_steps(void)
{
    puts("\nWhat to do next, where the directory of 'holdfast setup' is:\n"
         "  1. install this machine's current bundle, which applies the directory's users and starts the node\n"
         "  2. for each other machine, run 'holdfast setup replace DIR HOST', and install its new bundle\n"
         "  3. restart the clients, and take a backup");
}

static void print_manual_steps(const struct rebuild *b)
{
    const struct join *j = &b->join;
    char id[40];
    if (b->handoff.has_old_users)
        printf("Later nodes get IDs from %" PRIu64 " on, so that a machine that was removed since cannot join.\n",
               next_id(b));
    printf("\nIf 'holdfast setup' made this cluster, use 'holdfast setup recover' instead of these steps.\n"
           "What to do next (with systemd or TLS, see docs/operating/manual-configuration.md#recover-a-cluster):\n"
           "Give every node the cluster's password and peer secret too; see 'holdfast help protect'.\n"
           "  1. start this node, which serves requests on its own. FIRST is its client address (HOST:PORT):\n"
           "       holdfastd --data-dir %s --listen FIRST\n"
           "  2. join the other nodes. They need --join, and an empty data directory:\n",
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

static void print_steps(const struct rebuild *b)
{
    if (b->successor != SUCCESSOR_CLONE)
        puts("Starting this node can stop the old cluster. For a rehearsal, recover with --clone instead.");
    if (b->successor != SUCCESSOR_CLONE && is_on_setup_machine(b))
        print_setup_steps();
    else
        print_manual_steps(b);
}

void recovery_print_result(const struct recovery *v)
{
    const struct rebuild *b = &v->rebuild;
    if (recovery_is_for_keys(v)) {
        printf("\nWhat to do next: holdfast restore %s/" STORE_FILE " --database N --prefix TEXT\n"
               "The rest applies only if you start a node on that directory instead.\n",
               path_quote(b->into).text);
    }
    print_contents(b);
    print_settings(buf_bytes(&b->settings.map));
    print_holds(&b->holds);
    fflush(stdout);
    if (has_paused(b))
        paused_advise_resume();
    if (is_run_by_install(b))
        return;
    print_requirements(buf_bytes(&b->settings.map));
    print_login(b);
    print_disabled_users(b);
    if (!recovery_is_for_keys(v))
        print_steps(b);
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

static json_t *json_disabled_users(const struct rebuild *b)
{
    json_t *names = json_array();
    struct user u;
    for (struct bytes rest = buf_bytes(&b->handoff.users), name; handoff_next_user(&rest, &name, &u);)
        if (old_user_is_disabled(name, &u))
            json_array_append_new(names, report_json_text((const char *)name.base));
    return names;
}

static json_t *json_settings(struct bytes map)
{
    char value[CONFIG_VALUE_BYTES];
    json_t *values = json_object();
    for (const struct config_setting *s = nullptr; (s = cluster_setting_next(s)) != nullptr;)
        if (backup_settings_show(map, s, value))
            json_object_set_new(values, backup_settings_name(s), report_json_text(value));
    return values;
}

static json_t *json_made(const struct rebuild *b)
{
    const struct refound_holds *h = &b->holds;
    json_t *password_file = b->password[0] != '\0' ? report_json_text(password_path(b).text) : json_null();
    json_t *made =
        json_pack("{s:s, s:I, s:I, s:s?}", "cluster_id", b->join.cluster_id, "id", (json_int_t)b->join.node_id, "keys",
                  (json_int_t)b->keys, "needs_version", b->old_level < LEVEL_NEWEST ? HOLDFAST_VERSION : nullptr);
    json_object_update_new(made, json_pack("{s:I, s:I, s:I, s:s?, s:s?}", "held_locks", (json_int_t)h->n_locks,
                                           "held_ms", (json_int_t)h->longest_ms, "grace_ms", (json_int_t)h->grace_ms,
                                           "release_command", h->grace_ms > 0 ? RELEASE_COMMAND : nullptr,
                                           "resume_command", has_paused(b) ? "holdfast resume" : nullptr));
    json_object_update_new(made, json_pack("{s:o, s:o, s:I}", "disabled_users", json_disabled_users(b), "password_file",
                                           password_file, "next_id", (json_int_t)next_id(b)));
    json_object_set_new(made, "settings", json_settings(buf_bytes(&b->settings.map)));
    return made;
}

enum ctl_exit recovery_print_json(const struct recovery *v)
{
    const struct plan *p = &v->plan;
    json_t *copies = json_array();
    for (size_t i = 0; i < v->n && !v->all[i].is_joined; i++)
        json_array_append_new(copies, json_remains(&v->all[i]));
    json_t *time = planned_time_ms(v) != 0 ? json_integer(planned_time_ms(v)) : json_null();
    return ctl_print_json(
        json_pack("{s:o, s:o, s:o, s:o, s:b, s:I, s:I, s:b, s:b, s:o, s:o, s:o, s:o}", "copies", copies, "salvaged",
                  salvage_report_json(&v->salvaged), "state_from", json_path(p->state), "log_from", json_path(p->log),
                  "logs_joined", p->log != NULL && p->log->is_joined, "index", (json_int_t)p->index, "term",
                  (json_int_t)p->term, "complete", p->is_complete, "known_loss", v->has_loss, "missing",
                  report_json_text(p->words), "made", v->is_made ? json_made(&v->rebuild) : json_null(), "time_ms",
                  time, "reachable_times", json_spans(&v->timeline)));
}
