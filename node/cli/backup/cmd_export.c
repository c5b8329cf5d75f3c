/* cmd_export.c - export: the records of a backup as JSON Lines. */
#include "node/cli/backup/cmd_sql.h"
#include "node/cli/backup/errand.h"
#include "node/cli/backup/summary.h"
#include "node/cli/import/export_marks.h"
#include "node/cli/import/json_items.h"
#include "node/cli/import/json_out.h"
#include "node/cli/import/json_versions.h"
#include "node/cli/import/sources.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/transfer/replace.h"
#include "store/base/file.h"
#include "store/base/terminal.h"
#include "store/dump/extract.h"
#include <sys/stat.h>

struct exporter {
    struct errand errand;
    struct sink sink;
    struct export_writer out;
    const char *out_name;
    bool is_limited; /* The user may not read everything. */
};

static bool add_line(struct exporter *c, json_t *line)
{
    return export_writer_add(&c->out, line) || job_fail_errno(c->sink.job, JOB_OUTPUT, c->out_name);
}

static bool put_line(void *ctx, const struct record *r)
{
    return add_line(ctx, json_out_record(r));
}

static bool put_item_line(void *ctx, const struct job_item *item)
{
    return add_line(ctx, json_items_line(item));
}

static bool put_rule_line(void *ctx, const struct version_rule *rule)
{
    return add_line(ctx, json_versions_rule_line(rule));
}

static bool put_version_line(void *ctx, const struct key_version *version)
{
    return add_line(ctx, json_versions_line(version));
}

/* From a backup, so that all of it is of one instant. */
static bool write_lines(struct exporter *c, const char *backup)
{
    struct draft copy;
    c->sink.put = put_line;
    c->sink.put_item = put_item_line;
    if (!option_given(c->errand.ctl.options, "no-versions")) {
        c->sink.put_rule = put_rule_line;
        c->sink.put_version = put_version_line;
    }
    c->sink.ctx = c;
    if (backup != NULL)
        return source_check_backup(backup, c->sink.job) && errand_verify(&c->errand, backup) &&
               source_read_backup(backup, &c->sink);
    bool ok = draft_open_temporary(c->sink.job, &copy) && errand_fetch(&c->errand, &copy) &&
              source_read_backup(copy.path, &c->sink);
    c->is_limited = ok && extract_is(copy.path);
    draft_close(&copy);
    return ok;
}

static bool export_lines(struct exporter *c, const char *backup)
{
    bool ok = write_lines(c, backup);
    return (export_writer_end(&c->out, ok) || job_fail_errno(c->sink.job, JOB_OUTPUT, c->out_name)) && ok;
}

/* A user who means --backup FILE must not lose that file. */
static bool may_replace(struct job *j, const char *path)
{
    struct stat st;
    if (lstat(path, &st) != 0)
        return true;
    char first = '{'; /* An empty file counts as an export. */
    bool is_export = S_ISREG(st.st_mode) && file_read_into(path, &first, 1) >= 0 && first == '{';
    return is_export || job_fail(j, JOB_OUTPUT,
                                 "%s already exists and is not an export: choose another name. To export from a "
                                 "backup, use --backup FILE",
                                 path);
}

static bool export_to(struct exporter *c, const char *named, const char *backup)
{
    struct draft draft;
    char path[PATH_MAX];
    if (!replace_find_target(c->sink.job, named, path) || !may_replace(c->sink.job, path) ||
        !draft_open(c->sink.job, &draft, path))
        return false;
    cleanup_set_message("the export was incomplete, and has been removed");
    c->out.file = draft.file;
    c->out_name = named;
    bool ok = export_lines(c, backup) && draft_publish(c->sink.job, &draft, path);
    draft_close(&draft);
    return ok;
}

/* Standard output cannot be taken back, so an incomplete export gets a last line that `import` rejects. */
static bool export_to_stdout(struct exporter *c, const char *backup)
{
    terminal_expect_json();
    cleanup_set_message("the export is partial");
    cleanup_set_last_output(JSON_INCOMPLETE_LINE);
    bool ok = export_lines(c, backup);
    if (!ok && c->out.n_lines > 0)
        fputs(JSON_INCOMPLETE_LINE, stdout);
    return ok;
}

