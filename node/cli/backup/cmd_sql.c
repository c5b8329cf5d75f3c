/* cmd_sql.c - `sql` and `export --sqlite`: both fill a SQLite database from the source that an export reads. */
#include "node/cli/backup/cmd_sql.h"
#include "node/cli/backup/errand.h"
#include "node/cli/import/sources.h"
#include "node/cli/sql/fill.h"
#include "node/cli/sql/print.h"
#include "node/cli/sql/query.h"
#include "node/cli/sql/reading.h"
#include "node/cli/transfer/cleanup.h"
#include "node/cli/transfer/replace.h"
#include <inttypes.h>
#include <sys/stat.h>

struct sql_errand {
    struct errand errand;
    struct sink selection;
    struct sql_database database;
};

static enum ctl_exit begin(struct sql_errand *s, const struct ctl *ctl)
{
    *s = (struct sql_errand){.database.job = &s->errand.job};
    return errand_start(&s->errand, ctl, 0, &s->selection);
}

static enum ctl_exit end(struct sql_errand *s)
{
    sql_database_close(&s->database);
    sink_release(&s->selection);
    return errand_end(&s->errand);
}

static bool fill(struct sql_errand *s, bool wants_indexes)
{
    struct errand *e = &s->errand;
    struct sql_fill f = {.database = &s->database, .selection = &s->selection};
    const struct dump_calls calls = sql_fill_calls(&f);
    const char *backup = option_text(e->ctl.options, "backup");
    struct draft copy = {0};
    char error[256];
    bool ok = backup != NULL ? source_check_backup(backup, &e->job) && errand_verify(e, backup)
                             : draft_open_temporary(&e->job, &copy) && errand_fetch(e, &copy);
    if (ok && dump_file(backup != NULL ? backup : copy.path, &calls, error) != 0)
        job_fail(&e->job, JOB_INPUT, "%s: %s", backup != NULL ? backup : copy.path, error);
    draft_close(&copy);
    sql_fill_release(&f);
    return e->job.fault == JOB_FINE && sql_database_commit(&s->database, wants_indexes);
}

/* ---- export --sqlite ---- */

/* A backup is a SQLite file too, and must not be lost. SQLite would apply the old file's WAL to the new file. */
static bool may_replace(struct job *j, const char *path)
{
    char wal[PATH_MAX + sizeof "-wal"];
    struct stat st;
    if (lstat(path, &st) == 0 && !(S_ISREG(st.st_mode) && (st.st_size == 0 || sql_database_is_ours(path))))
        return job_fail(j, JOB_OUTPUT, "%s already exists and was not written by --sqlite: choose another name", path);
    snprintf(wal, sizeof wal, "%s-wal", path);
    return lstat(wal, &st) != 0 ||
           job_fail(j, JOB_OUTPUT, "%s exists: close the program that uses the database, or choose another name", wal);
}

enum ctl_exit export_sqlite(struct ctl *ctl)
{
    const char *named = option_text(ctl->options, "sqlite");
    struct sql_errand s;
    struct job *j = &s.errand.job;
    struct draft draft = {0};
    char path[PATH_MAX];
    if (ctl->argc > 0 || named[0] == '\0' || strcmp(named, "-") == 0)
        return ctl_say(CTL_USAGE, "--sqlite needs the name of a file, which must be the only output");
    enum ctl_exit status = begin(&s, ctl);
    if (status != CTL_OK)
        return status;
    cleanup_set_message("the export was incomplete, and has been removed");
    bool ok = replace_find_target(j, named, path) && may_replace(j, path) && draft_open(j, &draft, path) &&
              sql_database_open(&s.database, draft.path);
    for (enum sql_table_id table = 0; ok && table < SQL_TABLES; table++)
        if (table != TABLE_VERSIONS || !option_given(ctl->options, "no-versions"))
            ok = sql_database_want(&s.database, table);
    ok = ok && fill(&s, true) && draft_publish(j, &draft, path);
    draft_close(&draft);
    status = end(&s);
    if (ok)
        printf("exported %" PRIu64 " rows to %s\n", s.database.n_rows, named);
    return status;
}

