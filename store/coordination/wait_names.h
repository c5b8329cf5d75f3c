/* wait_names.h - finds the queues of awaited keys among the rows of SPACE_WAITS, most of which may be about locks and
 * ephemeral keys. */
#pragma once
#include "store/context/op.h"

/* Calls `each` with the names that begin with the prefix, in ascending order, until it returns false. The prefix begins
 * with a WAITS_MARK of rows.h. `each` must not use the rows.
 *
 * Below feature level 4, `each` gets the names of all rows in hash order, and must skip the others. The work that it
 * charges for them is replicated behavior. */
void wait_names_walk(struct op_context *cx, struct bytes prefix, bool (*each)(void *ctx, struct bytes name), void *ctx);
