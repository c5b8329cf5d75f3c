/* expiry.c - commands about when rows end. Only the replicated clock decides; see op_keys.c for how a due row is no
 * row. */
#include "store/context/op.h"

/* NX XX GT LT: a row without an expiry lasts longer than any other. */
static bool expiry_wanted(const struct row *row, uint32_t flags, struct expiry expiry)
{
    bool has = row->expire_ms != ROW_NO_EXPIRY;
    if ((flags & CMD_NX) != 0 && has)
        return false;
    if ((flags & CMD_XX) != 0 && !has)
        return false;
    if ((flags & CMD_GT) != 0 && expiry.ms <= row->expire_ms)
        return false;
    return (flags & CMD_LT) == 0 || expiry.ms < row->expire_ms;
}

static void expiry_expire(struct op_context *cx, const struct command *c)
{
    struct bytes key = c->args[0];
    int64_t left_ms = c->nums[0];
    const struct row *row = key_find_for_write(cx, key);
    struct expiry expiry = expiry_from_now(cx, left_ms, c->nums[1]);
    if (row == NULL || !expiry_wanted(row, c->flags, expiry)) {
        outcome_int(cx->out, 0);
        return;
    }
    if (left_ms <= 0)
        key_delete(cx, key, row);
    else
        key_set_expiry(cx, key, row, expiry);
    outcome_int(cx->out, 1);
}

static void expiry_persist(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    bool has = row != NULL && row->expire_ms != ROW_NO_EXPIRY;
    if (has)
        key_set_expiry(cx, c->args[0], row, EXPIRY_NEVER);
    outcome_int(cx->out, has);
}

/* The leader named what it saw due; by now a row may have been put off, replaced or removed. */
static void expiry_expired(struct op_context *cx, const struct command *c)
{
    int64_t dropped = 0;
    for (uint32_t i = 0; i < c->n_args; i++)
        dropped += key_remove_if_expired(cx, c->args[i]);
    outcome_int(cx->out, dropped);
}

/* The batch's stamp has moved the clock already. */
static void expiry_tick(struct op_context *cx, const struct command *c)
{
    (void)c;
    outcome_ok(cx->out);
}

const struct op_row expiry_ops[] = {
    {OP_EXPIRE, expiry_expire, 1, 1, 2, ANY_KIND, TRAIT_FREES_SPACE},
    {OP_PERSIST, expiry_persist, 1, 1, 0, ANY_KIND, 0},
    {OP_EXPIRED, expiry_expired, 0, ARGS_ANY, 0, ANY_KIND, TRAIT_ALONE},
    {OP_TICK, expiry_tick, 0, 0, 0, ANY_KIND, TRAIT_ALONE},
    {0},
};