/* ---- sql ---- */

static bool is_format(const char *name)
{
    return strcmp(name, "table") == 0 || strcmp(name, "json") == 0 || strcmp(name, "csv") == 0;
}

static enum ctl_exit run_query(const struct ctl *ctl, const char *text, enum sql_format format)
{
    struct sql_errand s;
    sqlite3_stmt *query = NULL;
    enum ctl_exit status = begin(&s, ctl);
    if (status != CTL_OK)
        return status;
    if (sql_database_open(&s.database, NULL) && sql_query_prepare(&s.database, text, &query) &&
        fill(&s, sql_query_needs_indexes(text)) && sql_reading_choose(&s.database, query))
        sql_print(&s.database, query, format, &s.errand.progress);
    sqlite3_finalize(query);
    fflush(stdout);
    return end(&s);
}

static enum ctl_exit cmd_sql(struct ctl *ctl)
{
    const char *output = option_text(ctl->options, "output");
    if (option_given(ctl->options, "schema") == (ctl->argc > 0))
        return ctl_usage(ctl->command, NULL);
    if (ctl->argc == 0) {
        for (enum sql_table_id table = 0; table < SQL_TABLES; table++)
            sql_table_print(stdout, table, FORM_PORTABLE);
        return CTL_OK;
    }
    bool is_csv = output != NULL && strcmp(output, "csv") == 0;
    return run_query(ctl, ctl->argv[0],
                     is_csv               ? SQL_FORMAT_CSV
                     : ctl->options->json ? SQL_FORMAT_JSON
                                          : SQL_FORMAT_TABLE);
}

// clang-format off
const struct ctl_command sql_command = {
    .name = "sql", .usage = "QUERY\n--schema", .group = GROUP_BACKUP, .run = cmd_sql, .args_max = 1,
    .timeout_ms = BULK_TIMEOUT_MS, .is_local = true,
    .options = OPTIONS(
        {"backup", "FILE", .help = "Query a backup instead of the cluster."},
        OPTION_ACCEPT_LOSS,
        OPTION_PREFIX_AND_MATCH,
        {"database", "N", .letter = 'd',
         .help = "Select only the keys of database N (default: all databases). Locks, jobs and runs are not affected."},
        {"schema", .help = "Print the tables and their columns, with descriptions."},
        {"output", "FORMAT", .is_valid = is_format, .expected = "table, json or csv", .letter = 'o',
         .help = "Print a 'table', 'json' with one object per line, or 'csv' (default: table)."}),
    .help = {
        .summary = "Query keys, versions, locks, jobs and runs with SQL",
        .details = "Runs one SELECT statement of SQLite on a consistent snapshot. The query runs on this machine, and "
                   "can change nothing. The data is fetched into TMPDIR and selected as for 'holdfast export'.\n"
                   "The main tables are keys, fields, members, versions, locks, jobs, attempts, runs, steps and "
                   "schedules. A time column compares with any time that holdfast prints, with ISO 8601 and with "
                   "datetime(). A time without a zone is in UTC. A value of 5 equals both 5 and '5'. A query is "
                   "rejected if its rows depend on whether text is greater than a number; use the column 'number'.\n"
                   "In CSV, text that a spreadsheet would run as a formula gets an apostrophe before it. Import the "
                   "columns as text, or a spreadsheet turns 02138 into 2138. JSON has the exact text, and binary data "
                   "as '{\"hex\":\"00ff\"}'.",
        .timeout = BULK_TIMEOUT_NOTE,
        .examples = "holdfast sql \"SELECT key, value FROM keys WHERE key LIKE 'config%'\"\n"
                    "holdfast sql 'SELECT queue, state, count(*) FROM jobs GROUP BY 1, 2' -o csv\n"
                    "holdfast sql --schema",
        .exits = "0\tThe query was run, even if it found no rows.\n"
                 "2\tThe query is invalid, ambiguous or not read-only, or has failed on a value.\n"
                 "7\tThe output or a temporary file could not be written.\n"
                 "8\tThe file of --backup is unreadable, corrupt, or not a backup."}};
// clang-format on
