/* schema_internal.h - definitions that schema.c and schema_meta.c share. */
#pragma once
#include "store/rows/schema.h"

#define SCHEMA_VERSION 3           /* Of a new file. */
#define SCHEMA_VERSION_DATABASES 4 /* With several databases. */
#define SCHEMA_VERSION_LEVEL 5     /* With them, a feature level and users. */
#define SCHEMA_VERSION_NEWEST 10   /* At feature level 7. Each level has a version of its own. */
#define SCHEMA_VERSION_OLDEST 1    /* That can still be read. */
#define TEXT_OF(number) TEXT_OF_(number)
#define TEXT_OF_(number) #number

/* Bind the name of a meta row to parameter 1. */
int schema_bind_name(sqlite3_stmt *stmt, const char *name);
/* A blob column, borrowed until the next step. */
const void *schema_column_bytes(sqlite3_stmt *stmt, int at, size_t *ret_len);
/* Save every value of m, in a transaction of the caller. */
[[nodiscard]] int schema_meta_save_all(sqlite3 *db, const struct meta *m);
