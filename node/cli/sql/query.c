/* query.c - the query is compiled while the tables are empty, so a mistake is reported before any data is fetched. */
#include "node/cli/sql/query.h"
#include "node/cli/base/ctl.h"
#include "store/base/utf8.h"
#include <regex.h>
#include <stdcountof.h>

#define PROGRESS_INSTRUCTIONS 100000
#define READ_ONLY "the query must be one SELECT statement, because 'holdfast sql' is read-only"

/* SQLite counts these as read-only, and executes some pragmas while it compiles them. */
static int authorize(void *ctx, int action, const char *name, const char *value, const char *schema, const char *view)
{
    (void)ctx, (void)value, (void)schema, (void)view;
    bool is_denied = action == SQLITE_ATTACH || (action == SQLITE_PRAGMA && strcasecmp(name, "table_info") != 0);
    return is_denied ? SQLITE_DENY : SQLITE_OK;
}

static int on_progress(void *job)
{
    job_tell(job, "running the query");
    return 0;
}

static bool fail(struct sql_database *d)
{
    int code = sqlite3_errcode(d->db);
    const char *message = sqlite3_errmsg(d->db), *advice = "";
    if (code == SQLITE_FULL || code == SQLITE_IOERR || code == SQLITE_CANTOPEN || code == SQLITE_NOMEM)
        return sql_database_fail(d);
    if (code == SQLITE_AUTH)
        return job_fail(d->job, JOB_USAGE, READ_ONLY);
    if (strstr(message, "no such table") != NULL)
        advice = "; 'holdfast sql --schema' lists the tables";
    else if (strstr(message, "no such column") != NULL)
        advice = "; put text in single quotes, or see the columns with 'holdfast sql --schema'";
    else if (strstr(message, "malformed JSON") != NULL)
        advice = "; select the rows that have JSON first, as in WHERE json_valid(value)";
    return job_fail(d->job, JOB_USAGE, "invalid query: %s%s", message, advice);
}

static bool matches(const char *text, const char *pattern)
{
    regex_t regex;
    if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0)
        return true; /* Loading too much is safe. */
    bool is_found = regexec(&regex, text, 0, NULL, 0) == 0;
    regfree(&regex);
    return is_found;
}

static bool is_last_statement(sqlite3 *db, const char *rest)
{
    sqlite3_stmt *next = NULL;
    bool is_last = sqlite3_prepare_v2(db, rest, -1, &next, NULL) == SQLITE_OK && next == NULL;
    sqlite3_finalize(next);
    return is_last;
}

bool sql_query_prepare(struct sql_database *d, const char *text, sqlite3_stmt **ret)
{
    const char *rest;
    if (!utf8_is_valid(bytes_of_text(text)))
        return job_fail(d->job, JOB_USAGE, "the query is not valid UTF-8: write binary data as in x'00ff'");
    sqlite3_db_config(d->db, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0, NULL);
    sqlite3_db_config(d->db, SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0, NULL);
    sqlite3_db_config(d->db, SQLITE_DBCONFIG_DQS_DML, 0, NULL); /* Or a misspelled "column" would be a string. */
    sqlite3_set_authorizer(d->db, authorize, NULL);
    if (sqlite3_prepare_v2(d->db, text, -1, ret, &rest) != SQLITE_OK)
        return fail(d);
    if (!sqlite3_stmt_readonly(*ret) || sqlite3_column_count(*ret) == 0 || !is_last_statement(d->db, rest))
        return job_fail(d->job, JOB_USAGE, READ_ONLY);
    if (sqlite3_bind_parameter_count(*ret) > 0)
        return job_fail(d->job, JOB_USAGE, "the query has a parameter such as ? or :name: put text in single quotes");
    /* The authorizer would miss a table that is only joined with USING, but no query can read a table without naming it. */
    for (enum sql_table_id table = 0; table < SQL_TABLES; table++) {
        char word[32];
        snprintf(word, sizeof word, "\\b%s\\b", sql_tables[table].name);
        if (matches(text, word) && !sql_database_want(d, table))
            return false;
    }
    return true;
}

/* SQLite builds the indexes for a join by itself, but not those for a correlated subquery. */
bool sql_query_needs_indexes(const char *text)
{
    return matches(text, "\\bselect\\b.*\\bselect\\b");
}

bool sql_query_step(struct sql_database *d, sqlite3_stmt *query)
{
    sqlite3_progress_handler(d->db, PROGRESS_INSTRUCTIONS, on_progress, d->job);
    int rc = sqlite3_step(query);
    return rc == SQLITE_ROW || (rc != SQLITE_DONE && fail(d));
}

