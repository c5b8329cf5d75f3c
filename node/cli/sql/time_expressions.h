/* time_expressions.h - a collation makes a time column compare as a moment, but SQLite has no such hook for expressions.
 * A time that has passed a function is plain text, and arithmetic reads only its year. */
#pragma once
#include "node/cli/transfer/job.h"

/* Fails the job if the query uses a time in such a way, and names the form to use. */
[[nodiscard]] bool sql_check_time_expressions(struct job *job, const char *query);
