/* op_work.c - see op_work.h. */
#include "store/context/op_work.h"
#include "store/context/footprint.h"
#include "store/text/glob.h"

static bool charge_glob(void *ctx, uint64_t steps)
{
    return work_step(ctx, steps / 2);
}

bool op_matches(struct op_context *cx, struct bytes glob, struct bytes text)
{
    return glob_match_metered(glob, text, &(struct glob_meter){charge_glob, &cx->work});
}

bool op_reject_incomplete(struct op_context *cx, size_t at)
{
    bool too_large = cx->out->full, too_costly = cx->work.stopped;
    cx->out->bound = 0;
    cx->out->full = cx->work.stopped = false;
    if (too_large || too_costly) {
        op_charge_from_sixth(cx, (cx->out->len - at) / WORK_BYTES_A_UNIT); /* Other replies are charged later. */
        cx->out->len = at;
    }
    if (too_large)
        op_refuse_limit(cx, REFUSAL_REPLY_TOO_LARGE, footprint_reply_max(cx));
    else if (too_costly)
        op_refuse(cx, REFUSAL_WORK_LIMIT);
    return too_large || too_costly;
}

size_t op_begin_bounded(struct op_context *cx)
{
    cx->out->bound = cx->out->len + footprint_reply_max(cx);
    return cx->out->len;
}

bool op_may_store(struct op_context *cx, const struct outcome_buf *result, uint64_t work)
{
    cx->out->failed = cx->out->failed || result->failed;
    if (result->full) {
        cx->work.stopped = false;
        op_refuse_limit(cx, REFUSAL_RESULT_TOO_LARGE, result->bound);
        return false;
    }
    op_expect_work(cx, work);
    return !op_reject_incomplete(cx, cx->out->len) && !cx->out->failed && footprint_may_grow(cx, result->len);
}
