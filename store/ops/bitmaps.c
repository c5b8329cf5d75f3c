/* bitmaps.c - strings as arrays of bits. Bit 0 is the most significant bit of the first byte, and the bits past the end
 * of a string are 0. */
#include "store/base/little.h"
#include "store/codec/bitfield.h"
#include "store/context/footprint.h"
#include "store/ops/string_edit.h"
#include <stdlib.h>

#define SCANNED_BYTES_A_UNIT 8
#define FIELD_BYTES_MAX 9 /* That 64 bits can touch. */

__extension__ typedef __int128 wide_int; /* Holds the sum of any field and any increment. */

static struct bytes value_or_empty(const struct row *row)
{
    return row == NULL ? bytes_at("", 0) : row_bytes(row);
}

static bool bit_at(struct bytes value, uint64_t offset)
{
    return offset / 8 < value.len && (value.base[offset / 8] & 0x80 >> offset % 8) != 0;
}

/* Begins an edit of a string that has at least len bytes. False: the error has been replied, or memory ran out. */
static bool begin_edit(struct string_edit *e, struct op_context *cx, struct bytes key, const struct row *row,
                       size_t len, size_t n_writes)
{
    size_t old_len = value_or_empty(row).len;
    if (len > old_len && len > cx->value_bytes_max) {
        op_refuse_too_long(cx, cx->value_bytes_max);
        return false;
    }
    len = len > old_len ? len : old_len;
    if (!footprint_may_grow(cx, len - old_len) || !string_edit_begin(e, cx, key, row, len, n_writes))
        return false;
    work_add(&cx->work, e->copy != NULL ? len / WORK_BYTES_A_UNIT : 0);
    return true;
}

/* Writes the low n_bits of `bits`, the most significant one first. */
static void write_bits(struct string_edit *e, uint64_t offset, unsigned n_bits, uint64_t bits)
{
    uint8_t bytes[FIELD_BYTES_MAX] = {0};
    size_t first = offset / 8, len = (offset % 8 + n_bits + 7) / 8;
    for (size_t i = 0; i < len && first + i < e->value.len; i++)
        bytes[i] = e->value.base[first + i];
    for (unsigned at = offset % 8; n_bits-- > 0; at++) {
        unsigned mask = 0x80u >> at % 8;
        bytes[at / 8] = (uint8_t)((bits >> n_bits & 1) != 0 ? bytes[at / 8] | mask : bytes[at / 8] & ~mask);
    }
    string_edit_write(e, first, bytes_at(bytes, len));
}

/* ---- Single bits ---- */

static void bitmaps_get(struct op_context *cx, const struct command *c)
{
    outcome_int(cx->out, bit_at(value_or_empty(key_find(cx, c->args[0])), (uint64_t)c->nums[0]));
}

static void bitmaps_set(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find_for_write(cx, c->args[0]);
    struct bytes old = value_or_empty(row);
    uint64_t offset = (uint64_t)c->nums[0];
    bool was = bit_at(old, offset), bit = c->nums[1] != 0;
    if (was != bit || offset / 8 >= old.len) {
        struct string_edit e;
        if (!begin_edit(&e, cx, c->args[0], row, offset / 8 + 1, 1))
            return;
        write_bits(&e, offset, 1, bit);
        string_edit_end(&e);
    }
    outcome_int(cx->out, was);
}

/* ---- Ranges ---- */

/* Offsets of bits; `end` is excluded. */
struct range {
    uint64_t begin, end;
};

/* nums: start, inclusive end, and 1 if they count bits rather than bytes. Negative ones count from the end. */
static struct range range_of(struct bytes value, const int64_t *nums)
{
    int64_t unit = nums[2] != 0 ? 1 : 8, n = (int64_t)value.len * 8 / unit, start = nums[0], last = nums[1];
    if (start < 0)
        start = start < -n ? 0 : n + start;
    if (last < 0)
        last = last < -n ? 0 : n + last;
    if (last >= n)
        last = n - 1;
    return start > last ? (struct range){0, 0}
                        : (struct range){(uint64_t)(start * unit), (uint64_t)((last + 1) * unit)};
}

static bool has_whole_word(struct range r)
{
    return r.begin % 8 == 0 && r.end - r.begin >= 64;
}

