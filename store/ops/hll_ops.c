/* hll_ops.c - PFADD, PFCOUNT and PFMERGE. PFCOUNT is a read, so unlike in Redis it never updates the cached count. */
#include "store/types/hll.h"
#include "store/ops/string_edit.h"

#define WORK_REGISTERS 4000 /* One pass that handles every register. */
#define WORK_SPARSE 400     /* One pass that skips empty registers, beside one unit for each encoded byte. */

/* *ret is the key's live row, or NULL. False: the key holds something else, and the error has been replied. */
static bool look_up(struct op_context *cx, struct bytes key, const struct row **ret)
{
    if (!key_find_of_kind(cx, key, KIND_STRING, ret))
        return false;
    if (*ret == NULL || hll_is_valid(row_bytes(*ret)))
        return true;
    op_refuse(cx, REFUSAL_NOT_HLL);
    return false;
}

static uint64_t work_of_pass(struct bytes encoded)
{
    return hll_is_dense(encoded) || encoded.len > WORK_REGISTERS ? WORK_REGISTERS : WORK_SPARSE + encoded.len;
}

/* False: the error has been replied. */
static bool merge_row(struct op_context *cx, struct hll *h, const struct row *row)
{
    if (row == NULL)
        return true;
    op_step(cx, work_of_pass(row_bytes(row)));
    if (cx->work.stopped)
        return !op_reject_incomplete(cx, cx->out->len);
    if (hll_merge(h, row_bytes(row)))
        return true;
    op_refuse(cx, REFUSAL_CORRUPT_HLL);
    return false;
}

static bool merge_keys(struct op_context *cx, struct hll *h, const struct command *c)
{
    const struct row *row;
    for (uint32_t i = 0; i < c->n_args; i++)
        if (!look_up(cx, c->args[i], &row) || !merge_row(cx, h, row))
            return false;
    return true;
}

/* False: the error has been replied. */
static bool store(struct op_context *cx, struct bytes key, const struct hll *h)
{
    uint8_t value[HLL_DENSE_BYTES];
    struct bytes encoded = bytes_at(value, hll_encode(h, value));
    work_add(&cx->work, work_of_pass(encoded));
    if (encoded.len > cx->value_bytes_max) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return false;
    }
    const struct row *row = key_find_for_write(cx, key);
    key_put(cx, key, row, VALUE_RAW, encoded, row == NULL ? EXPIRY_NEVER : expiry_of_row(row));
    return true;
}

static struct hll_update update_of(struct op_context *cx, struct bytes element)
{
    work_add(&cx->work, element.len / WORK_BYTES_A_UNIT);
    return hll_update_of(element);
}

static void write_piece(struct string_edit *e, struct hll_piece piece)
{
    if (memcmp(e->value.base + piece.offset, piece.bytes, piece.len) != 0)
        string_edit_write(e, piece.offset, bytes_at(piece.bytes, piece.len));
}

/* Most elements change nothing in a dense value, so it is neither unpacked nor copied for them. */
static void add_to_dense(struct op_context *cx, const struct command *c, const struct row *row)
{
    struct string_edit e;
    uint32_t i = 1;
    while (i < c->n_args && !hll_dense_is_raised_by(row->value, update_of(cx, c->args[i])))
        i++;
    outcome_int(cx->out, i < c->n_args);
    if (i == c->n_args || !string_edit_begin(&e, cx, c->args[0], row, HLL_DENSE_BYTES, c->n_args - i + 1))
        return;
    for (; i < c->n_args; i++) {
        struct hll_update update = update_of(cx, c->args[i]);
        if (hll_dense_is_raised_by(e.value.base, update))
            write_piece(&e, hll_dense_raise(e.value.base, update));
    }
    write_piece(&e, hll_invalidate_count());
    string_edit_end(&e);
}

static void add_to_sparse(struct op_context *cx, const struct command *c, const struct row *row)
{
    struct hll h = {0};
    bool changed = row == NULL;
    if (c->n_args > 1 && !merge_row(cx, &h, row))
        return;
    for (uint32_t i = 1; i < c->n_args; i++) {
        struct hll_update update = update_of(cx, c->args[i]);
        if (update.value > h.registers[update.index]) {
            h.registers[update.index] = update.value;
            changed = true;
        }
    }
    if (!changed || store(cx, c->args[0], &h))
        outcome_int(cx->out, changed);
}

static void hll_op_add(struct op_context *cx, const struct command *c)
{
    const struct row *row;
    if (!look_up(cx, c->args[0], &row))
        return;
    if (row != NULL && hll_is_dense(row_bytes(row)))
        add_to_dense(cx, c, row);
    else
        add_to_sparse(cx, c, row);
}

static void hll_op_count(struct op_context *cx, const struct command *c)
{
    struct hll h = {0};
    const struct row *row;
    int64_t n = 0;
    if (!look_up(cx, c->args[0], &row))
        return;
    if (c->n_args > 1 || (row != NULL && !hll_cached_count(row_bytes(row), &n))) {
        if (!merge_keys(cx, &h, c))
            return;
        work_add(&cx->work, WORK_REGISTERS);
        n = hll_estimate(&h);
    }
    outcome_int(cx->out, n);
}

static void hll_op_merge(struct op_context *cx, const struct command *c)
{
    struct hll h = {0};
    if (merge_keys(cx, &h, c) && store(cx, c->args[0], &h))
        outcome_ok(cx->out);
}

const struct op_row hll_ops[] = {
    {OP_PFADD, hll_op_add, 1, ARGS_ANY, 0, ANY_KIND, 0, .event = "pfadd"},
    {OP_PFMERGE, hll_op_merge, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_HEAVY, .event = "pfadd"},
    {OP_PFCOUNT, hll_op_count, 1, ARGS_ANY, 0, ANY_KIND, TRAIT_READS},
    {0},
};
