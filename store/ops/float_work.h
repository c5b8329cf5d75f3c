/* float_work.h - converts floats to and from text, and charges for that from feature level 6.
 *
 * The C library converts exactly. Reading takes time in proportion to the digits and the exponent, and writing in
 * proportion to the square of the digits: 1e4900 takes over 2 ms. A number of ordinary size is not charged. */
#pragma once
#include "store/context/op.h"
#include "store/text/number.h"

#define FLOAT_FREE_DIGITS 64
#define WORK_DIGIT_READ 4
#define WORK_DIGIT_WRITTEN(digits) (12 + (digits) / 50)
#define WORK_FLOAT_REJECTED 2500 /* An exponent that is just out of range is as slow as the largest valid one. */

static inline void float_charge(struct op_context *cx, uint64_t digits, uint64_t units_each)
{
    op_charge_from_sixth(cx, digits > FLOAT_FREE_DIGITS ? digits * units_each : 0);
}

/* As number_read_float80(). The charge also covers writing a tiny number, which has few digits but is slow. */
static inline bool float_read(struct op_context *cx, struct bytes text, struct float80 *ret)
{
    bool is_valid = number_read_float80(text.base, text.len, ret);
    float_charge(cx, text.len < NUMBER_FLOAT80_BYTES_MAX ? text.len : 0, WORK_DIGIT_READ);
    float_charge(cx, is_valid ? float80_decimal_places(*ret) : WORK_FLOAT_REJECTED, 1);
    return is_valid;
}

/* As number_write_float80(). */
static inline struct bytes float_write(struct op_context *cx, char out[NUMBER_FLOAT80_BYTES_MAX], struct float80 n)
{
    size_t len = number_write_float80(out, n);
    float_charge(cx, len, WORK_DIGIT_WRITTEN(len));
    return bytes_at(out, len);
}
