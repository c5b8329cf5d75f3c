/* expressions.h - collations make the columns of times and values compare as users expect, but SQLite has no such hook
 * for expressions. The result of a function is plain text or a plain number, and arithmetic reads only a time's year. */
#pragma once
#include "node/cli/transfer/job.h"

/* Fails the job if the query would go wrong in such a way, and names the form to use. */
[[nodiscard]] bool sql_check_expressions(struct job *job, const char *query);
