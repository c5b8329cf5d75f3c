/* reading.h - a stored 5 is both a number and a text, but a cell of SQLite is only one of them. */
#pragma once
#include "node/cli/sql/database.h"

/* Call this after the tables were filled, and before the query's first step. It makes the query read values in the form
 * that gives the right result. If no form does, it sets the job's fault and returns false. */
[[nodiscard]] bool sql_reading_choose(struct sql_database *d, sqlite3_stmt *query);