static void bitmaps_count(struct op_context *cx, const struct command *c)
{
    struct bytes value = value_or_empty(key_find(cx, c->args[0]));
    bool is_crossed = c->nums[0] < 0 && c->nums[1] < c->nums[0]; /* Clamping could hide it. */
    struct range r = is_crossed ? (struct range){0, 0} : range_of(value, c->nums);
    int64_t n = 0;
    if (!op_step(cx, (r.end - r.begin) / 8 / SCANNED_BYTES_A_UNIT))
        return;
    while (r.begin < r.end) {
        for (; has_whole_word(r); r.begin += 64)
            n += __builtin_popcountll(little_u64(value.base + r.begin / 8));
        if (r.begin < r.end)
            n += bit_at(value, r.begin++);
    }
    outcome_int(cx->out, n);
}

/* Returns r.end if there is no such bit. */
static uint64_t find_bit(struct bytes value, struct range r, bool bit)
{
    for (; r.begin < r.end; r.begin++) {
        while (has_whole_word(r) && little_u64(value.base + r.begin / 8) == (bit ? 0 : UINT64_MAX))
            r.begin += 64;
        if (r.begin == r.end || bit_at(value, r.begin) == bit)
            break;
    }
    return r.begin;
}

static void bitmaps_position(struct op_context *cx, const struct command *c)
{
    const struct row *row = key_find(cx, c->args[0]);
    bool bit = c->nums[3] != 0, has_end = c->nums[4] != 0;
    if (row == NULL) {
        outcome_int(cx->out, bit ? -1 : 0);
        return;
    }
    struct range r = range_of(row_bytes(row), c->nums);
    uint64_t found = find_bit(row_bytes(row), r, bit);
    work_add(&cx->work, (found - r.begin) / 8 / SCANNED_BYTES_A_UNIT);
    bool is_in_padding = !bit && !has_end && r.begin < r.end;
    outcome_int(cx->out, found < r.end || is_in_padding ? (int64_t)found : -1);
}

/* ---- BITOP ---- */

static uint64_t combine_words(enum bitop operation, uint64_t a, uint64_t b)
{
    return operation == BITS_AND ? a & b : operation == BITS_OR ? a | b : a ^ b;
}

static void combine(enum bitop operation, uint8_t *result, size_t len, struct bytes source)
{
    size_t i = 0;
    for (; i + 8 <= source.len; i += 8)
        little_put_u64(result + i, combine_words(operation, little_u64(result + i), little_u64(source.base + i)));
    for (; i < source.len; i++)
        result[i] = (uint8_t)combine_words(operation, result[i], source.base[i]);
    if (operation == BITS_AND)
        memset(result + source.len, 0, len - source.len);
}

/* NOT is computed as XOR with ones. False: the work limit was reached. */
static bool combine_sources(struct op_context *cx, const struct command *c, uint8_t *result, size_t len)
{
    enum bitop operation = (enum bitop)c->nums[0];
    memset(result, operation == BITS_AND || operation == BITS_NOT ? 0xff : 0, len);
    for (uint32_t i = 1; i < c->n_args; i++) {
        struct bytes source = value_or_empty(key_find(cx, c->args[i]));
        if (!op_step(cx, (operation == BITS_AND ? len : source.len) / SCANNED_BYTES_A_UNIT))
            break;
        combine(operation, result, len, source);
    }
    return !op_reject_incomplete(cx, cx->out->len);
}

static void bitmaps_combine(struct op_context *cx, const struct command *c)
{
    const struct row *row;
    size_t len = 0;
    for (uint32_t i = 1; i < c->n_args && (cx->level < LEVEL_FOURTH || op_step(cx, 0)); i++) {
        if (!key_find_of_kind(cx, c->args[i], KIND_STRING, &row))
            return;
        len = row != NULL && row->value_len > len ? row->value_len : len;
    }
    uint8_t *result = footprint_may_grow(cx, len) ? op_allocate(cx, len) : NULL;
    if (result != NULL && combine_sources(cx, c, result, len)) {
        row = key_find_for_write(cx, c->args[0]);
        if (len > 0)
            key_overwrite(cx, c->args[0], row, VALUE_RAW, bytes_at(result, len), EXPIRY_NEVER, 0);
        else if (row != NULL)
            key_delete(cx, c->args[0], row);
        outcome_int(cx->out, (int64_t)len);
    }
    free(result);
}

/* ---- BITFIELD ---- */

