/* footprint.h - the limit on the data that one command, transaction or script may change. From feature level 4.
 *
 * A changed row stays in memory until it is merged, and a short command can change any number of rows. Such an entry
 * would exhaust the memory of every node, and again at every replay. The footprint of a command is the size of the rows
 * that it has changed (rows_footprint()), plus its messages and events, and the replies that a transaction has
 * collected. The footprint and the undo log must each stay within the limit. Neither depends on the cache, so all nodes
 * stop at the same point.
 *
 * The limit follows the memory of the smallest member. The leader writes it into the header of each batch.
 *
 * A loop that can change many rows calls footprint_may_continue(), and its op has TRAIT_MANY_ROWS. Without
 * TRAIT_HEAVY too, the op may change only a few rows for each argument. */
#pragma once
#include "store/context/op.h"

/* The limit, without the data in the command itself. */
size_t footprint_limit(const struct op_context *cx);
/* Starts the count for a command of the log. The data in the command itself, command_len bytes, is free. */
void footprint_begin(struct op_context *cx, size_t command_len);
/* Would so many more bytes stay within the limit? */
bool footprint_fits(const struct op_context *cx, size_t bytes);
/* The limit on one reply: at most what the command has left, but enough for a value of the maximum size. */
size_t footprint_reply_max(const struct op_context *cx);
/* footprint_fits() that replies with the error if they would not. */
bool footprint_admit(struct op_context *cx, size_t bytes);
/* footprint_admit() for commands such as COPY and SETRANGE, which make large values from small requests. Below feature
 * level 4, a transaction or script may create 32 of the longest values, and one more of any size. */
bool footprint_may_grow(struct op_context *cx, size_t bytes);
/* The bound of an intermediate result. In the log, two such results must fit within the limit. */
size_t footprint_result_max(const struct op_context *cx);
/* Has the command used so much that it should leave optional cleanup to later entries? */
bool footprint_is_tight(const struct op_context *cx);
/* False: the limit is exceeded, and the command will be rolled back. The caller should end its loop, and may leave its
 * value inconsistent. Always true without a savepoint. */
bool footprint_may_continue(struct op_context *cx);
/* Runs a write, and replaces its outcome by an error if it exceeds the limit. If the caller has a savepoint, the caller
 * must roll back when cx->footprint.must_roll_back is set. */
void footprint_run(struct op_context *cx, const struct op_row *op, const struct command *c);
