/* print.c - a table is aligned in pages, so that a large result needs little memory. */
#include "node/cli/sql/print.h"
#include "node/cli/base/table.h"
#include "node/cli/base/text.h"
#include "node/cli/sql/query.h"
#include "store/base/terminal.h"
#include "store/base/utf8.h"
#include "store/text/number.h"
#include <math.h>
#include <stdlib.h>

#define PAGE_BYTES (256 << 10)
#define COLUMN_WIDTH_MAX 80

/* SQL functions can make text that is binary, which is then printed as a BLOB. The copies of reading.c store numbers
 * as text, which are printed as numbers. */
static int type_of(sqlite3_stmt *query, int i, struct bytes *ret)
{
    int type = sqlite3_column_type(query, i);
    if (type != SQLITE_TEXT && type != SQLITE_BLOB)
        return type;
    const void *base = sqlite3_column_blob(query, i);
    *ret = base != NULL ? bytes_at(base, (size_t)sqlite3_column_bytes(query, i)) : bytes_of_text("");
    const char *declared = sqlite3_column_decltype(query, i);
    if (type == SQLITE_TEXT && declared != nullptr && strcmp(declared, SQL_NUMBER_AS_TEXT) == 0)
        type = sql_type_of_text(*ret);
    return memchr(ret->base, '\0', ret->len) == NULL && utf8_is_valid(*ret) ? type : SQLITE_BLOB;
}

static void print_real(FILE *to, double real)
{
    char text[NUMBER_DOUBLE_BYTES_MAX + 1];
    text[number_write_double(text, real)] = '\0';
    fprintf(to, "%s%s", text, strpbrk(text, ".en") == NULL ? ".0" : "");
}

static void print_hex(FILE *to, const char *before, struct bytes bytes, const char *after)
{
    fputs(before, to);
    for (size_t at = 0; at < 2 * bytes.len; at++)
        putc_unlocked("0123456789abcdef"[bytes.base[at / 2] >> (at % 2 == 0 ? 4 : 0) & 15], to);
    fputs(after, to);
}

/* Prints anything but NULL without quotes or escapes. */
static void print_plain(FILE *to, sqlite3_stmt *query, int i, int type, struct bytes bytes)
{
    char digits[NUMBER_INT_BYTES_MAX];
    if (type == SQLITE_INTEGER)
        fwrite(digits, 1, number_write_int(digits, sqlite3_column_int64(query, i)), to);
    else if (type == SQLITE_FLOAT)
        print_real(to, sqlite3_column_double(query, i));
    else if (type == SQLITE_TEXT)
        fwrite(bytes.base, 1, bytes.len, to);
    else
        print_hex(to, "x'", bytes, "'");
}

/* ---- Table ---- */

static bool add_table_row(struct table *t, sqlite3_stmt *query, bool is_header)
{
    struct bytes bytes = {0};
    if (!table_row(t, SCREEN_PLAIN))
        return false;
    for (int i = 0; i < (int)t->n_columns; i++) {
        int type = is_header ? SQLITE_NULL : type_of(query, i, &bytes);
        if (type == SQLITE_NULL)
            fputs(is_header ? sqlite3_column_name(query, i) : "NULL", table_cell(t));
        else
            print_plain(table_cell(t), query, i, type, bytes);
    }
    return true;
}

static void print_table(struct sql_database *d, sqlite3_stmt *query, struct progress *progress)
{
    struct table t = {.n_columns = (size_t)sqlite3_column_count(query)};
    t.columns = calloc(t.n_columns, sizeof *t.columns);
    for (size_t i = 0; t.columns != NULL && i + 1 < t.n_columns; i++)
        t.columns[i] = (struct table_column){.width_max = COLUMN_WIDTH_MAX, .is_whole_in_pipe = true};
    bool has_row = sql_query_step(d, query);
    bool ok = t.columns != NULL && d->job->fault == JOB_FINE && add_table_row(&t, query, true);
    while (ok && (has_row || t.buffer != NULL)) {
        if (has_row && (t.buffer == NULL || ftell(t.buffer) < PAGE_BYTES)) {
            ok = add_table_row(&t, query, false);
            has_row = sql_query_step(d, query);
        } else {
            progress_end(progress);
            ok = table_flush(&t) == CTL_OK;
        }
    }
    if (t.columns == NULL || t.has_failed)
        job_fail(d->job, JOB_OUTPUT, "out of memory");
    free(t.columns);
}

