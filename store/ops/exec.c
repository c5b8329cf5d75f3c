/* exec.c - several commands as one: transactions, and the versions by which a client's WATCH is held.
 * A watch holds while the live version of its key is the one that was seen; every change of a row takes a new revision,
 * so a key that was changed and changed back has another version. (One that was absent and is absent again holds.)
 * The nested commands run one after another with nothing between them; a refusal keeps its place and the rest runs.
 * So do those that are left when it has taken as long as a script may. Nothing of a transaction that is not well-formed
 * is run.
 *
 * A transaction that changes a queue, workflow or schedule is all or nothing: the first refusal undoes it, and becomes
 * its reply. The effects of a job therefore commit only together with its completion. */
#include "store/base/little.h"
#include "store/text/number.h"
#include "store/ops/cost.h"
#include "store/records/jobs.h"
#include "store/ops/op_table.h"
#include "store/context/savepoint.h"

#define EXEC_OUTCOME_BYTES_MAX ((size_t)32 << 20) /* Of one transaction; half of what a frame between nodes holds. */
#define EXEC_UNDO_BYTES_MAX (128 << 20)

static uint64_t exec_version(struct op_context *cx, struct bytes key)
{
    const struct row *row = key_find(cx, key);
    return row == NULL ? 0 : row->version;
}

static bool exec_decode(struct op_context *cx, struct bytes encoded, struct command *ret)
{
    size_t used;
    int rc = command_decode(encoded.base, encoded.len, ret, &used);
    if (rc == COMMAND_ENOMEM)
        cx->out->failed = true;
    return rc == 0 && used == encoded.len;
}

/* Transactions do not nest, and one that came as a read holds reads only. Sessions stand outside of them. */
static bool exec_may_hold(enum command_op outer, enum command_op op)
{
    if (op_is(op, TRAIT_NO_EXEC | TRAIT_ALONE))
        return false;
    return outer == OP_EXEC || !op_is_write(op);
}

static bool exec_sound(struct op_context *cx, const struct command *c, uint32_t n, struct command *nested)
{
    if ((c->n_args - n) % 2 != 0)
        return false;
    for (uint32_t i = 0; i < n; i++)
        if (!exec_decode(cx, c->args[i], nested) || !exec_may_hold(c->op, nested->op))
            return false;
    for (uint32_t i = n + 1; i < c->n_args; i += 2)
        if (c->args[i].len != EXEC_VERSION_BYTES && c->args[i].len != EXEC_VERSION_BYTES + 1)
            return false;
    return true;
}

static bool exec_watch_holds(struct op_context *cx, struct bytes key, struct bytes seen)
{
    unsigned own = cx->database, where = seen.len > EXEC_VERSION_BYTES ? seen.base[EXEC_VERSION_BYTES] : own;
    op_enter_database(cx, where % DATABASES);
    uint64_t version = exec_version(cx, key);
    op_enter_database(cx, own);
    return version == little_u64(seen.base);
}

static bool exec_watches_hold(struct op_context *cx, const struct command *c, uint32_t n)
{
    for (uint32_t i = n; i < c->n_args; i += 2)
        if (!exec_watch_holds(cx, c->args[i], c->args[i + 1]))
            return false;
    return true;
}

/* An answer past the bound is cut out again: its command is done, and says so. */
static void exec_bound(struct op_context *cx, size_t start, size_t at)
{
    char detail[NUMBER_INT_BYTES_MAX];
    work_add(&cx->work, (cx->out->len - at) / WORK_BYTES_A_UNIT);
    if (cx->out->failed || cx->out->len - start <= EXEC_OUTCOME_BYTES_MAX) {
        rows_footprint_add(cx->rows, cx->out->len - at);
        return;
    }
    cx->out->len = at;
    outcome_refusal(cx->out, REFUSAL_ANSWER_TOO_LARGE, detail,
                    number_write_int(detail, (int64_t)EXEC_OUTCOME_BYTES_MAX));
}

static void exec_commands(struct op_context *cx, const struct command *c, uint32_t n, struct command *nested)
{
    size_t start = cx->out->len;
    cx->nesting.at_once = true;
    outcome_array(cx->out, n);
    for (uint32_t i = 0; i < n && !cx->out->failed; i++) {
        size_t at = cx->out->len;
        if (!exec_decode(cx, c->args[i], nested))
            break; /* Out of memory: it was sound a moment ago. */
        if (cx->nesting.cost > COST_MAX || work_is_over_limit(&cx->work)) {
            op_refuse(cx, REFUSAL_TOO_COSTLY);
            continue;
        }
        cx->nesting.cost += cost_of(cx, nested);
        op_run(cx, nested);
        exec_bound(cx, start, at);
    }
    cx->nesting.at_once = false;
}

