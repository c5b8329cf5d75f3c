/* op_table.h - what each op of the log is. What several ops have in common is a trait here, not a list elsewhere.
 * Their numbers, args and answers stand in store/codec/command.h. Any thread. */
#pragma once
#include "store/context/op_row.h"

extern struct op_row op_table[OP_END]; /* Filled before main(), and constant from then on. */

/* Has it any of these traits? */
static inline bool op_is(enum command_op op, unsigned traits)
{
    return op_row_is(&op_table[op], traits);
}

static inline bool op_is_write(enum command_op op)
{
    return !op_is(op, TRAIT_READS);
}

/* May its answer be as long as what is stored? flags: the command's. */
static inline bool op_answers_values(enum command_op op, uint32_t flags)
{
    return op_row_answers_values(&op_table[op], flags);
}

/* The op that an encoded command runs, looking inside ONCE and GUARD. */
enum command_op op_inside(const uint8_t *command, size_t len);
/* May a short command with this op take long? Replicated behavior from feature level 3 on: see store_apply(). */
bool op_may_be_heavy(enum command_op op);

/* Scripts call the other ops, so their module is above this one and supplies its functions. */
struct script_ops {
    void (*run)(struct op_context *cx, const struct command *c); /* EVAL, EVAL_RO and SCRIPT LOAD. */
    void (*flush)(struct op_context *cx, const struct command *c);
    void (*exists)(struct op_context *cx, const struct command *c);
};
/* Is the command rejected on a full disk and over the quota? A frame or a transaction is judged by its contents. */
bool op_adds_data(const struct command *c);
/* `also`, which may be NULL, selects further commands that count as adding data. */
struct op_filter {
    bool (*matches)(void *ctx, const struct command *c);
    void *ctx;
};
bool op_encoded_adds_data(struct bytes command, const struct op_filter *also);
