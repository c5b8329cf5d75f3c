/* collation.c - SQLite calls a collation only for two texts. A column of the type TEXT first turns the other operand
 * into text, so the collation also sees the numbers of a query. */
#include "node/cli/sql/collation.h"
#include "node/cli/base/moment.h"
#include "store/base/minmax.h"
#include "store/text/number.h"
#include <math.h>

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static int compare_bytes(struct bytes a, struct bytes b)
{
    int order = a.len > 0 && b.len > 0 ? memcmp(a.base, b.base, MIN(a.len, b.len)) : 0;
    return order != 0 ? ORDER(order, 0) : ORDER(a.len, b.len);
}

/* ---- Numbers as text ---- */

bool sql_read_real(struct bytes text, double *ret)
{
    for (size_t i = 0; i < text.len; i++)
        if (strchr("0123456789+-.eEinf", text.base[i]) == nullptr)
            return false;
    return number_read_double(text.base, text.len, ret);
}

const char *sql_real_text(double real, char ret[SQL_REAL_BYTES])
{
    double read;
    sqlite3_snprintf(SQL_REAL_BYTES, ret, "%!.15g", real);
    if (!sql_read_real(bytes_of_text(ret), &read) || read != real)
        snprintf(ret, SQL_REAL_BYTES, "%.17g", real);
    return ret;
}

int sql_type_of_text(struct bytes text)
{
    int64_t integer;
    double real;
    char printed[SQL_REAL_BYTES];
    if (number_read_int(text.base, text.len, &integer))
        return SQLITE_INTEGER;
    bool is_real =
        sql_read_real(text, &real) && isfinite(real) && bytes_equal(text, bytes_of_text(sql_real_text(real, printed)));
    return is_real ? SQLITE_FLOAT : SQLITE_TEXT;
}

/* ---- Values and flags ---- */

static struct bytes bool_as_digit(struct bytes text)
{
    return bytes_is_word(text, "true") ? bytes_of_text("1") : bytes_is_word(text, "false") ? bytes_of_text("0") : text;
}

/* A long double holds every 64-bit integer. */
static bool read_number(struct bytes text, long double *ret)
{
    int64_t integer;
    double real;
    if (number_read_int(text.base, text.len, &integer))
        *ret = integer;
    else if (sql_read_real(text, &real))
        *ret = real;
    else
        return false;
    return true;
}

static int guess(struct sql_collations *c, int order)
{
    c->has_guessed = true;
    return c->is_contrary ? -order : order;
}

/* 2 equals 2.0, but 007 equals only itself, and so does an ID that has more digits than a number can hold. */
static int compare_spellings(struct sql_collations *c, struct bytes a, struct bytes b)
{
    bool a_is_text = sql_type_of_text(a) == SQLITE_TEXT, b_is_text = sql_type_of_text(b) == SQLITE_TEXT;
    if (a_is_text != b_is_text)
        return guess(c, ORDER(a_is_text, b_is_text));
    return a_is_text ? compare_bytes(a, b) : 0;
}

static int compare_values(void *collations, int a_len, const void *a_base, int b_len, const void *b_base)
{
    struct sql_collations *c = collations;
    struct bytes a = bytes_at(a_base, (size_t)a_len), b = bytes_at(b_base, (size_t)b_len);
    long double x, y;
    if (c->has_bools && c->is_contrary) { /* A bool is stored as 1 or 0, so 'true' may or may not mean 1. */
        a = bool_as_digit(a);
        b = bool_as_digit(b);
    }
    if (bytes_equal(a, b))
        return 0;
    bool a_is_number = read_number(a, &x), b_is_number = read_number(b, &y);
    if (a_is_number != b_is_number)
        return guess(c, ORDER(b_is_number, a_is_number));
    if (!a_is_number)
        return compare_bytes(a, b);
    return x != y ? ORDER(x, y) : compare_spellings(c, a, b);
}

static int compare_flags(void *collations, int a_len, const void *a_base, int b_len, const void *b_base)
{
    struct bytes a = bool_as_digit(bytes_at(a_base, (size_t)a_len)), b = bool_as_digit(bytes_at(b_base, (size_t)b_len));
    return compare_values(collations, (int)a.len, a.base, (int)b.len, b.base);
}

/* ---- Times ---- */

static bool is_stored_time(struct bytes text)
{
    return text.len == strlen("2026-12-30 14:00:00.000Z") && text.base[10] == ' ' && text.base[19] == '.' &&
           text.base[23] == 'Z';
}

/* A year or a month means its first day. */
static int64_t read_time(struct sql_collations *c, struct bytes text)
{
    char whole[sizeof c->bad_time];
    int64_t time_ms = 0;
    const char *rest = text.len == strlen("2026") ? "-01-01" : text.len == strlen("2026-12") ? "-01" : "";
    size_t len = (size_t)snprintf(whole, sizeof whole, "%.*s%s", (int)text.len, text.base, rest);
    if ((len >= sizeof whole || !moment_read_utc(whole, &time_ms)) && !c->has_bad_time) {
        c->has_bad_time = true;
        snprintf(c->bad_time, sizeof c->bad_time, "%.*s", (int)text.len, text.base);
    }
    return time_ms;
}

static int compare_times(void *collations, int a_len, const void *a_base, int b_len, const void *b_base)
{
    struct bytes a = bytes_at(a_base, (size_t)a_len), b = bytes_at(b_base, (size_t)b_len);
    if (is_stored_time(a) && is_stored_time(b))
        return compare_bytes(a, b);
    int64_t a_ms = read_time(collations, a), b_ms = read_time(collations, b);
    return ORDER(a_ms, b_ms);
}

/* ---- The connection ---- */

bool sql_collations_add(sqlite3 *db, struct sql_collations *c)
{
    return sqlite3_create_collation(db, COLLATION_TIME, SQLITE_UTF8, c, compare_times) == SQLITE_OK &&
           sqlite3_create_collation(db, COLLATION_VALUE, SQLITE_UTF8, c, compare_values) == SQLITE_OK &&
           sqlite3_create_collation(db, COLLATION_FLAG, SQLITE_UTF8, c, compare_flags) == SQLITE_OK;
}

/* If this fails, so does the statement. */
static void on_needed(void *collations, sqlite3 *db, int encoding, const char *name)
{
    struct sql_collations *c = collations;
    bool is_flag = strcasecmp(name, COLLATION_FLAG) == 0;
    (void)encoding;
    if (!is_flag && strcasecmp(name, COLLATION_VALUE) != 0)
        return;
    c->compares_values = true;
    sqlite3_create_collation(db, name, SQLITE_UTF8, c, is_flag ? compare_flags : compare_values);
}

void sql_collations_watch(sqlite3 *db, struct sql_collations *c)
{
    sqlite3_create_collation(db, COLLATION_VALUE, SQLITE_UTF8, nullptr, nullptr);
    sqlite3_create_collation(db, COLLATION_FLAG, SQLITE_UTF8, nullptr, nullptr);
    sqlite3_collation_needed(db, c, on_needed);
}
