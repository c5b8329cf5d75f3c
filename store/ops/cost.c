/* cost.c - commands cost the same but for those that walk over keys or elements, compare two values, or write a long
 * value anew for a few bytes. */
#include "store/ops/cost.h"
#include "store/ops/ops.h"
#include "store/ops/parts.h"

#define COST_COMMAND 200
#define COST_KEY 4          /* That KEYS looks at. */
#define CELLS_A_STEP 2      /* Of LCS. */
#define ELEMENTS_A_STEP 2   /* Of a list or hash that are walked past. */
#define REWRITTEN_A_STEP 64 /* Bytes. */

static uint64_t value_len(struct family *f, struct bytes key)
{
    const struct row *row = family_live(f, key);
    return row == NULL ? 0 : row->value_len;
}

static uint64_t elements(struct family *f, struct bytes key)
{
    const struct row *row = family_live(f, key);
    enum value_kind kind = row == NULL ? KIND_OTHER : value_kind(row->type);
    return kind == KIND_LIST || kind == KIND_HASH ? parts_head_read(row->value).n : 0;
}

/* Rows that are due and still there may be a few more. */
static uint64_t scanned(struct family *f, const struct command *c)
{
    uint64_t all = rows_total(f->rows, f->keys).count,
             count = c->n_nums > 1 && c->nums[1] > 0 ? (uint64_t)c->nums[1] : 1;
    return count < all ? count : all;
}

static uint64_t compared(struct family *f, const struct command *c)
{
    uint64_t cells = value_len(f, c->args[0]) * value_len(f, c->args[c->n_args - 1]);
    return cells < STRINGS_LCS_CELLS_MAX ? cells : 0; /* What is refused takes no time. */
}

static uint64_t cost_here(struct family *f, const struct command *c)
{
    if (c->n_args == 0)
        return COST_COMMAND;
    switch (c->op) {
    case OP_KEYS:
        return COST_COMMAND + COST_KEY * rows_total(f->rows, f->keys).count;
    case OP_SCAN:
        return COST_COMMAND + COST_KEY * scanned(f, c);
    case OP_LCS:
        return COST_COMMAND + compared(f, c) / CELLS_A_STEP;
    case OP_APPEND:
    case OP_VAPPEND:
    case OP_SETRANGE:
        return COST_COMMAND + value_len(f, c->args[0]) / REWRITTEN_A_STEP;
    case OP_LSET:
    case OP_LREM:
    case OP_LTRIM:
    case OP_LINSERT:
    case OP_LRANGE:
    case OP_LINDEX:
    case OP_LPOS:
    case OP_COPY:
    case OP_HRANDFIELD:
        return COST_COMMAND + elements(f, c->args[0]) / ELEMENTS_A_STEP;
    default:
        return COST_COMMAND;
    }
}

uint64_t cost_of(struct family *f, const struct command *c)
{
    unsigned database = family_enter(f, c->database);
    uint64_t cost = cost_here(f, c);
    family_enter(f, database);
    return cost;
}