/* ---- Comparisons that SQLite accepts, but that probably do not do what was meant ---- */

// clang-format off
#define EITHER_ORDER(a, operator, b) "(" a operator b "|" b operator a ")"
#define COLUMN(names) "(\\w+\\.)?\"?\\b(" names ")\\b\"?"
#define OR_WITHIN(functions, column) "(" column "|\\b(" functions ")\\s*\\(\\s*" column "\\s*\\))"
#define VALUE OR_WITHIN("min|max", COLUMN("value|member|payload|input|result|progress|checkpoint"))
#define TIME OR_WITHIN("min|max|date|datetime", COLUMN("time|since|\\w+_at"))
#define COMPARED "\\s*([<>=!]+|\\b(not\\s+)?(in|between(.*\\band)?)\\b|\\bis(\\s+not)?\\b)[[:space:](]*"
#define NUMBER "[-+]?\\.?\\b[0-9][0-9.]*"
#define TIME_NUMBER "(" NUMBER "|(cast\\s*\\(\\s*)?(unixepoch\\s*\\(|julianday\\s*\\(|strftime\\s*\\(\\s*'%s')[^()]*\\))"
#define ISO_TIME "'[0-9]{4}-[0-9]{2}-[0-9]{2}(T[^']*| [0-9:.]+ ?(Z|[-+][0-9:]+))'"
#define CHECKS_TYPE "typeof\\s*\\(|\\bnumber\\s+(is\\s+)?not\\s*null|\\btype\\s*(=+|in)[[:space:](]*'(int|float|bool)'"
#define HAS_BOTH_BOOLS "\\b(true|false)\\s*,\\s*'(true|false)'|'(true|false)'\\s*,\\s*(true|false)\\b"

static const struct {
    unsigned seen; /* The SEEN_ flags that the data must have. */
    const char *pattern, *unless, *warning;
} traps[] = {
    {0, TIME ".*(" COMPARED "|like\\s*)" ISO_TIME "|" ISO_TIME COMPARED TIME, NULL,
     "times are text without a 'T' or a zone; convert yours, as in time > datetime('2026-12-30T14:00:00Z')"},
    {0, EITHER_ORDER(TIME, "(" COMPARED "|\\s*[-+]\\s*)", TIME_NUMBER) "|" TIME "\\s*-\\s*" TIME, NULL,
     "times are text, not numbers; write unixepoch(time) for seconds, or time > datetime('now', '-1 hour')"},
    {0, EITHER_ORDER(VALUE, COMPARED, "'-?(0|[1-9][0-9]{0,17})(\\.([0-9]*[1-9]|0))?'"), NULL,
     "a quoted number matches only text, such as a value of the type str; remove the quotes to compare numbers"},
    {SEEN_TEXT, VALUE "\\s*>=?[[:space:](]*" NUMBER "|" NUMBER "[[:space:])]*<=?\\s*" VALUE, CHECKS_TYPE,
     "SQLite sorts text above all numbers, so 'value > N' also matches text; 'number > N' does not"},
    {SEEN_NUMBER_AS_TEXT, EITHER_ORDER(VALUE, COMPARED, NUMBER), CHECKS_TYPE,
     "some numbers are text, such as 007, 1.10 or a decimal of over 15 digits; compare the column 'number' instead"},
    {SEEN_BOOL, EITHER_ORDER(VALUE, COMPARED, "'(true|false)'"), HAS_BOTH_BOOLS,
     "a value of the type bool is 1 or 0, not text; to match both, write value IN (false, 'false')"},
    {SEEN_BOOL_AS_TEXT, EITHER_ORDER(VALUE, COMPARED, "\\b(true|false)\\b"), HAS_BOTH_BOOLS "|" CHECKS_TYPE,
     "some values are the text 'true' or 'false'; to match those too, write value IN (false, 'false')"},
    {SEEN_0_OR_1, EITHER_ORDER(VALUE, COMPARED, "\\b(true|false)\\b"), HAS_BOTH_BOOLS "|" CHECKS_TYPE,
     "true and false also match the numbers 1 and 0; to exclude numbers, add AND type = 'bool'"},
};
// clang-format on

void sql_query_warn(const struct sql_database *d, const char *text)
{
    for (size_t i = 0; i < countof(traps); i++)
        if ((d->seen & traps[i].seen) == traps[i].seen && matches(text, traps[i].pattern) &&
            (traps[i].unless == NULL || !matches(text, traps[i].unless)))
            ctl_note("warning: %s", traps[i].warning);
}
