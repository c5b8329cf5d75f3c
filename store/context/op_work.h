/* op_work.h - how an op charges the work meter (store/base/work.h), and stays within the limits on work and replies.
 *
 * op_run() rejects a read that has reached a limit. A write must do that itself, before its first change: it puts its
 * loop between op_begin_bounded() and op_reject_incomplete(). The callback of rows_walk_in() may not look up or change
 * rows, so such a loop collects names. A write that then changes many rows also follows footprint.h. */
#pragma once
#include "store/context/op_context.h"

/* Charges work that was free before feature level 6. Below that level, only the observer is affected. */
static inline void op_charge_from_sixth(struct op_context *cx, uint64_t units)
{
    if (cx->level >= LEVEL_SIXTH)
        work_add(&cx->work, units);
    else
        work_note(&cx->work, units);
}

/* For loops that only read: charges one step (work.h). False: end the loop, because the reply is too large or the work
 * limit is reached. The command must then be rejected. */
static inline bool op_step(struct op_context *cx, uint64_t units)
{
    return work_step(&cx->work, units) && !cx->out->full && !cx->out->failed;
}
/* op_step() for one row of a walk. */
static inline bool op_step_row(struct op_context *cx, const struct row *row)
{
    work_note_row(&cx->work, row->value_len);
    return op_step(cx, WORK_ROW_WALKED);
}
/* False: a walk over n rows could not finish within the work limit. The command is then rejected without it. */
static inline bool op_can_walk(struct op_context *cx, uint64_t n)
{
    uint64_t least_work = n * WORK_ROW_WALKED;
    return cx->work.limit == 0 || cx->work.done + least_work <= cx->work.limit || op_step(cx, least_work);
}
/* glob_match() for such loops. It returns false when the work limit is reached. */
bool op_matches(struct op_context *cx, struct bytes glob, struct bytes text);
/* For commands with a cursor: return what has been found so far, well before the work limit would reject it. */
static inline bool op_page_is_full(const struct op_context *cx)
{
    return cx->work.is_late || (cx->work.limit != 0 && cx->work.done > WORK_COMMAND_MAX / 2);
}
/* If a read has ended early, replaces its outcome, which begins at offset `at`, by the reason, and returns true. Either
 * way it lifts the bound on the reply, so a read must append nothing after it. */
bool op_reject_incomplete(struct op_context *cx, size_t at);
/* For a write that builds its reply before it changes anything: bounds the reply like that of a read. Returns the
 * offset for op_reject_incomplete(), which must follow. */
size_t op_begin_bounded(struct op_context *cx);
/* Has op_reject_incomplete() reject the command if so many more units would exceed the limit. Charges nothing. */
static inline void op_expect_work(struct op_context *cx, uint64_t units)
{
    cx->work.stopped = cx->work.stopped || (cx->work.limit != 0 && cx->work.done + units > cx->work.limit);
}
/* For a write that has computed `result` in a bounded buffer, and needs about `work` units to store it. False: the
 * result is incomplete or a limit would be exceeded, and the error has been replied. */
bool op_may_store(struct op_context *cx, const struct outcome_buf *result, uint64_t work);