/* ---- All or nothing ---- */

static bool exec_is_all_or_nothing(const struct command *c, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++)
        if (op_is(op_inside(c->args[i].base, c->args[i].len), TRAIT_ALL_OR_NOTHING))
            return true;
    return false;
}

/* Changes of locks are reported to their waiters at once. */
static bool exec_can_undo(enum command_op op)
{
    return !op_is(op, TRAIT_NO_SCRIPT) && op != OP_LOCK_ACQUIRE && op != OP_LOCK_RELEASE && op != OP_LOCK_EXTEND &&
           op != OP_LOCK_BREAK && (op < OP_LOCK_REQUEST || op > OP_LOCK_OWNER_EXTEND);
}

/* Appends the outcome of the command. False: it is a refusal. */
static bool exec_try(struct op_context *cx, struct bytes encoded, const struct undo *undo, struct command *nested)
{
    size_t at = cx->out->len;
    if (!exec_decode(cx, encoded, nested))
        return false;
    if (!exec_can_undo(op_inside(encoded.base, encoded.len))) {
        jobs_refuse(cx,
                    "EXECABORT a transaction that changes jobs cannot contain scripts, changes of locks, or commands "
                    "that empty or swap databases");
    } else if (undo->len > EXEC_UNDO_BYTES_MAX) {
        jobs_refuse(cx, "EXECABORT a transaction that changes jobs replaces too much data (limit: %d bytes)",
                    EXEC_UNDO_BYTES_MAX);
    } else if (cx->nesting.cost > COST_MAX || work_is_over_limit(&cx->work)) {
        op_refuse(cx, REFUSAL_TOO_COSTLY);
    } else {
        cx->nesting.cost += cost_of(cx, nested);
        op_run(cx, nested);
    }
    return !cx->out->failed && cx->out->base[at] != OUTCOME_REFUSAL;
}

static void exec_all_or_nothing(struct op_context *cx, const struct command *c, uint32_t n, struct command *nested)
{
    struct savepoint savepoint;
    size_t start = cx->out->len, at = start;
    bool succeeded = true;
    savepoint_begin(&savepoint, cx);
    cx->nesting.at_once = true;
    outcome_array(cx->out, n);
    for (uint32_t i = 0; i < n && succeeded; i++) {
        at = cx->out->len;
        succeeded = exec_try(cx, c->args[i], &savepoint.undo, nested);
        if (succeeded)
            exec_bound(cx, start, at);
    }
    cx->nesting.at_once = false;
    savepoint_end(&savepoint, cx, !succeeded);
    if (!succeeded && !cx->out->failed) {
        memmove(cx->out->base + start, cx->out->base + at, cx->out->len - at);
        cx->out->len -= at - start;
    }
}

static void exec_run(struct op_context *cx, const struct command *c)
{
    struct command nested = {0};
    uint32_t n = (uint32_t)c->nums[0];
    bool counted = c->nums[0] >= 0 && c->nums[0] <= EXEC_COMMANDS_MAX && n <= c->n_args;
    if (!counted || !exec_sound(cx, c, n, &nested))
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    else if (!exec_watches_hold(cx, c, n))
        outcome_nil_array(cx->out);
    else if (exec_is_all_or_nothing(c, n))
        exec_all_or_nothing(cx, c, n, &nested);
    else
        exec_commands(cx, c, n, &nested);
    command_release(&nested);
}

static void exec_versions(struct op_context *cx, const struct command *c)
{
    outcome_array(cx->out, c->n_args);
    for (uint32_t i = 0; i < c->n_args && op_step(cx, 0); i++)
        outcome_int(cx->out, (int64_t)exec_version(cx, c->args[i]));
}

const struct op_row exec_ops[] = {
    {OP_EXEC, exec_run, 0, ARGS_ANY, 1, ANY_KIND,
     TRAIT_ANSWERS_VALUES | TRAIT_NO_SCRIPT | TRAIT_NO_EXEC | TRAIT_PROGRAM | TRAIT_AUTHOR},
    {OP_EXEC_READ, exec_run, 0, ARGS_ANY, 1, ANY_KIND, TRAIT_READS | TRAIT_NO_SCRIPT | TRAIT_NO_EXEC},
    {OP_VERSIONS, exec_versions, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {0},
};
