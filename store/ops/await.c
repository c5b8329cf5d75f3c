/* await.c - WAITFOR's look: is the key as somebody wants it? If not, the answer is a LATER that holds the question, to
 * be asked again by the node that waits, of its own state, whenever the key has changed after the revision told. */
#include "store/context/op.h"

enum { NUM_MODE, NUM_VERSION, NUM_TIMEOUT };

static bool await_holds(const struct row *row, const struct command *c)
{
    switch ((enum await_mode)c->nums[NUM_MODE]) {
    case AWAIT_VERSION:
        return row != NULL && row->version > (uint64_t)c->nums[NUM_VERSION];
    case AWAIT_EQ:
        return row != NULL && value_kind(row->type) == KIND_STRING && c->n_args == 2 &&
               bytes_equal(row_bytes(row), c->args[1]);
    case AWAIT_ABSENT:
        return row == NULL;
    case AWAIT_EXISTS:
        return row != NULL;
    }
    return false;
}

static void await_answer(struct op_context *cx, const struct row *row)
{
    outcome_array(cx->out, 2);
    if (row != NULL && value_kind(row->type) == KIND_STRING)
        op_reply_value(cx, row);
    else
        outcome_nil(cx->out);
    outcome_int(cx->out, row == NULL ? 0 : (int64_t)row->version);
}

/* Inside a transaction or another command nothing waits. */
static void await_look(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    if (await_holds(row, c)) {
        await_answer(cx, row);
        return;
    }
    if (cx->nesting.at_once || cx->nesting.depth > 0 || c->nums[NUM_TIMEOUT] <= 0) {
        outcome_nil(cx->out);
        return;
    }
    struct buf again = {0};
    if (command_add(&again, c->op, c->flags, c->nums, c->n_nums, c->args, c->n_args) < 0) {
        cx->out->failed = true;
    } else {
        command_set_database(again.base, cx->database);
        outcome_later(cx->out, *cx->revision, (uint64_t)c->nums[NUM_TIMEOUT], again.base, again.len);
    }
    buf_release(&again);
}

const struct op_row await_ops[] = {
    {OP_AWAIT, await_look, 1, 2, 3, ANY_KIND, TRAIT_READS},
    {0},
};
