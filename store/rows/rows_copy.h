/* rows_copy.h - a private copy of all rows, for checking invariants. The copy evicts nothing, so its rows stay valid,
 * and a walk may look up other rows. */
#pragma once
#include "store/rows/rows_internal.h"

/* db: the connection of `r`. Close the copy with rows_close(). Errors: those of rows_error(). */
int rows_copy(struct rows *r, sqlite3 *db, struct rows **ret);
/* Has rows_get_in() returned this row of a copy? Walks do not count. */
bool rows_copy_was_read(const struct row *row);
