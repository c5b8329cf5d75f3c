/* cmd_backup.c - backup into a file or a folder, and backup verify. Nothing is replaced or removed before the new one
 * is checked and synced, and then only backups of the same cluster: an empty cluster that has taken the place of a lost
 * one must not push that one's backups out. */
#include "node/cli/backup/errand.h"
#include "node/cli/base/json.h"
#include "node/cli/base/show.h"
#include "node/cli/import/sources.h"
#include "node/cli/transfer/replace.h"
#include "node/cli/transfer/cleanup.h"
#include "store/dump/clean_copy.h"
#include <dirent.h>
#include <errno.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define NAME_FORMAT "holdfast-%Y%m%d-%H%M%S.db"
#define NAME_PATTERN "holdfast-[0-9]??????[0-9]-[0-9]????[0-9].db"
#define PATH_BYTES (PATH_MAX + 300)

static void show(struct errand *e, const char *path)
{
    const struct copy_info *c = &e->info;
    char cluster[SHOW_CLUSTER_BYTES], text[CONTENTS_TEXT_BYTES];
    struct contents contents = {{[CONTENT_KEYS] = c->keys,
                                 [CONTENT_QUEUES] = (uint64_t)c->jobs.queues,
                                 [CONTENT_WORKFLOWS] = (uint64_t)c->jobs.workflows,
                                 [CONTENT_SCHEDULES] = (uint64_t)c->jobs.schedules}};
    if (!source_count_backup(path, &e->job, &contents))
        return;
    progress_end(&e->progress);
    if (e->ctl.options->json) {
        json_t *json = ctl_json_copy(c);
        json_object_set_new(json, "counts", contents_json(&contents));
        json_object_set_new(json, "path", report_json_text(path));
        json_object_set_new(json, "from", e->from != NULL ? json_string(e->from) : json_null());
        ctl_print_json(json);
        return;
    }
    printf("%s is intact: %s in %.1f MiB, index %" PRIu64 " of cluster %s, feature level %" PRIu64 "%s%s%s%s\n", path,
           contents_text(&contents, text), (double)c->state.bytes / (1 << 20), c->state.applied,
           show_cluster(c->cluster_id, c->identity.value, cluster), c->level, c->made_s != 0 ? ", created " : "",
           c->made_s != 0 ? show_time(c->made_s * 1000).text : "", e->from != NULL ? " by " : "",
           e->from != NULL ? e->from : "");
}

static bool may_write(struct errand *e, const char *path)
{
    struct stat st;
    char error[256] = "";
    if (lstat(path, &st) != 0)
        return errno != EIO || job_fail_errno(&e->job, JOB_OUTPUT, path);
    if (S_ISREG(st.st_mode) && (st.st_size == 0 || copy_is_superseded(path, &e->info, error)))
        return true;
    if (error[0] != '\0')
        return job_fail(&e->job, JOB_OUTPUT, "%s cannot be read, so it is not replaced: %s", path, error);
    return job_fail(
        &e->job, JOB_OUTPUT,
        "%s already exists and is not an earlier backup of this cluster at this feature level: remove it, or "
        "choose another name",
        path);
}

static int is_named_by_us(const struct dirent *entry)
{
    return fnmatch(NAME_PATTERN, entry->d_name, 0) == 0;
}

static bool prune(struct errand *e, const char *folder, const char *newest)
{
    struct dirent **entries;
    char path[PATH_BYTES], error[256];
    int64_t kept = 1;
    int n = scandir(folder, &entries, is_named_by_us, alphasort);
    if (n < 0)
        return job_fail_errno(&e->job, JOB_OUTPUT, folder);
    while (n-- > 0) {
        snprintf(path, sizeof path, "%s/%s", folder, entries[n]->d_name);
        if (strcmp(path, newest) != 0 && copy_is_superseded(path, &e->info, error) &&
            ++kept > option_number(e->ctl.options, "keep", 0) && unlink(path) != 0)
            job_fail_errno(&e->job, JOB_OUTPUT, path);
        free(entries[n]);
    }
    free(entries);
    return e->job.fault == JOB_FINE;
}

/* All are told, so that an alert on its age does not hang on one node. */
static void tell_nodes(struct errand *e)
{
    struct ask asks[CLIENT_NODES_MAX] = {{0}};
    size_t n = 0;
    if (!e->report.serves && option_given(e->ctl.options, "force"))
        return;
    for (int i = 0; i < e->report.n_nodes; i++)
        if (e->report.nodes[i].up)
            asks[n++].address = e->report.nodes[i].address;
    ask_all(&e->ctl, asks, n, 2, (const char *const[]){"BACKUP", "KEPT"});
    ask_release(asks, n);
}

static void name_in(const char *folder, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%s", folder, time_text_utc(NAME_FORMAT, time(NULL) * 1000).text);
}

/* `holdfast backup list` would otherwise write a file named "list", and exit with status 0. */
static bool looks_like_verb(const char *target)
{
    static const char *const verbs[] = {"list",    "ls",       "status", "show",     "info",  "check",   "create",
                                        "save",    "now",      "run",    "restore",  "start", "latest",  "delete",
                                        "remove",  "rm",       "prune",  "validate", "test",  "inspect", "enable",
                                        "disable", "schedule", "stop",   "cancel"};
    for (size_t i = 0; i < countof(verbs); i++)
        if (strcasecmp(target, verbs[i]) == 0)
            return true;
    return false;
}

