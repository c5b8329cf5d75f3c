/* lock_guard.c - a saved guard is an encoded OP_GUARD whose command is empty. */
#include "store/coordination/lock_guard.h"
#include "store/base/little.h"
#include "store/coordination/lock.h"
#include "store/coordination/lock_rows.h"
#include "store/text/number.h"
#include <string.h>

void guard_refuse(struct op_context *cx, struct bytes name, uint64_t current_token)
{
    char detail[LOCK_NAME_BYTES_MAX + 1 + NUMBER_INT_BYTES_MAX];
    size_t len = name.len < LOCK_NAME_BYTES_MAX ? name.len : LOCK_NAME_BYTES_MAX;
    memcpy(detail, name.base, len);
    detail[len++] = ' ';
    len += number_write_int(detail + len, (int64_t)current_token);
    outcome_refusal(cx->out, REFUSAL_STALE_TOKEN, detail, len);
}

/* The lock's name is args[1] for the first lock, and args[2 * i] for the others. */
struct bytes guard_name(const struct command *c, uint32_t i)
{
    return c->args[i == 0 ? 1 : 2 * i];
}

uint64_t guard_token(const struct command *c, uint32_t i)
{
    return i == 0 ? (uint64_t)c->nums[0] : little_u64(c->args[2 * i + 1].base);
}

void guard_save(struct op_context *cx, const struct command *guard, struct buf *ret)
{
    struct bytes args[2 * LOCK_GUARDS_MAX];
    memcpy(args, guard->args, guard->n_args * sizeof *args);
    args[0].len = 0;
    if (command_add(ret, OP_GUARD, 0, guard->nums, 1, args, guard->n_args) < 0)
        cx->out->failed = true;
}

/* A node proposes the check, and not the waiter's user, so the error does not reveal the current token. */
bool guard_check_saved(struct op_context *cx, struct bytes saved)
{
    struct command c = {0};
    bool holds = command_decode(saved.base, saved.len, &c, &(size_t){0}) == 0;
    cx->out->failed = cx->out->failed || !holds;
    for (uint32_t i = 0; holds && i < c.n_args / 2; i++) {
        struct lock_record r;
        holds = lock_peek(cx->rows, guard_name(&c, i), guard_token(&c, i), &r) && !lock_record_expired(cx, &r);
        if (!holds)
            guard_refuse(cx, guard_name(&c, i), 0);
    }
    command_release(&c);
    return holds;
}
