/* cost.c - commands cost the same but for those that walk over keys or elements, compare two values, or write a long
 * value anew for a few bytes. */
#include "store/ops/cost.h"
#include "store/ops/op_table.h"
#include "store/ops/ops.h"
#include "store/context/parts.h"

#define COST_COMMAND 200
#define COST_KEY 4          /* That KEYS looks at. */
#define CELLS_A_STEP 2      /* Of LCS. */
#define ELEMENTS_A_STEP 2   /* Of a list or hash that are walked past. */
#define REWRITTEN_A_STEP 64 /* Bytes. */

static uint64_t value_len(struct op_context *cx, struct bytes key)
{
    const struct row *row = key_find(cx, key);
    return row == NULL ? 0 : row->value_len;
}

uint64_t cost_all_keys(struct op_context *cx, const struct command *c)
{
    (void)c;
    return COST_KEY * rows_total(cx->rows, cx->keys).count;
}

/* Rows that are due and still there may be a few more. */
uint64_t cost_scan(struct op_context *cx, const struct command *c)
{
    uint64_t all = rows_total(cx->rows, cx->keys).count,
             count = c->n_nums > 1 && c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    return COST_KEY * (count < all ? count : all);
}

uint64_t cost_compare(struct op_context *cx, const struct command *c)
{
    uint64_t cells = value_len(cx, c->args[0]) * value_len(cx, c->args[c->n_args - 1]);
    return cells < STRINGS_LCS_CELLS_MAX ? cells / CELLS_A_STEP : 0; /* What is refused takes no time. */
}

uint64_t cost_rewrite(struct op_context *cx, const struct command *c)
{
    return value_len(cx, c->args[0]) / REWRITTEN_A_STEP;
}

uint64_t cost_elements(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    return row != NULL && value_has_parts(row->type) ? parts_head_read(row->value).n / ELEMENTS_A_STEP : 0;
}

uint64_t cost_of(struct op_context *cx, const struct command *c)
{
    const struct op_row *op = &op_table[c->op];
    if (cx->level >= LEVEL_THIRD)
        return 0;
    if (op->cost == NULL || c->n_args == 0)
        return COST_COMMAND;
    unsigned database = op_enter_database(cx, c->database);
    uint64_t cost = COST_COMMAND + op->cost(cx, c);
    op_enter_database(cx, database);
    return cost;
}
