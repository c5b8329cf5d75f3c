/* reading.c - the tables store numbers as numbers, for which value = '5' is false. A query that compares values
 * therefore also runs on copies that store text, whose collation compares 5 and '5' alike. The copies are temporary
 * tables, which hide the tables of the same names until they are dropped.
 *
 * Some comparisons have no right answer, such as 'shop' > 9. The query runs again with the opposite answers, and is
 * rejected if that changes its rows. */
#include "node/cli/sql/reading.h"
#include "node/cli/sql/query.h"
#include <xxhash.h>

static uint64_t hash_row(sqlite3_stmt *query)
{
    uint64_t hash = 0;
    for (int i = 0; i < sqlite3_column_count(query); i++) {
        char real[SQL_REAL_BYTES];
        int type = sqlite3_column_type(query, i);
        const void *base =
            type == SQLITE_FLOAT ? sql_real_text(sqlite3_column_double(query, i), real) : sqlite3_column_blob(query, i);
        size_t len = type == SQLITE_FLOAT ? strlen(real) : (size_t)sqlite3_column_bytes(query, i);
        hash = XXH64(base, len, hash + (type == SQLITE_NULL));
    }
    return hash;
}

/* The order of the rows does not count, and neither does the difference between 5 and '5'. */
static uint64_t hash_result(struct sql_database *d, sqlite3_stmt *query)
{
    uint64_t sum = 0;
    while (d->job->fault == JOB_FINE && sql_query_step(d, query))
        sum += hash_row(query);
    sqlite3_reset(query);
    return sum;
}

/* A result that changes by itself, as with random() or the current time, proves nothing. */
static bool depends_on_guesses(struct sql_database *d, sqlite3_stmt *query, uint64_t result)
{
    if (!d->collations.has_guessed)
        return false;
    d->collations.is_contrary = true;
    uint64_t contrary = hash_result(d, query);
    d->collations.is_contrary = false;
    return contrary != result && hash_result(d, query) == result;
}

struct shape {
    bool has_join;
    bool sees_types; /* A value may leave its column, and then compares as a plain number or as plain text. */
};

static struct shape shape_of(struct sql_database *d, sqlite3_stmt *query)
{
    char *sql = sqlite3_mprintf("EXPLAIN QUERY PLAN %s", sqlite3_sql(query));
    sqlite3_stmt *plan = nullptr;
    int n_loops = 0;
    bool sees_types = d->calls_typed_function || sql_text_matches(sqlite3_sql(query), "\\bcase\\b|[(,<>=]\\s*\\+");
    if (sql != nullptr)
        sqlite3_prepare_v2(d->db, sql, -1, &plan, nullptr);
    while (plan != nullptr && sqlite3_step(plan) == SQLITE_ROW) {
        const char *step = (const char *)sqlite3_column_text(plan, 3);
        n_loops += step != nullptr && sql_text_matches(step, "^(SCAN|SEARCH)");
        sees_types |= step != nullptr && sql_text_matches(step, "SCALAR SUBQUERY|^COMPOUND|^MERGE|^RECURSIVE");
    }
    sqlite3_finalize(plan);
    sqlite3_free(sql);
    return (struct shape){.has_join = n_loops > 1, .sees_types = sees_types};
}

static bool reject_guesses(struct sql_database *d)
{
    return job_fail(d->job, JOB_USAGE,
                    "the result depends on how text compares with a number%s; for numbers, use the column 'number', "
                    "as in number > 9; for text, add AND number IS NULL%s",
                    d->collations.has_bools ? " or a bool" : "",
                    d->collations.has_bools ? "; for a bool, write value IN (true, 'true')" : "");
}

/* The copies are wrong for such a query. The tables are right unless one of their numbers can meet a number as text. */
static bool choose_tables(struct sql_database *d, sqlite3_stmt *query, struct shape shape)
{
    if (!shape.has_join && !d->has_numbers_as_text && !sql_text_matches(sqlite3_sql(query), "'-?[0-9.]+'"))
        return sql_database_drop_copies(d);
    return job_fail(d->job, JOB_USAGE,
                    "the result depends on whether values are numbers or text, which is ambiguous in this query; use "
                    "the column 'number' for numbers, as in max(number) > 9, and CAST(value AS TEXT) for text");
}

bool sql_reading_choose(struct sql_database *d, sqlite3_stmt *query)
{
    struct shape shape = shape_of(d, query);
    /* A join such as ON keys.key = members.member uses the collation of its left column. */
    if (!d->collations.compares_values && !(d->reads_values && shape.has_join))
        return true;
    uint64_t as_numbers = hash_result(d, query);
    if (d->job->fault != JOB_FINE || !sql_database_copy_as_text(d))
        return false;
    uint64_t as_text = hash_result(d, query);
    if (depends_on_guesses(d, query, as_text))
        return reject_guesses(d);
    if (d->job->fault != JOB_FINE)
        return false;
    if (as_text == as_numbers)
        return sql_database_drop_copies(d);
    return !shape.sees_types || choose_tables(d, query, shape);
}
