/* footprint.c - how much a command changes is often known only afterwards. Such a command runs with an undo log, and is
 * rolled back when it exceeds the limit. Other commands change a few rows each, and are checked before they start. */
#include "store/context/footprint.h"
#include "store/context/budget.h"
#include "store/context/savepoint.h"
#include "store/context/version_notes.h"

#define VALUES_MIN 2
#define FEW_ARGS 4
#define TIGHT_PART 4 /* Of the limit. */

/* A value of the maximum size can always be changed. */
size_t footprint_limit(const struct family *f)
{
    size_t values = VALUES_MIN * f->value_bytes_max;
    return values > f->change_bytes_max ? values : f->change_bytes_max;
}

void footprint_begin(struct family *f, size_t command_len)
{
    f->footprint_max = f->level >= LEVEL_FOURTH ? footprint_limit(f) + command_len : 0;
    rows_footprint_begin(f->rows, *f->revision, f->entry_revision);
}

static size_t used_bytes(const struct family *f)
{
    const struct undo *undo = rows_undo(f->rows);
    size_t changed = rows_footprint(f->rows);
    return undo != NULL && undo->len > changed ? undo->len : changed;
}

bool footprint_fits(const struct family *f, size_t bytes)
{
    return f->footprint_max == 0 || rows_footprint(f->rows) + bytes <= f->footprint_max;
}

bool footprint_admit(struct family *f, size_t bytes)
{
    if (footprint_fits(f, bytes))
        return true;
    family_refuse_past(f, REFUSAL_CHANGE_TOO_LARGE, footprint_limit(f));
    return false;
}

size_t footprint_result_max(const struct family *f)
{
    size_t half = f->footprint_max / 2;
    return half != 0 && half < FAMILY_REPLY_BYTES_MAX ? half : FAMILY_REPLY_BYTES_MAX;
}

size_t footprint_reply_max(const struct family *f)
{
    size_t least = VALUES_MIN * f->value_bytes_max;
    if (f->ready == NULL && budget_bytes(f) / 2 < FAMILY_REPLY_BYTES_MAX) /* A read outside the log. */
        return budget_bytes(f) / 2;
    if (footprint_fits(f, FAMILY_REPLY_BYTES_MAX) || least >= FAMILY_REPLY_BYTES_MAX)
        return FAMILY_REPLY_BYTES_MAX;
    return footprint_fits(f, least) ? f->footprint_max - rows_footprint(f->rows) : least;
}

bool footprint_is_tight(const struct family *f)
{
    return f->footprint_max != 0 && used_bytes(f) > f->footprint_max / TIGHT_PART;
}

bool footprint_may_continue(struct family *f)
{
    if (f->footprint_max != 0 && rows_undo(f->rows) != NULL &&
        (used_bytes(f) > f->footprint_max || !budget_allows(f, 0)))
        f->must_roll_back = true;
    return !f->must_roll_back;
}

/* An op that is not heavy changes a few rows for each argument. */
static bool may_change_many_rows(const struct op_row *op, const struct command *c)
{
    return op_row_is(op, TRAIT_MANY_ROWS) && (op_row_is(op, TRAIT_HEAVY) || c->n_args > FEW_ARGS);
}

static void run_checked(struct family *f, const struct op_row *op, const struct command *c)
{
    size_t at = f->out->len;
    op->run(f, c);
    version_notes_record(f);
    if (footprint_may_continue(f))
        return;
    f->out->len = at;
    family_refuse_past(f, REFUSAL_CHANGE_TOO_LARGE, footprint_limit(f));
}

static void run_with_savepoint(struct family *f, const struct op_row *op, const struct command *c)
{
    struct savepoint savepoint;
    savepoint_begin(&savepoint, f);
    run_checked(f, op, c);
    savepoint_end(&savepoint, f, f->must_roll_back);
}

void footprint_run(struct family *f, const struct op_row *op, const struct command *c)
{
    if (!footprint_admit(f, 0))
        return;
    if (f->footprint_max != 0 && may_change_many_rows(op, c) && rows_undo(f->rows) == NULL)
        run_with_savepoint(f, op, c);
    else
        run_checked(f, op, c);
}
