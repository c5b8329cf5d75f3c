/* database.h - a SQLite database with the tables of tables.h. Functions that fail set the job's fault. */
#pragma once
#include "node/cli/sql/collation.h"
#include "node/cli/sql/tables.h"
#include "node/cli/transfer/job.h"
#include <sqlite3.h>

/* Set `job`, and zero the rest. */
struct sql_database {
    struct job *job;
    sqlite3 *db;
    const char *path;
    sqlite3_stmt *inserts[SQL_TABLES]; /* NULL: the table stays empty. */
    uint64_t n_rows;
    bool has_indexes;
    struct sql_collations collations;
    bool has_numbers_as_text;       /* Some value is text that reads as a number, such as 007. */
    bool reads_values, reads_times; /* The query names such a column. */
    bool calls_typed_function;      /* One that treats 5 and '5' differently. */
};

/* Creates the tables in the empty file `path`. With NULL, they are in a temporary file that has no name, and have
 * the collations that other programs lack. */
bool sql_database_open(struct sql_database *d, const char *path);
/* Lets sql_database_insert() fill the table. */
bool sql_database_want(struct sql_database *d, enum sql_table_id table);
/* Takes one cell for each column. Does nothing if the table is not wanted. */
bool sql_database_insert(struct sql_database *d, enum sql_table_id table, const struct sql_cell *cells);
[[nodiscard]] bool sql_database_commit(struct sql_database *d, bool wants_indexes);
/* Hides each wanted table that has values or flags behind a copy that stores them as text. */
[[nodiscard]] bool sql_database_copy_as_text(struct sql_database *d);
[[nodiscard]] bool sql_database_drop_copies(struct sql_database *d);
void sql_database_close(struct sql_database *d);
/* Fails the job with SQLite's latest error, which is about storage. Returns false. */
bool sql_database_fail(struct sql_database *d);

/* Has sql_database_open() created this file? */
bool sql_database_is_ours(const char *path);
