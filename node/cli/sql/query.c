/* query.c - the query is compiled while the tables are empty, so a mistake is reported before any data is fetched. */
#include "node/cli/sql/query.h"
#include "node/cli/sql/expressions.h"
#include "store/base/utf8.h"
#include <regex.h>

#define PROGRESS_INSTRUCTIONS 100000
#define READ_ONLY "the query must be one SELECT statement, because 'holdfast sql' is read-only"

/* These reveal the type of an argument, or return an argument without the type of its column. */
#define TYPED_FUNCTIONS                                                                                                \
    "^(coalesce|if|ifnull|iif|nullif|min|max|lag|lead|.*_value|typeof|(json_)?quote|"                                  \
    "json_(group_)?(array|object)|json_(insert|replace|set))$"

bool sql_text_matches(const char *text, const char *pattern)
{
    regex_t regex;
    if (regcomp(&regex, pattern, REG_EXTENDED | REG_ICASE | REG_NOSUB) != 0)
        return true; /* Every caller then loads more, or refuses. */
    bool is_found = regexec(&regex, text, 0, NULL, 0) == 0;
    regfree(&regex);
    return is_found;
}

static void note_column(struct sql_database *d, const char *table, const char *column)
{
    for (const struct sql_table *t = sql_tables; t < sql_tables + SQL_TABLES; t++) {
        for (const struct sql_column *c = t->columns; c->name != nullptr; c++) {
            if (strcmp(t->name, table) != 0 || strcmp(c->name, column) != 0)
                continue;
            d->reads_values |= c->kind == COLUMN_VALUE;
            d->reads_times |= c->kind == COLUMN_TIME || c->kind == COLUMN_DUE;
        }
    }
}

/* SQLite counts ATTACH and PRAGMA as read-only, and executes some pragmas while it compiles them. */
static int authorize(void *database, int action, const char *name, const char *value, const char *schema,
                     const char *view)
{
    struct sql_database *d = database;
    (void)schema, (void)view;
    if (d != nullptr && action == SQLITE_FUNCTION)
        d->calls_typed_function |= sql_text_matches(value, TYPED_FUNCTIONS);
    if (d != nullptr && action == SQLITE_READ && value != nullptr)
        note_column(d, name, value);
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
    sqlite3_set_authorizer(d->db, authorize, d);
    sql_collations_watch(d->db, &d->collations);
    if (sqlite3_prepare_v2(d->db, text, -1, ret, &rest) != SQLITE_OK)
        return fail(d);
    sqlite3_set_authorizer(d->db, authorize, nullptr); /* Building an index reads columns too. */
    if (!sql_collations_add(d->db, &d->collations))
        return sql_database_fail(d);
    if (!sqlite3_stmt_readonly(*ret) || sqlite3_column_count(*ret) == 0 || !is_last_statement(d->db, rest))
        return job_fail(d->job, JOB_USAGE, READ_ONLY);
    if (sqlite3_bind_parameter_count(*ret) > 0)
        return job_fail(d->job, JOB_USAGE, "the query has a parameter such as ? or :name: put text in single quotes");
    if ((d->reads_times || d->reads_values) && !sql_check_expressions(d->job, text))
        return false;
    /* The authorizer would miss a table that is only joined with USING, but no query can read a table without naming it. */
    for (enum sql_table_id table = 0; table < SQL_TABLES; table++) {
        char word[32];
        snprintf(word, sizeof word, "\\b%s\\b", sql_tables[table].name);
        if (sql_text_matches(text, word) && !sql_database_want(d, table))
            return false;
    }
    return true;
}

/* SQLite builds the indexes for a join by itself, but not those for a correlated subquery. */
bool sql_query_needs_indexes(const char *text)
{
    return sql_text_matches(text, "\\bselect\\b.*\\bselect\\b");
}

bool sql_query_step(struct sql_database *d, sqlite3_stmt *query)
{
    sqlite3_progress_handler(d->db, PROGRESS_INSTRUCTIONS, on_progress, d->job);
    int rc = sqlite3_step(query);
    if (d->collations.has_bad_time)
        return job_fail(d->job, JOB_USAGE,
                        "the query compares a time with '%s', which is not a time; write a time such as "
                        "'2026-12-30T14:00:00Z' or datetime('now', '-1 hour'), or unixepoch(time) for seconds",
                        d->collations.bad_time);
    return rc == SQLITE_ROW || (rc != SQLITE_DONE && fail(d));
}
