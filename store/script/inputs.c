/* inputs.c - see inputs.h. A rerun that finds no fitting input keeps its own value, and its reply fails the check. */
#include "store/script/inputs.h"

static struct bytes take(struct script_inputs *inputs)
{
    struct bytes next = bytes_at(inputs->left.base, outcome_span(inputs->left.base, inputs->left.len));
    inputs->left = bytes_at(next.base + next.len, inputs->left.len - next.len);
    return next;
}

void inputs_pass(struct op_context *cx, struct outcome_buf *value)
{
    if (inputs_is_rerun(cx)) {
        struct bytes noted = take(cx->scripts->inputs);
        if (noted.len == 0)
            return;
        value->len = 0;
        outcome_append(value, noted.base, noted.len);
    } else if (cx->scripts->inputs != NULL) {
        outcome_append(&cx->scripts->inputs->noted, value->base, value->len);
    }
}

int64_t inputs_pass_number(struct op_context *cx, int64_t n)
{
    struct outcome o;
    if (inputs_is_rerun(cx)) {
        struct bytes noted = take(cx->scripts->inputs);
        return outcome_next(noted.base, noted.len, &o) > 0 && o.tag == OUTCOME_INT ? o.n : n;
    }
    if (cx->scripts->inputs != NULL)
        outcome_int(&cx->scripts->inputs->noted, n);
    return n;
}

void inputs_forbid_rerun(struct op_context *cx)
{
    if (cx->scripts->inputs != NULL)
        cx->scripts->inputs->noted.full = true;
}
