/* database.c - the rows are written in one transaction without a journal, because an incomplete file is discarded. */
#include "node/cli/sql/database.h"
#include "node/cli/transfer/draft.h"
#include "store/base/file.h"
#include "store/base/time_text.h"
#include "store/base/utf8.h"
#include "store/text/calendar.h"
#include "store/text/number.h"
#include <stdlib.h>

#define APPLICATION_ID "HFsq"
#define APPLICATION_ID_OFFSET 68 /* In the header of a SQLite file. */
#define SETTINGS                                                                                                       \
    "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA temp_store = FILE; PRAGMA cache_size = -8192;"        \
    "BEGIN; PRAGMA application_id = 0x48467371;"

bool sql_database_fail(struct sql_database *d)
{
    if (d->path != NULL)
        return job_fail(d->job, JOB_OUTPUT, "%s: %s", d->path, sqlite3_errmsg(d->db));
    return job_fail(d->job, JOB_OUTPUT, "cannot store the tables in %s: %s; set TMPDIR to a directory with free space",
                    draft_folder(), sqlite3_errmsg(d->db));
}

static bool execute(struct sql_database *d, const char *sql)
{
    return (sql != NULL && sqlite3_exec(d->db, sql, NULL, NULL, NULL) == SQLITE_OK) || sql_database_fail(d);
}

static bool create_table(struct sql_database *d, enum sql_table_id table, enum sql_form form)
{
    char *sql = nullptr;
    size_t len;
    FILE *text = open_memstream(&sql, &len);
    if (text != nullptr) {
        sql_table_print(text, table, form);
        fclose(text);
    }
    bool ok = execute(d, sql);
    free(sql);
    return ok;
}

bool sql_database_open(struct sql_database *d, const char *path)
{
    char name[PATH_MAX + 2] = "";
    d->path = path;
    if (path != NULL) /* A name that begins with "file:" would be a URI. */
        snprintf(name, sizeof name, "%s%s", path[0] == '/' ? "" : "./", path);
    /* The caller holds a lock on the file, which SQLite's own locks could conflict with. */
    if (sqlite3_open_v2(name, &d->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, "unix-none") != SQLITE_OK)
        return sql_database_fail(d);
    bool ok = execute(d, SETTINGS) && (sql_collations_add(d->db, &d->collations) || sql_database_fail(d));
    for (enum sql_table_id table = 0; ok && table < SQL_TABLES; table++)
        ok = create_table(d, table, path != NULL ? FORM_PORTABLE : FORM_QUERY);
    return ok;
}

bool sql_database_want(struct sql_database *d, enum sql_table_id table)
{
    char sql[64 + 2 * SQL_COLUMNS_MAX];
    int len = snprintf(sql, sizeof sql, "INSERT INTO %s VALUES (", sql_tables[table].name);
    for (const struct sql_column *c = sql_tables[table].columns; c->name != NULL; c++)
        len += snprintf(sql + len, sizeof sql - (size_t)len, c[1].name != NULL ? "?," : "?)");
    return sqlite3_prepare_v2(d->db, sql, len, &d->inserts[table], NULL) == SQLITE_OK || sql_database_fail(d);
}

/* ---- Cells ---- */

static int bind_text(sqlite3_stmt *s, int at, struct bytes text)
{
    if (text.len == 0)
        return sqlite3_bind_text(s, at, "", 0, SQLITE_STATIC);
    if (memchr(text.base, '\0', text.len) != NULL || !utf8_is_valid(text))
        return sqlite3_bind_blob64(s, at, text.base, text.len, SQLITE_STATIC);
    return sqlite3_bind_text64(s, at, (const char *)text.base, text.len, SQLITE_STATIC, SQLITE_UTF8);
}

/* True for 1.5 and 2.0, but not for 1.10, 1e3, 007 or a decimal of over 15 digits. CAST, LIKE and || would not see
 * those as they were stored. */
static bool prints_as(double real, struct bytes text)
{
    char printed[32];
    sqlite3_snprintf(sizeof printed, printed, "%!.15g", real);
    return strchr(printed, 'e') == NULL && bytes_equal(text, bytes_of_text(printed));
}

static int bind_value(struct sql_database *d, sqlite3_stmt *s, int at, const struct sql_cell *cell)
{
    int64_t integer;
    double real;
    bool may_be_number = cell->number != VALUE_STR;
    if (cell->number == VALUE_BOOL) {
        d->collations.has_bools = true;
        return sqlite3_bind_int(s, at, bytes_is_word(cell->text, "true"));
    }
    if (may_be_number && number_read_int(cell->text.base, cell->text.len, &integer))
        return cell->number == VALUE_FLOAT ? sqlite3_bind_double(s, at, (double)integer)
                                           : sqlite3_bind_int64(s, at, integer);
    bool is_real = sql_read_real(cell->text, &real);
    if (may_be_number && is_real && (cell->number == VALUE_FLOAT || prints_as(real, cell->text)))
        return sqlite3_bind_double(s, at, real);
    d->has_numbers_as_text |= is_real;
    return bind_text(s, at, cell->text);
}

static int bind_number(sqlite3_stmt *s, int at, const struct sql_cell *cell)
{
    int64_t integer;
    double real;
    if (cell->number == VALUE_BOOL)
        return sqlite3_bind_int(s, at, bytes_is_word(cell->text, "true"));
    if (number_read_int(cell->text.base, cell->text.len, &integer))
        return sqlite3_bind_int64(s, at, integer);
    return sql_read_real(cell->text, &real) ? sqlite3_bind_double(s, at, real) : sqlite3_bind_null(s, at);
}

