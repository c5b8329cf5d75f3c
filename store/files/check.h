/* check.h - is a file of the state whole? Believes nothing: every page is looked at, every row's digest computed, and
 * their sums compared with what meta says. Any thread that has the connection; STORE_ECORRUPT and a sentence about
 * `subject` when something is wrong. */
#pragma once
#include "store/rows/rows_internal.h"
#include "store/rows/schema.h"
#include <stdatomic.h>

/* SQLite's own look at every page, and whether each index leads to each row. */
int check_pages(sqlite3 *db, const char *subject, char error[SCHEMA_ERROR_BYTES]);
/* seen: counts the rows as they are looked at; NULL: nobody wants to know. */
int check_rows(sqlite3 *db, const struct meta *m, const char *subject, atomic_uint_least64_t *seen,
               char error[SCHEMA_ERROR_BYTES]);
int check_origins(sqlite3 *db, const char *subject, char error[SCHEMA_ERROR_BYTES]);
