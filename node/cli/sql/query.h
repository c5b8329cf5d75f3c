/* query.h - a user's query, which can read the database and do nothing else. Functions that fail set the job's
 * fault. */
#pragma once
#include "node/cli/sql/database.h"

/* Checks the query, and makes the database want the tables that it may read. The caller finalizes *ret. */
bool sql_query_prepare(struct sql_database *d, const char *text, sqlite3_stmt **ret);
/* Searches for an extended regular expression, and ignores case. */
bool sql_text_matches(const char *text, const char *pattern);
bool sql_query_needs_indexes(const char *text);
/* Advances to the next row. False: there is none, or the query has failed. */
bool sql_query_step(struct sql_database *d, sqlite3_stmt *query);
