/* op_table.c - collects the rows of all ops into one table, indexed by opcode.
 *
 * An op never changes its meaning: old logs are replayed, and nodes of two versions apply the same entries. A new
 * meaning is a new op, or a new flag of the command. That holds for its row, too: traits and cost decide what a
 * transaction or a script is refused. */
#include "store/ops/op_table.h"
#include "store/codec/job_args.h"
#include "store/context/op.h"
#include "store/context/op_hooks.h"
#include "store/ops/breaker.h"
#include <assert.h>
#include <stdcountof.h>

#define NESTING_MAX 4 /* Deeper than any encoder nests commands. */

static void nop(struct op_context *cx, const struct command *c)
{
    (void)c;
    outcome_nil(cx->out);
}

static void reject(struct op_context *cx, const struct command *c)
{
    outcome_refusal(cx->out, REFUSAL_TEXT, c->args[0].base, c->args[0].len);
}

static void script_run(struct op_context *cx, const struct command *c)
{
    cx->hooks->scripts->run(cx, c);
}

static void script_flush(struct op_context *cx, const struct command *c)
{
    cx->hooks->scripts->flush(cx, c);
}

static void script_exists(struct op_context *cx, const struct command *c)
{
    cx->hooks->scripts->exists(cx, c);
}

static const struct op_row own_ops[] = {
    {OP_NOP, nop, 0, ARGS_ANY, 0, ANY_KIND,
     TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER}, /* A cancelled command keeps its args. */
    {OP_REJECT, reject, 1, 1, 0, ANY_KIND, TRAIT_FREES_SPACE | TRAIT_ALONE | TRAIT_NO_USER},
    {OP_EVAL, script_run, 2, ARGS_ANY, 2, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_NO_SCRIPT | TRAIT_PROGRAM | TRAIT_AUTHOR},
    {OP_EVAL_RO, script_run, 2, ARGS_ANY, 2, ANY_KIND, TRAIT_READS | TRAIT_NO_SCRIPT},
    {OP_SCRIPT_LOAD, script_run, 1, 1, 0, ANY_KIND, TRAIT_NO_SCRIPT},
    {OP_SCRIPT_FLUSH, script_flush, 0, 0, 0, ANY_KIND, TRAIT_NO_SCRIPT | TRAIT_FREES_SPACE},
    {OP_SCRIPT_EXISTS, script_exists, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {0},
};

/* The rows of each file with ops. */
extern const struct op_row await_ops[], bitmaps_ops[], blocking_ops[], breaker_ops[], counters_ops[], databases_ops[],
    exec_ops[], expiry_ops[], hash_ops[], hll_ops[], job_import_ops[], job_time_ops[], jobs_ops[], keys_ops[],
    limit_ops[], list_ops[], listing_ops[], lock_ops[], lock_absence_ops[], lock_guard_ops[], lock_view_ops[],
    notify_ops[], parts_ops[], period_claims_ops[], queue_ops[], queue_failure_ops[], queue_read_ops[],
    queue_roster_ops[], queue_run_ops[], queue_worker_ops[], schedule_ops[], session_ops[], set_algebra_ops[],
    set_ops[], sort_ops[], stream_claim_ops[], stream_group_ops[], stream_info_ops[], stream_ops[], strings_ops[],
    typed_lists_ops[], typed_ops[], users_ops[], rotation_ops[], wait_ops[], version_rule_ops[], version_read_ops[],
    version_write_ops[], revert_ops[], workflow_ops[], workflow_read_ops[], workflow_retry_ops[], workflow_start_ops[],
    workflow_step_ops[], workflow_worker_ops[], zset_combine_ops[], zset_ops[], zset_range_ops[];
static const struct op_row *const groups[] = {
    own_ops,
    await_ops,
    bitmaps_ops,
    blocking_ops,
    breaker_ops,
    counters_ops,
    databases_ops,
    exec_ops,
    expiry_ops,
    hash_ops,
    hll_ops,
    job_import_ops,
    job_time_ops,
    jobs_ops,
    keys_ops,
    limit_ops,
    list_ops,
    listing_ops,
    lock_ops,
    lock_view_ops,
    notify_ops,
    parts_ops,
    period_claims_ops,
    queue_ops,
    queue_read_ops,
    queue_roster_ops,
    queue_worker_ops,
    schedule_ops,
    session_ops,
    set_algebra_ops,
    set_ops,
    sort_ops,
    stream_claim_ops,
    stream_group_ops,
    stream_info_ops,
    stream_ops,
    strings_ops,
    typed_lists_ops,
    typed_ops,
    users_ops,
    rotation_ops,
    wait_ops,
    workflow_ops,
    workflow_read_ops,
    workflow_retry_ops,
    workflow_worker_ops,
    zset_combine_ops,
    zset_ops,
    zset_range_ops,
    queue_failure_ops,
    workflow_start_ops,
    workflow_step_ops,
    version_rule_ops,
    version_read_ops,
    version_write_ops,
    revert_ops,
    lock_absence_ops,
    lock_guard_ops,
    queue_run_ops,
};

struct op_row op_table[OP_END];

[[gnu::constructor]] static void fill_op_table(void)
{
    for (size_t i = 0; i < countof(groups); i++) {
        for (const struct op_row *row = groups[i]; row->run != NULL; row++) {
            assert(row->op < OP_END);
            assert(op_table[row->op].run == NULL);
            assert(!op_row_is(row, TRAIT_MANY_ROWS) || op_row_is(row, TRAIT_HEAVY) || row->args_max == ARGS_ANY);
            op_table[row->op] = *row;
        }
    }
}

enum command_op op_inside(const uint8_t *command, size_t len)
{
    for (int depth = 0; depth < 2 && op_is(command_op_at(command, len), TRAIT_FRAME); depth++)
        if ((command = command_first_arg(command, len, &len)) == NULL)
            return OP_NOP;
    return command_op_at(command, len);
}

bool op_may_be_heavy(enum command_op op)
{
    if (op_table[op].cost != NULL || op_is(op, TRAIT_PROGRAM | TRAIT_REBUILDS | TRAIT_HEAVY | TRAIT_NO_SCRIPT))
        return true;
    return op_is(op, TRAIT_READS) && op_table[op].kind != KIND_STRING;
}

static bool encoded_adds_data(struct bytes encoded, unsigned depth, const struct op_filter *also);

/* The worker has executed such a step already, so recording it is like completing it. */
static bool is_late_step(const struct command *c)
{
    struct job_args a;
    char error[JOB_ERROR_TEXT_BYTES];
    return job_args_read(OP_WORKFLOW_STEP, LEVEL_SIXTH, c->args, c->n_args, &a, error) &&
           (a.has[ARG_LATE] || a.has[ARG_DONE]);
}

static bool adds_data(const struct command *c, unsigned depth, const struct op_filter *also)
{
    if (op_is(c->op, TRAIT_FRAME))
        return c->n_args == 0 || encoded_adds_data(c->args[0], depth + 1, also);
    if (c->op == OP_CAS && c->n_nums >= 2)
        return c->nums[1] != VALUE_NIL;
    if (c->op == OP_BREAKER && c->n_nums >= 1)
        return c->nums[0] != BREAKER_RESET;
    if (c->op == OP_WORKFLOW_STEP)
        return !is_late_step(c);
    if (c->op != OP_EXEC || c->n_nums == 0)
        return !op_is(c->op, TRAIT_READS | TRAIT_FREES_SPACE) || (also != NULL && also->matches(also->ctx, c));
    for (uint32_t i = 0; i < c->n_args && i < c->nums[0]; i++)
        if (encoded_adds_data(c->args[i], depth + 1, also))
            return true;
    return false;
}

static bool encoded_adds_data(struct bytes encoded, unsigned depth, const struct op_filter *also)
{
    struct command c = {0};
    size_t used;
    bool adds =
        depth > NESTING_MAX || command_decode(encoded.base, encoded.len, &c, &used) != 0 || adds_data(&c, depth, also);
    command_release(&c);
    return adds;
}

bool op_adds_data(const struct command *c)
{
    return adds_data(c, 0, NULL);
}

bool op_encoded_adds_data(struct bytes command, const struct op_filter *also)
{
    return encoded_adds_data(command, 0, also);
}
