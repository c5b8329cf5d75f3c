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

bool sql_database_open(struct sql_database *d, const char *path)
{
    char name[PATH_MAX + 2] = "", *schema = NULL;
    size_t len;
    d->path = path;
    if (path != NULL) /* A name that begins with "file:" would be a URI. */
        snprintf(name, sizeof name, "%s%s", path[0] == '/' ? "" : "./", path);
    /* The caller holds a lock on the file, which SQLite's own locks could conflict with. */
    if (sqlite3_open_v2(name, &d->db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, "unix-none") != SQLITE_OK)
        return sql_database_fail(d);
    FILE *text = open_memstream(&schema, &len);
    if (text != NULL) {
        sql_tables_print(text);
        fclose(text);
    }
    bool ok = execute(d, SETTINGS) && execute(d, schema);
    free(schema);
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

/* Accepts decimal numbers and infinity, but not the hexadecimal numbers of strtod(). */
static bool read_real(struct bytes text, double *ret)
{
    for (size_t i = 0; i < text.len; i++)
        if (strchr("0123456789+-.eEinf", text.base[i]) == NULL)
            return false;
    return number_read_double(text.base, text.len, ret);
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
    bool is_true = bytes_is_word(cell->text, "true"), may_be_number = cell->number != VALUE_STR;
    if (cell->number == VALUE_BOOL) {
        d->seen |= SEEN_BOOL;
        return sqlite3_bind_int(s, at, is_true);
    }
    if (may_be_number && number_read_int(cell->text.base, cell->text.len, &integer)) {
        d->seen |= integer == 0 || integer == 1 ? SEEN_0_OR_1 : 0;
        return cell->number == VALUE_FLOAT ? sqlite3_bind_double(s, at, (double)integer)
                                           : sqlite3_bind_int64(s, at, integer);
    }
    bool is_real = read_real(cell->text, &real);
    if (may_be_number && is_real && (cell->number == VALUE_FLOAT || prints_as(real, cell->text))) {
        d->seen |= real == 0 || real == 1 ? SEEN_0_OR_1 : 0;
        return sqlite3_bind_double(s, at, real);
    }
    d->seen |= SEEN_TEXT | (is_real ? SEEN_NUMBER_AS_TEXT : 0);
    d->seen |= is_true || bytes_is_word(cell->text, "false") ? SEEN_BOOL_AS_TEXT : 0;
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
    return read_real(cell->text, &real) ? sqlite3_bind_double(s, at, real) : sqlite3_bind_null(s, at);
}

/* This is the format of SQLite's datetime() with milliseconds, so the two compare as text. */
static int bind_time(sqlite3_stmt *s, int at, int64_t unix_ms)
{
    if (unix_ms <= 0)
        return sqlite3_bind_null(s, at);
    int64_t ms = unix_ms < CALENDAR_END_S * 1000 ? unix_ms : CALENDAR_END_S * 1000 - 1;
    return sqlite3_bind_text(s, at, time_text_utc(TIME_TEXT_SECONDS ".000", ms).text, -1, SQLITE_TRANSIENT);
}

static int bind_cell(struct sql_database *d, sqlite3_stmt *s, int at, enum sql_kind kind, const struct sql_cell *cell)
{
    if (!cell->is_set && kind != COLUMN_COUNT)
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

bool sql_database_commit(struct sql_database *d, bool wants_indexes)
{
    char sql[128];
    for (size_t i = 0; wants_indexes && i < SQL_TABLES; i++) {
        const struct sql_table *t = &sql_tables[i];
        job_tell(d->job, "indexing %s", t->name);
        snprintf(sql, sizeof sql, "CREATE INDEX %s_index ON %s (%s)", t->name, t->name, t->index);
        if (!execute(d, sql))
            return false;
    }
    return execute(d, "COMMIT");
}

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
