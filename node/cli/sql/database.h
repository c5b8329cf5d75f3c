/* database.h - a SQLite database with the tables of tables.h. Functions that fail set the job's fault. */
#pragma once
#include "node/cli/sql/tables.h"
#include "node/cli/transfer/job.h"
#include <sqlite3.h>

/* What the columns of the kind COLUMN_VALUE contain. */
enum { SEEN_TEXT = 1, SEEN_NUMBER_AS_TEXT = 2, SEEN_BOOL = 4, SEEN_BOOL_AS_TEXT = 8, SEEN_0_OR_1 = 16 };

/* Set `job`, and zero the rest. */
struct sql_database {
    struct job *job;
    sqlite3 *db;
    const char *path;
    sqlite3_stmt *inserts[SQL_TABLES]; /* NULL: the table stays empty. */
    uint64_t n_rows;
    unsigned seen; /* SEEN_ flags. */
};

/* Creates the tables in the empty file `path`. With NULL, they are in a temporary file that has no name. */
bool sql_database_open(struct sql_database *d, const char *path);
/* Lets sql_database_insert() fill the table. */
bool sql_database_want(struct sql_database *d, enum sql_table_id table);
/* Takes one cell for each column. Does nothing if the table is not wanted. */
bool sql_database_insert(struct sql_database *d, enum sql_table_id table, const struct sql_cell *cells);
[[nodiscard]] bool sql_database_commit(struct sql_database *d, bool wants_indexes);
void sql_database_close(struct sql_database *d);
/* Fails the job with SQLite's latest error, which is about storage. Returns false. */
bool sql_database_fail(struct sql_database *d);

/* Has sql_database_open() created this file? */
bool sql_database_is_ours(const char *path);
