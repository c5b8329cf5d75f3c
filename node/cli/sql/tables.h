/* tables.h - the tables of `holdfast sql` and `holdfast export --sqlite`. Their names and columns are a public
 * interface. `holdfast sql --schema` and docs/reference/sql.md come from these definitions. */
#pragma once
#include "store/codec/job_items.h"
#include <stdio.h>

// clang-format off
enum sql_table_id {
    TABLE_KEYS, TABLE_FIELDS, TABLE_MEMBERS, TABLE_VERSIONS, TABLE_LOCKS, TABLE_JOBS, TABLE_ATTEMPTS,
    TABLE_RUNS, TABLE_STEPS, TABLE_ITEMS, TABLE_SIGNALS, TABLE_EVENTS, TABLE_SCHEDULES, TABLE_SNAPSHOT, SQL_TABLES
};
// clang-format on

#define SQL_COLUMNS_MAX 32

/* Which part of a struct sql_cell a column stores, and how. A cell that is not set is NULL. */
enum sql_kind {
    COLUMN_TEXT,    /* `text`, as a BLOB if it is binary. */
    COLUMN_VALUE,   /* The same, or a number if that loses nothing. `number` is its enum value_type. */
    COLUMN_NUMBER,  /* `text`, if it can be read as a number. */
    COLUMN_INTEGER, /* `number`. */
    COLUMN_COUNT,   /* `number`, even if the cell is not set. */
    COLUMN_FLAG,    /* The same, which is 1 or 0. */
    COLUMN_TIME,    /* `number` is a Unix time in ms, or 0 for NULL. */
    COLUMN_DUE,     /* The same. The job item has the time that was left at the snapshot. */
};

struct sql_cell {
    bool is_set;
    struct bytes text;
    int64_t number;
};

struct sql_column {
    const char *name; /* NULL ends a list. */
    enum sql_kind kind;
    const char *help;
    enum item_field field, type_field; /* For the tables that are filled from job items. */
};

struct sql_table {
    const char *name, *help;
    const char *index; /* The columns by which rows are usually looked up. */
    const struct sql_column *columns;
};

extern const struct sql_table sql_tables[SQL_TABLES];

enum sql_form {
    FORM_PORTABLE, /* For any program. */
    FORM_QUERY,    /* With the collations of collation.h. */
    FORM_TEXT,     /* The same as a temporary table, whose values and flags have the type SQL_NUMBER_AS_TEXT. */
};
#define SQL_NUMBER_AS_TEXT "ANY TEXT" /* SQLite treats it as TEXT. */

/* Prints the CREATE TABLE statement, with the descriptions as comments. */
void sql_table_print(FILE *to, enum sql_table_id table, enum sql_form form);