/* A node of version 0.6 sends a copy of its pages, which includes deleted data. */
static bool publish(struct errand *e, struct draft *fetched, const char *path)
{
    struct draft clean;
    char error[256];
    if (e->info.is_clean)
        return draft_publish(&e->job, fetched, path);
    bool ok = draft_open(&e->job, &clean, fetched->path);
    if (ok && (clean_copy_of_file(fetched->path, clean.path, error) != 0 ||
               copy_look(clean.path, true, error, &e->info) != 0))
        ok = job_fail(&e->job, JOB_OUTPUT, "cannot remove deleted data from the backup %s: %s", path, error);
    ok = ok && draft_publish(&e->job, &clean, path);
    draft_close(&clean);
    return ok;
}

static void back_up(struct errand *e, const char *target, bool is_folder)
{
    char path[PATH_BYTES];
    struct draft draft;
    if (is_folder)
        snprintf(path, sizeof path, "%s/holdfast", target);
    else if (!replace_find_target(&e->job, target, path))
        return;
    cleanup_set_message("the backup was incomplete, and has been removed");
    bool ok = draft_open(&e->job, &draft, path) && errand_fetch(e, &draft);
    if (is_folder)
        name_in(target, path);
    ok = ok && may_write(e, path) && publish(e, &draft, path);
    draft_close(&draft);
    if (!ok)
        return;
    cleanup_set_message("the backup is complete%s",
                        option_given(e->ctl.options, "keep") ? ", but older ones may not have been removed" : "");
    tell_nodes(e);
    show(e, path);
    if (e->job.fault == JOB_FINE && option_given(e->ctl.options, "keep"))
        prune(e, target, path);
}

static enum ctl_exit verify(struct ctl *ctl)
{
    enum ctl_exit status = CTL_OK;
    struct errand e;
    for (int i = 1; i < ctl->argc; i++) {
        errand_begin(&e, ctl);
        if (errand_verify(&e, ctl->argv[i]))
            show(&e, ctl->argv[i]);
        status = errand_end(&e) != CTL_OK ? CTL_INPUT : status;
    }
    return status;
}

static enum ctl_exit cmd_backup(struct ctl *ctl)
{
    struct errand e;
    struct stat st;
    char *target = ctl->argv[0];
    if (ctl->argc > 1 || strcmp(target, "verify") == 0 || strcmp(target, "help") == 0)
        return ctl_run_verb(ctl);
    bool is_folder = stat(target, &st) == 0 && S_ISDIR(st.st_mode);
    if (option_given(ctl->options, "keep") && !is_folder)
        return ctl_say(CTL_USAGE, "--keep requires a directory, but %s is not an existing directory", target);
    if (!is_folder && looks_like_verb(target))
        return ctl_say(CTL_USAGE,
                       "'%s' is not a subcommand of 'holdfast backup': use 'holdfast backup verify FILE' to inspect a "
                       "backup, 'holdfast status' for its age, or './%s' to write a backup with that name",
                       target, target);
    if (strcmp(target, "-") == 0 || target[0] == '\0')
        return ctl_say(CTL_USAGE,
                       "a backup must be written to a file so that it can be verified; give a file or directory name");
    if (!is_folder && target[strlen(target) - 1] == '/')
        return ctl_say(CTL_OUTPUT, "the directory %s does not exist; create it first", target);
    for (size_t len = strlen(target); is_folder && len > 1 && target[len - 1] == '/'; len--)
        target[len - 1] = '\0';
    errand_begin(&e, ctl);
    enum ctl_exit status = errand_connect(&e, 0);
    if (status != CTL_OK)
        return status;
    back_up(&e, target, is_folder);
    return errand_end(&e);
}

// clang-format off
static const struct ctl_verb verify_verb = {
    .name = "verify", .usage = "FILE...", .args_min = 1, .args_max = INT_MAX, .run = verify,
    .options = OPTIONS({"accept-loss", .help = "Accept a copy of a node's state.db, which may lack recent writes."}),
    .help = {
        .summary = "Verify every page and row of a backup",
        .details = "The command does not need a cluster.",
        .is_offline = true,
        .examples = "holdfast backup verify backup.db",
        .exits = "0\tEvery FILE is intact.\n"
                 "8\tA FILE is unreadable, corrupt, or not a backup."}};

const struct ctl_command backup_command = {
    .name = "backup", .usage = "FILE\nDIR [--keep N]", .group = GROUP_BACKUP, .run = cmd_backup, .args_min = 1,
    .args_max = INT_MAX, .timeout_ms = BULK_TIMEOUT_MS, .is_local = true, .has_json = true,
    .verbs = VERBS(&verify_verb),
    .options = OPTIONS(
        {"keep", "N", OPTION_INTEGER, 1, INT64_MAX,
         .help = "Keep only the newest N backups in DIR (default: keep all)."},
        {"force", .help = "Back up even if the cluster has no leader. The backup may be stale."}),
    .help = {
        .summary = "Back up a running cluster, or verify a backup",
        .details = "Fetches a consistent copy of all data, from a follower if possible. The copy includes every "
                   "write that was acknowledged before the command started. If the target is an existing directory, "
                   "the file is named after the current time in UTC.\n"
                   "A backup is an SQLite file. It gets its final name only after verification and fsync. The "
                   "command replaces or removes only earlier backups of the same cluster and feature level.",
        .timeout = BULK_TIMEOUT_NOTE,
        .examples = "holdfast backup backup.db\n"
                    "mkdir -p backups && holdfast backup backups --keep 7",
        .exits = "0\tThe backup was written.\n"
                 "3\tNo node could provide a backup.\n"
                 "7\tThe file could not be written."}};
// clang-format on
