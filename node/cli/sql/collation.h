/* collation.h - how a query compares the columns that hold times, values and flags. */
#pragma once
#include "store/base/bytes.h"
#include <sqlite3.h>

#define COLLATION_TIME "moment"
#define COLLATION_VALUE "stored"
#define COLLATION_FLAG "flag"

/* Zero it. It must outlive the connection. */
struct sql_collations {
    bool has_bools;       /* The data has a value of the type bool. */
    bool is_contrary;     /* Decide each comparison that has no right answer the other way. */
    bool has_guessed;     /* Such a comparison was made. */
    bool compares_values; /* A statement has needed COLLATION_VALUE or COLLATION_FLAG. */
    bool has_bad_time;    /* A time was compared with `bad_time`, which is not a time. */
    char bad_time[64];
};

/* Lets the connection create tables that name the collations. */
[[nodiscard]] bool sql_collations_add(sqlite3 *db, struct sql_collations *c);
/* Until the next sql_collations_add(), preparing a statement sets `compares_values` if it applies. */
void sql_collations_watch(sqlite3 *db, struct sql_collations *c);

/* SQLite's own text for a real number, with more digits if 15 would change the number. Returns ret. */
constexpr size_t SQL_REAL_BYTES = 32;
const char *sql_real_text(double real, char ret[SQL_REAL_BYTES]);
/* Accepts decimal numbers and infinity, but not the hexadecimal numbers of strtod(). */
bool sql_read_real(struct bytes text, double *ret);
/* Returns SQLITE_INTEGER or SQLITE_FLOAT if a number of that type prints as `text`, and otherwise SQLITE_TEXT. */
int sql_type_of_text(struct bytes text);