static bool is_named_like_sqlite(const char *path)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && (strncasecmp(dot, ".sqlite", strlen(".sqlite")) == 0 || strcasecmp(dot, ".db") == 0);
}

static enum ctl_exit cmd_export(struct ctl *ctl)
{
    if (option_given(ctl->options, "sqlite"))
        return export_sqlite(ctl);
    bool to_file = ctl->argc > 0 && strcmp(ctl->argv[0], "-") != 0 && strcmp(ctl->argv[0], "/dev/stdout") != 0;
    if (to_file && is_named_like_sqlite(ctl->argv[0]))
        return ctl_say(
            CTL_USAGE,
            "an export is JSON Lines, but %s is named like a SQLite database: use a name such as keys.jsonl, "
            "'holdfast export --sqlite FILE' for a database, or 'holdfast backup FILE' for a backup. To export from a "
            "backup, use --backup FILE",
            ctl->argv[0]);
    struct exporter c = {.out.file = stdout, .out_name = "standard output"};
    enum ctl_exit status = errand_start(&c.errand, ctl, 0, &c.sink);
    if (status != CTL_OK)
        return status;
    const char *backup = option_text(ctl->options, "backup");
    bool ok = to_file ? export_to(&c, ctl->argv[0], backup) : export_to_stdout(&c, backup);
    sink_release(&c.sink);
    status = errand_end(&c.errand);
    char contents[CONTENTS_TEXT_BYTES];
    if (ok && to_file)
        printf("exported %s to %s\n", contents_text(&c.sink.read, contents), ctl->argv[0]);
    fflush(stdout);
    if (!ok)
        return status;
    if (c.is_limited)
        ctl_note("the export has only what this user may read");
    sink_note_wider_rules(&c.sink);
    summary_print_omissions(stderr, "left out:\n", &c.sink.omissions);
    return status;
}

// clang-format off
const struct ctl_command export_command = {
    .name = "export", .usage = "[FILE]", .group = GROUP_BACKUP, .run = cmd_export, .args_max = 1,
    .timeout_ms = BULK_TIMEOUT_MS, .is_local = true,
    .options = OPTIONS(
        OPTION_PREFIX_AND_MATCH,
        {"backup", "FILE", .help = "Read the keys from a backup instead of the cluster."},
        {"sqlite", "FILE", .help = "Write a SQLite database with the tables of 'holdfast sql', instead of JSON Lines. "
                                   "It cannot be imported."},
        OPTION_ACCEPT_LOSS,
        OPTION_NO_VERSIONS,
        OPTION_SOURCE_DATABASE),
    .help = {
        .summary = "Write keys and jobs as JSON Lines",
        .details = "Writes one JSON object per key to FILE (default: standard output). An object has the fields "
                   "'key', 'type' and 'value', and may have 'ttl_ms' and 'database'. Bytes that are not valid UTF-8 "
                   "appear as '{\"hex\":\"00ff\"}'. Users, locks, scripts, rate limits and circuit breakers are "
                   "not exported.\n"
                   "Queues, jobs, workflows, steps and schedules follow as objects with the field 'record'. "
                   "--prefix and --match select them by name, and --database leaves them out.\n"
                   "Version rules and versions also have that field, and are selected like their keys. They include "
                   "old values and deleted keys, which may be secrets: --no-versions leaves them out.\n"
                   "White space in the first and the last line lets 'holdfast import' detect a truncated file.\n"
                   "The export is a consistent snapshot. To get one, the command fetches a backup into TMPDIR "
                   "(default: /var/tmp). A user who may not make a backup fetches only what that user may read.",
        .timeout = BULK_TIMEOUT_NOTE,
        .examples = "holdfast export keys.jsonl\n"
                    "holdfast export --sqlite state.sqlite\n"
                    "holdfast export --backup backup.db --prefix config",
        .exits = "0\tThe keys were exported.\n"
                 "2\tFILE is named like a SQLite database.\n"
                 "7\tThe output could not be written.\n"
                 "8\tThe file of --backup is unreadable, corrupt, or not a backup."}};
// clang-format on
