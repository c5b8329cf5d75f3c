/* counters.c - numbers that change in place. The row's text is what clients see, and is read strictly each time; all
 * counters keep the row's time to live. */
#include "store/ops/float_work.h"
#include "store/context/op.h"
#include <ctype.h>
#include <math.h>
#include <stdckdint.h>

static struct expiry counters_expiry(const struct row *row)
{
    return row == NULL ? EXPIRY_NEVER : expiry_of_row(row);
}

static void counters_incrby(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    int64_t n = 0;
    if (row != NULL && !number_read_int(row->value, row->value_len, &n)) {
        op_refuse(cx, REFUSAL_NOT_INTEGER);
        return;
    }
    if (ckd_add(&n, n, c->nums[0])) {
        op_refuse(cx, REFUSAL_OVERFLOW);
        return;
    }
    char text[NUMBER_INT_BYTES_MAX];
    struct bytes value = bytes_at(text, number_write_int(text, n));
    key_put(cx, c->args[0], row, VALUE_INT, value, counters_expiry(row));
    outcome_int(cx->out, n);
}

static void counters_incrbyfloat(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    struct float80 n = {0}, delta;
    if ((row != NULL && !float_read(cx, row_bytes(row), &n)) || !float_read(cx, c->args[1], &delta)) {
        op_refuse(cx, REFUSAL_NOT_FLOAT);
        return;
    }
    n = float80_add(n, delta);
    if (!float80_is_finite(n)) {
        op_refuse(cx, REFUSAL_NAN_OR_INFINITY);
        return;
    }
    char text[NUMBER_FLOAT80_BYTES_MAX];
    struct bytes value = float_write(cx, text, n);
    if (value.len > cx->value_bytes_max) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return;
    }
    key_put(cx, c->args[0], row, VALUE_FLOAT, value, counters_expiry(row));
    outcome_bulk(cx->out, value.base, value.len);
}

/* A number as Lua has them: an integer or a float. */
struct counters_number {
    bool is_int;
    int64_t i;
    double d;
};

/* Text that holds digits, sign, point and exponent only: not the "inf" or "0x1p3" that strtod() knows. */
static bool counters_is_decimal(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (!isdigit(text.base[i]) && text.base[i] != '.' && text.base[i] != '-' && text.base[i] != '+' &&
            (text.base[i] | 0x20) != 'e')
            return false;
    return true;
}

/* A row of type float stays one, though its text may look like an integer; text without a type is an integer where it
 * can. */
static bool counters_read(enum value_type type, struct bytes text, struct counters_number *ret)
{
    if (type == VALUE_BOOL || type == VALUE_JSON)
        return false;
    ret->is_int = type != VALUE_FLOAT && number_read_int(text.base, text.len, &ret->i);
    if (ret->is_int) {
        ret->d = (double)ret->i;
        return true;
    }
    if (type == VALUE_INT || (type != VALUE_FLOAT && !counters_is_decimal(text)))
        return false;
    return number_read_double(text.base, text.len, &ret->d);
}

/* nums of VINCR with TTLNX. */
enum { VINCR_LEFT = 1, VINCR_WALL = 2 };

/* Stores the sum and answers it with its type. */
static void counters_vincr_put(struct op_context *cx, const struct command *c, const struct row *row,
                               const struct counters_number *n)
{
    struct bytes key = c->args[0];
    bool starts_ttl = c->n_nums > VINCR_WALL && counters_expiry(row).ms == ROW_NO_EXPIRY;
    char text[NUMBER_DOUBLE_BYTES_MAX];
    size_t len = n->is_int ? number_write_int(text, n->i) : number_write_double(text, n->d);
    enum value_type type = n->is_int ? VALUE_INT : VALUE_FLOAT;
    key_put(cx, key, row, type, bytes_at(text, len), counters_expiry(row));
    if (starts_ttl)
        key_set_expiry(cx, key, key_find(cx, key), expiry_from_now(cx, c->nums[VINCR_LEFT], c->nums[VINCR_WALL]));
    outcome_array(cx->out, 2);
    outcome_bulk(cx->out, text, len);
    outcome_simple(cx->out, value_type_name(type));
}

/* A whole number that 64 bits do not hold: a sum of floats would drop digits, or stay where it was. */
static bool counters_is_too_long(struct bytes text)
{
    size_t at = text.len > 0 && text.base[0] == '-';
    int64_t n = 0;
    bool fits = true;
    for (; at < text.len && text.base[at] >= '0' && text.base[at] <= '9'; at++)
        fits = fits && !ckd_mul(&n, n, 10) && !ckd_sub(&n, n, text.base[at] - '0');
    return at == text.len && !(fits && (n > INT64_MIN || text.base[0] == '-'));
}

static void counters_vincr(struct op_context *cx, const struct command *c)
{
    if (c->nums[0] != VALUE_INT && c->nums[0] != VALUE_FLOAT) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
        return;
    }
    const struct row *row = key_find_for_write(cx, c->args[0]);
    struct counters_number n = {.is_int = true};
    struct counters_number delta = {0};
    float_charge(cx, row != NULL ? row->value_len : 0, 1);
    if (row != NULL && !counters_read(row->type, row_bytes(row), &n)) {
        op_refuse(cx, REFUSAL_NOT_FLOAT);
        return;
    }
    if (!counters_read((enum value_type)c->nums[0], c->args[1], &delta)) {
        op_refuse(cx, c->nums[0] == VALUE_INT ? REFUSAL_NOT_INTEGER : REFUSAL_NOT_FLOAT);
        return;
    }
    if ((c->flags & CMD_NX) != 0 && row != NULL && row->type != VALUE_FLOAT && counters_is_too_long(row_bytes(row))) {
        op_refuse(cx, REFUSAL_OVERFLOW);
        return;
    }
    double before = n.d;
    n.is_int = n.is_int && delta.is_int;
    n.d += delta.d;
    bool stands_still = !n.is_int && n.d == before && delta.d != 0 && isfinite(before) && (c->flags & CMD_NX) != 0;
    if (stands_still || (n.is_int && ckd_add(&n.i, n.i, delta.i)))
        op_refuse(cx, REFUSAL_OVERFLOW);
    else if (!n.is_int && !isfinite(n.d))
        op_refuse(cx, REFUSAL_NAN_OR_INFINITY);
    else
        counters_vincr_put(cx, c, row, &n);
}

const struct op_row counters_ops[] = {
    {OP_INCRBY, counters_incrby, 1, 1, 1, KIND_STRING, 0, .event = "incrby"},
    {OP_INCRBYFLOAT, counters_incrbyfloat, 2, 2, 0, KIND_STRING, 0, .event = "incrbyfloat"},
    {OP_VINCR, counters_vincr, 2, 2, 1, KIND_STRING, 0, .event = "incrby"},
    {0},
};