/* The number that the field would hold if it were given the low bits of `raw`. */
static int64_t wrap(const struct bitfield *field, uint64_t raw)
{
    uint64_t sign = UINT64_C(1) << (field->bits - 1), low = raw & (sign | (sign - 1));
    return (int64_t)(field->is_signed ? (low ^ sign) - sign : low);
}

static int64_t read_field(struct bytes value, const struct bitfield *field)
{
    uint64_t raw = 0;
    for (unsigned i = 0; i < field->bits; i++)
        raw = raw << 1 | bit_at(value, field->offset + i);
    return wrap(field, raw);
}

/* False: the new number does not fit, and the mode is FAIL. Like Redis, SET takes -1 for 2^64 - 1 if the field is
 * unsigned. */
static bool new_number(const struct bitfield *field, int64_t old, int64_t *ret)
{
    wide_int max = ((wide_int)1 << (field->bits - field->is_signed)) - 1, min = field->is_signed ? -max - 1 : 0;
    wide_int wanted = field->value;
    if (field->verb == BITFIELD_INCRBY)
        wanted += old;
    else if (!field->is_signed)
        wanted = (uint64_t)field->value;
    if (field->overflow == BITFIELD_SAT)
        wanted = wanted > max ? max : wanted < min ? min : wanted;
    *ret = wrap(field, (uint64_t)wanted);
    return *ret == wanted || field->overflow == BITFIELD_WRAP;
}

/* `edit` is that of *value, or NULL if no subcommand writes. */
static void run_fields(struct op_context *cx, const struct command *c, const struct bytes *value,
                       struct string_edit *edit)
{
    struct bitfield_parser p = {c->args + 1, c->n_args - 1};
    struct bitfield field;
    while (bitfield_next(&p, &field) == BITFIELD_FOUND) {
        int64_t old = read_field(*value, &field), n;
        work_add(&cx->work, field.bits);
        if (field.verb == BITFIELD_GET || edit == NULL) {
            outcome_int(cx->out, old);
        } else if (new_number(&field, old, &n)) {
            if (n != old)
                write_bits(edit, field.offset, field.bits, (uint64_t)n);
            outcome_int(cx->out, field.verb == BITFIELD_SET ? old : n);
        } else {
            outcome_nil(cx->out);
        }
    }
}

static void write_fields(struct op_context *cx, const struct command *c, const struct bitfield_summary *summary)
{
    struct string_edit e;
    if (!begin_edit(&e, cx, c->args[0], key_find_for_write(cx, c->args[0]), summary->written_len, summary->n))
        return;
    outcome_array(cx->out, summary->n);
    run_fields(cx, c, &e.value, &e);
    string_edit_end(&e);
}

static void bitmaps_fields(struct op_context *cx, const struct command *c)
{
    struct bitfield_summary summary;
    bool is_valid = bitfield_check(c->args + 1, c->n_args - 1, &summary) == BITFIELD_END;
    if (!is_valid || (summary.written_len > 0 && c->op == OP_BITFIELD_RO)) {
        op_refuse(cx, REFUSAL_UNKNOWN_COMMAND);
    } else if (summary.written_len > 0) {
        write_fields(cx, c, &summary);
    } else {
        outcome_array(cx->out, summary.n);
        struct bytes value = value_or_empty(key_find(cx, c->args[0]));
        run_fields(cx, c, &value, NULL);
    }
}

const struct op_row bitmaps_ops[] = {
    {OP_GETBIT, bitmaps_get, 1, 1, 1, KIND_STRING, TRAIT_READS},
    {OP_SETBIT, bitmaps_set, 1, 1, 2, KIND_STRING, TRAIT_HEAVY, .event = "setbit"},
    {OP_BITOP, bitmaps_combine, 2, ARGS_ANY, 1, ANY_KIND, TRAIT_HEAVY},
    {OP_BITFIELD, bitmaps_fields, 1, ARGS_ANY, 0, KIND_STRING, TRAIT_HEAVY, .event = "setbit"},
    {OP_BITCOUNT, bitmaps_count, 1, 1, 3, KIND_STRING, TRAIT_READS | TRAIT_HEAVY},
    {OP_BITPOS, bitmaps_position, 1, 1, 5, KIND_STRING, TRAIT_READS | TRAIT_HEAVY},
    {OP_BITFIELD_RO, bitmaps_fields, 1, ARGS_ANY, 0, KIND_STRING, TRAIT_READS},
    {0},
};
