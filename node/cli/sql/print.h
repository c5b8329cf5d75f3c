/* print.h - prints the rows of a query on standard output, while the query produces them. */
#pragma once
#include "node/cli/base/progress.h"
#include "node/cli/sql/database.h"

enum sql_format { SQL_FORMAT_TABLE, SQL_FORMAT_JSON, SQL_FORMAT_CSV };

/* A failed query sets the job's fault. A failed write stops the query, and shows in ferror(stdout). */
void sql_print(struct sql_database *d, sqlite3_stmt *query, enum sql_format format, struct progress *progress);
