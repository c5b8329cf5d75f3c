/* footprint.c - how much a command changes is often known only afterwards. Such a command runs with an undo log, and is
 * rolled back when it exceeds the limit. Other commands change a few rows each, and are checked before they start. */
#include "store/context/footprint.h"
#include "store/context/budget.h"
#include "store/context/savepoint.h"
#include "store/context/version_notes.h"

#define VALUES_MIN 2
#define FEW_ARGS 4
#define GROWN_VALUES_MAX 32
#define TIGHT_PART 4 /* Of the limit. */

/* A value of the maximum size can always be changed. */
size_t footprint_limit(const struct op_context *cx)
{
    size_t values = VALUES_MIN * cx->value_bytes_max;
    return values > cx->batch.change_bytes_max ? values : cx->batch.change_bytes_max;
}

void footprint_begin(struct op_context *cx, size_t command_len)
{
    cx->footprint.max = cx->level >= LEVEL_FOURTH ? footprint_limit(cx) + command_len : 0;
    cx->footprint.grown = 0;
    rows_footprint_begin(cx->rows, *cx->revision, cx->batch.revision);
}

static size_t used_bytes(const struct op_context *cx)
{
    const struct undo *undo = rows_undo(cx->rows);
    size_t changed = rows_footprint(cx->rows);
    return undo != NULL && undo->len > changed ? undo->len : changed;
}

bool footprint_fits(const struct op_context *cx, size_t bytes)
{
    return cx->footprint.max == 0 || rows_footprint(cx->rows) + bytes <= cx->footprint.max;
}

bool footprint_admit(struct op_context *cx, size_t bytes)
{
    if (footprint_fits(cx, bytes))
        return true;
    op_refuse_limit(cx, REFUSAL_CHANGE_TOO_LARGE, footprint_limit(cx));
    return false;
}

bool footprint_may_grow(struct op_context *cx, size_t bytes)
{
    const size_t max = GROWN_VALUES_MAX * cx->value_bytes_max;
    if (cx->level >= LEVEL_FOURTH)
        return footprint_admit(cx, bytes);
    if (cx->footprint.grown > max) {
        op_refuse_limit(cx, REFUSAL_GROWN_TOO_LARGE, max);
        return false;
    }
    cx->footprint.grown += bytes;
    return true;
}

size_t footprint_result_max(const struct op_context *cx)
{
    size_t half = cx->footprint.max / 2;
    return half != 0 && half < OP_REPLY_BYTES_MAX ? half : OP_REPLY_BYTES_MAX;
}

size_t footprint_reply_max(const struct op_context *cx)
{
    size_t least = VALUES_MIN * cx->value_bytes_max;
    if (!op_is_in_log(cx) && budget_bytes(cx) / 2 < OP_REPLY_BYTES_MAX) /* A read outside the log. */
        return budget_bytes(cx) / 2;
    if (footprint_fits(cx, OP_REPLY_BYTES_MAX) || least >= OP_REPLY_BYTES_MAX)
        return OP_REPLY_BYTES_MAX;
    return footprint_fits(cx, least) ? cx->footprint.max - rows_footprint(cx->rows) : least;
}

bool footprint_is_tight(const struct op_context *cx)
{
    return cx->footprint.max != 0 && used_bytes(cx) > cx->footprint.max / TIGHT_PART;
}

bool footprint_may_continue(struct op_context *cx)
{
    if (cx->footprint.max != 0 && rows_undo(cx->rows) != NULL &&
        (used_bytes(cx) > cx->footprint.max || !budget_allows(cx, 0)))
        cx->footprint.must_roll_back = true;
    return !cx->footprint.must_roll_back;
}

/* An op that is not heavy changes a few rows for each argument. */
static bool may_change_many_rows(const struct op_row *op, const struct command *c)
{
    return op_row_is(op, TRAIT_MANY_ROWS) && (op_row_is(op, TRAIT_HEAVY) || c->n_args > FEW_ARGS);
}

static void run_checked(struct op_context *cx, const struct op_row *op, const struct command *c)
{
    size_t at = cx->out->len;
    op->run(cx, c);
    version_notes_record(cx);
    if (footprint_may_continue(cx))
        return;
    cx->out->len = at;
    op_refuse_limit(cx, REFUSAL_CHANGE_TOO_LARGE, footprint_limit(cx));
}

static void run_with_savepoint(struct op_context *cx, const struct op_row *op, const struct command *c)
{
    struct savepoint savepoint;
    savepoint_begin(&savepoint, cx);
    run_checked(cx, op, c);
    savepoint_end(&savepoint, cx, cx->footprint.must_roll_back);
}

void footprint_run(struct op_context *cx, const struct op_row *op, const struct command *c)
{
    if (!footprint_admit(cx, 0))
        return;
    if (cx->footprint.max != 0 && may_change_many_rows(op, c) && rows_undo(cx->rows) == NULL)
        run_with_savepoint(cx, op, c);
    else
        run_checked(cx, op, c);
}
