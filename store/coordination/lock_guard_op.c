/* lock_guard_op.c - GUARD checks its tokens in their order, and runs its command if none is stale. */
#include "store/coordination/lock.h"
#include "store/coordination/lock_guard.h"
#include "store/coordination/lock_rows.h"
#include "store/coordination/users.h"

/* Refuses the command unless the token holds the lock. */
static bool require_token(struct op_context *cx, struct bytes name, uint64_t token)
{
    struct lock l;
    struct lock_record r;
    if (!lock_open(cx, name, &l))
        return false;
    bool is_current = lock_find(cx, &l, token, &r) && r.holds && !lock_record_expired(cx, &r);
    if (!is_current)
        guard_refuse(cx, name, users_caller_sees(cx, name) && lock_last_holder(cx, &l, &r) ? r.token : 0);
    lock_save(cx, &l);
    return is_current;
}

static bool has_valid_further_locks(const struct op_context *cx, const struct command *c)
{
    for (uint32_t i = 2; i < c->n_args; i += 2)
        if (cx->level < LEVEL_SEVENTH || i + 1 == c->n_args || c->args[i + 1].len != sizeof(uint64_t))
            return false;
    return true;
}

static void lock_guard(struct op_context *cx, const struct command *c)
{
    if (!has_valid_further_locks(cx, c)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    for (uint32_t i = 0; i < c->n_args / 2; i++)
        if (!require_token(cx, guard_name(c, i), guard_token(c, i)))
            return;
    cx->nesting.guard = c;
    op_run_nested(cx, c->args[0]);
    cx->nesting.guard = NULL;
}

const struct op_row lock_guard_ops[] = {
    {OP_GUARD, lock_guard, 2, 2 * LOCK_GUARDS_MAX, 1, ANY_KIND, TRAIT_FRAME},
    {0},
};
