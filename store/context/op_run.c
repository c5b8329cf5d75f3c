/* op_run.c - the checks and limits that apply to every command, around the function of its op. */
#include "store/context/op_run.h"
#include "store/context/footprint.h"
#include "store/context/op_hooks.h"

#define DEPTH_MAX 2

static void run_bounded(struct op_context *cx, const struct command *c,
                        void (*run)(struct op_context *cx, const struct command *c))
{
    size_t at = op_begin_bounded(cx);
    if (work_step(&cx->work, 0)) /* Its arguments alone may exceed the limit. */
        run(cx, c);
    op_reject_incomplete(cx, at);
}

static bool kind_fits(struct op_context *cx, const struct op_row *op, const struct command *c)
{
    const struct row *row;
    return op->kind == ANY_KIND || key_find_of_kind(cx, c->args[0], op->kind, &row);
}

static void run_checked(struct op_context *cx, const struct command *c)
{
    const struct op_row *op = &cx->hooks->ops[c->op];
    if (op->run == NULL || (c->is_escaped && cx->level < LEVEL_FOURTH) || !op_row_accepts(op, c))
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    else if (!kind_fits(cx, op, c))
        return;
    else if (op_row_answers_values(op, c->flags) && cx->out->len > OP_BATCH_REPLIES_BYTES_MAX)
        op_refuse(cx, REFUSAL_BATCH_TOO_LARGE);
    else if (!op_row_is(op, TRAIT_READS))
        footprint_run(cx, op, c);
    else
        run_bounded(cx, c, op->run);
}

void op_run(struct op_context *cx, const struct command *c)
{
    const struct command *outer = cx->nesting.command;
    unsigned database = op_enter_database(cx, c->database);
    if (c->database != 0 && op_is_in_log(cx))
        op_use_databases(cx);
    cx->nesting.command = c;
    cx->nesting.all_or_nothing = cx->nesting.all_or_nothing || op_row_is(&cx->hooks->ops[c->op], TRAIT_ALL_OR_NOTHING);
    bool is_from_script = outer != NULL && (outer->op == OP_EVAL || outer->op == OP_EVAL_RO);
    work_add(&cx->work, (uint64_t)c->n_args * (is_from_script ? WORK_SCRIPT_ARGUMENT : WORK_ARGUMENT));
    run_checked(cx, c);
    cx->nesting.command = outer;
    op_enter_database(cx, database);
}

static bool may_nest(const struct op_context *cx, const struct op_row *op)
{
    if (op_row_is(op, TRAIT_USERS) && cx->level >= LEVEL_SEVENTH)
        return cx->nesting.command != nullptr && cx->nesting.command->op == OP_ONCE;
    return !op_row_is(op, TRAIT_ALONE);
}

bool op_run_nested(struct op_context *cx, struct bytes nested)
{
    size_t used = 0;
    struct command c = {0};
    int rc = command_decode(nested.base, nested.len, &c, &used);
    bool sound = rc == 0 && used == nested.len && may_nest(cx, &cx->hooks->ops[c.op]) && cx->nesting.depth < DEPTH_MAX;
    cx->out->failed = cx->out->failed || rc == COMMAND_ENOMEM;
    if (sound) {
        cx->nesting.depth++;
        op_run(cx, &c);
        cx->nesting.depth--;
    } else {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    }
    command_release(&c);
    return sound;
}