/* This is the format of SQLite's datetime() with milliseconds and a zone, so the two compare even without the collation. */
static int bind_time(sqlite3_stmt *s, int at, int64_t unix_ms)
{
    if (unix_ms <= 0)
        return sqlite3_bind_null(s, at);
    int64_t ms = unix_ms < CALENDAR_END_S * 1000 ? unix_ms : CALENDAR_END_S * 1000 - 1;
    return sqlite3_bind_text(s, at, time_text_utc(TIME_TEXT_SECONDS ".000Z", ms).text, -1, SQLITE_TRANSIENT);
}

static int bind_cell(struct sql_database *d, sqlite3_stmt *s, int at, enum sql_kind kind, const struct sql_cell *cell)
{
    if (!cell->is_set && kind != COLUMN_COUNT && kind != COLUMN_FLAG)
        return sqlite3_bind_null(s, at);
    switch (kind) {
    case COLUMN_TEXT:
        return bind_text(s, at, cell->text);
    case COLUMN_VALUE:
        return bind_value(d, s, at, cell);
    case COLUMN_NUMBER:
        return bind_number(s, at, cell);
    case COLUMN_TIME:
    case COLUMN_DUE:
        return bind_time(s, at, cell->number);
    default:
        return sqlite3_bind_int64(s, at, cell->number);
    }
}

/* ---- Rows ---- */

bool sql_database_insert(struct sql_database *d, enum sql_table_id table, const struct sql_cell *cells)
{
    const struct sql_column *columns = sql_tables[table].columns;
    sqlite3_stmt *s = d->inserts[table];
    if (s == NULL)
        return true;
    for (int i = 0; columns[i].name != NULL; i++)
        if (bind_cell(d, s, i + 1, columns[i].kind, &cells[i]) != SQLITE_OK)
            return sql_database_fail(d);
    sqlite3_step(s);
    if (++d->n_rows % 1024 == 0)
        job_tell(d->job, "%llu rows read", (unsigned long long)d->n_rows);
    return sqlite3_reset(s) == SQLITE_OK || sql_database_fail(d);
}

static bool create_index(struct sql_database *d, const char *schema, const struct sql_table *t)
{
    char sql[128];
    job_tell(d->job, "indexing %s", t->name);
    snprintf(sql, sizeof sql, "CREATE INDEX %s.%s_index ON %s (%s)", schema, t->name, t->name, t->index);
    return execute(d, sql);
}

bool sql_database_commit(struct sql_database *d, bool wants_indexes)
{
    d->has_indexes = wants_indexes;
    for (size_t i = 0; wants_indexes && i < SQL_TABLES; i++)
        if (!create_index(d, "main", &sql_tables[i]))
            return false;
    return execute(d, "COMMIT");
}

/* ---- Copies that store text ---- */

/* A column of the type TEXT would round a real number to 15 digits. */
static void keep_digits(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    char text[SQL_REAL_BYTES];
    (void)argc;
    if (sqlite3_value_type(argv[0]) == SQLITE_FLOAT)
        sqlite3_result_text(context, sql_real_text(sqlite3_value_double(argv[0]), text), -1, SQLITE_TRANSIENT);
    else
        sqlite3_result_value(context, argv[0]);
}

static bool needs_copy(const struct sql_database *d, enum sql_table_id table)
{
    for (const struct sql_column *c = sql_tables[table].columns; c->name != nullptr; c++)
        if (c->kind == COLUMN_VALUE || c->kind == COLUMN_FLAG)
            return d->inserts[table] != nullptr;
    return false;
}

static bool copy_table(struct sql_database *d, enum sql_table_id table)
{
    const struct sql_table *t = &sql_tables[table];
    sqlite3_str *insert = sqlite3_str_new(d->db);
    sqlite3_str_appendf(insert, "INSERT INTO temp.%s SELECT", t->name);
    for (const struct sql_column *c = t->columns; c->name != nullptr; c++)
        sqlite3_str_appendf(insert, "%s %s(%s)", c > t->columns ? "," : "",
                            c->kind == COLUMN_VALUE ? "keep_digits" : "", c->name);
    sqlite3_str_appendf(insert, " FROM main.%s", t->name);
    char *sql = sqlite3_str_finish(insert);
    bool ok = create_table(d, table, FORM_TEXT) && execute(d, sql) && (!d->has_indexes || create_index(d, "temp", t));
    sqlite3_free(sql);
    return ok;
}

bool sql_database_copy_as_text(struct sql_database *d)
{
    if (sqlite3_create_function(d->db, "keep_digits", 1, SQLITE_UTF8, nullptr, keep_digits, nullptr, nullptr) !=
        SQLITE_OK)
        return sql_database_fail(d);
    for (enum sql_table_id table = 0; table < SQL_TABLES; table++)
        if (needs_copy(d, table) && !copy_table(d, table))
            return false;
    return true;
}

bool sql_database_drop_copies(struct sql_database *d)
{
    for (enum sql_table_id table = 0; table < SQL_TABLES; table++) {
        char sql[64];
        snprintf(sql, sizeof sql, "DROP TABLE IF EXISTS temp.%s", sql_tables[table].name);
        if (!execute(d, sql))
            return false;
    }
    return true;
}

/* ---- The file ---- */

void sql_database_close(struct sql_database *d)
{
    for (size_t i = 0; i < SQL_TABLES; i++)
        sqlite3_finalize(d->inserts[i]);
    sqlite3_close(d->db);
}

bool sql_database_is_ours(const char *path)
{
    char header[APPLICATION_ID_OFFSET + sizeof APPLICATION_ID] = "";
    return file_read_into(path, header, sizeof header - 1) >= 0 && strcmp(header, "SQLite format 3") == 0 &&
           strcmp(header + APPLICATION_ID_OFFSET, APPLICATION_ID) == 0;
}