/* ---- JSON ---- */

static void print_json_text(const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++) {
        if (*c < ' ')
            printf(*c == '\n' ? "\\n" : "\\u%04x", *c);
        else if (*c == '"' || *c == '\\')
            printf("\\%c", *c);
        else
            putchar_unlocked(*c);
    }
}

/* A reader would keep only one of two fields with the same name, so the later one gets its column's number. */
static void print_json_name(sqlite3_stmt *query, int i)
{
    const char *name = sqlite3_column_name(query, i);
    int first = 0;
    while (first < i && strcmp(name, sqlite3_column_name(query, first)) != 0)
        first++;
    fputs(i == 0 ? "{\"" : ",\"", stdout);
    print_json_text(name);
    if (first < i)
        printf(":%d", i + 1);
    fputs("\":", stdout);
}

static void print_json_row(sqlite3_stmt *query)
{
    struct bytes bytes = {0};
    for (int i = 0; i < sqlite3_column_count(query); i++) {
        int type = type_of(query, i, &bytes);
        print_json_name(query, i);
        if (type == SQLITE_NULL) {
            fputs("null", stdout);
        } else if (type == SQLITE_TEXT) {
            putchar('"');
            print_json_text((const char *)sqlite3_column_text(query, i));
            putchar('"');
        } else if (type == SQLITE_BLOB) {
            print_hex(stdout, "{\"hex\":\"", bytes, "\"}");
        } else if (type == SQLITE_FLOAT && isinf(sqlite3_column_double(query, i))) {
            fputs(sqlite3_column_double(query, i) > 0 ? "\"inf\"" : "\"-inf\"", stdout);
        } else {
            print_plain(stdout, query, i, type, bytes);
        }
    }
    puts("}");
}

/* ---- CSV ---- */

/* A spreadsheet evaluates a cell that begins with one of = + - @, even in quotes or after white space. Some
 * spreadsheets also split at semicolons and tabs. */
static void print_csv_text(const char *text)
{
    char first = text[strspn(text, " \t\r\n")];
    bool is_formula = text[0] == '\t' || text[0] == '\r' || (first != '\0' && strchr("=+-@", first) != NULL);
    const char *quote = text[0] == '\0' || strpbrk(text, ",;\"\t\r\n") != NULL ? "\"" : "";
    printf("%s%s", quote, is_formula ? "'" : "");
    for (const char *c = text; *c != '\0'; c++) {
        if (*c == '"')
            putchar('"');
        putchar_unlocked(*c);
    }
    fputs(quote, stdout);
}

static void print_csv_row(sqlite3_stmt *query, bool is_header)
{
    struct bytes bytes = {0};
    for (int i = 0; i < sqlite3_column_count(query); i++) {
        int type = is_header ? SQLITE_TEXT : type_of(query, i, &bytes);
        fputs(i == 0 ? "" : ",", stdout);
        if (type == SQLITE_TEXT)
            print_csv_text(is_header ? sqlite3_column_name(query, i) : (const char *)sqlite3_column_text(query, i));
        else if (type != SQLITE_NULL)
            print_plain(stdout, query, i, type, bytes);
    }
    putchar('\n');
}

void sql_print(struct sql_database *d, sqlite3_stmt *query, enum sql_format format, struct progress *progress)
{
    if (format == SQL_FORMAT_TABLE) {
        print_table(d, query, progress);
        return;
    }
    bool has_row = sql_query_step(d, query);
    progress_end(progress);
    if (format == SQL_FORMAT_JSON)
        terminal_expect_json();
    else if (d->job->fault == JOB_FINE)
        print_csv_row(query, true);
    for (; has_row && d->job->fault == JOB_FINE && !ferror(stdout); has_row = sql_query_step(d, query)) {
        if (text_is_for_terminal())
            progress_end(progress);
        if (format == SQL_FORMAT_CSV)
            print_csv_row(query, false);
        else
            print_json_row(query);
    }
}
