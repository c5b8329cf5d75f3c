/* op_reply.c - see op_reply.h. */
#include "store/context/op_reply.h"
#include "store/context/op_expiry.h"
#include "store/text/number.h"

#define NAME_SHOWN_MAX 128 /* Bytes of a key that an error repeats. */

void op_refuse(struct op_context *cx, enum refusal code)
{
    outcome_refusal(cx->out, code, NULL, 0);
}

void op_refuse_limit(struct op_context *cx, enum refusal code, size_t limit)
{
    char detail[NUMBER_INT_BYTES_MAX];
    outcome_refusal(cx->out, code, detail, number_write_int(detail, (int64_t)limit));
}

void op_refuse_queue_full(struct op_context *cx, struct bytes name)
{
    size_t shown = name.len < NAME_SHOWN_MAX ? name.len : NAME_SHOWN_MAX;
    outcome_refusal(cx->out, REFUSAL_QUEUE_FULL, name.base, cx->level >= LEVEL_THIRD ? shown : 0);
}

void op_refuse_too_long(struct op_context *cx, size_t limit)
{
    op_refuse_limit(cx, REFUSAL_VALUE_TOO_LONG, limit);
}

void op_reply_value(struct op_context *cx, const struct row *row)
{
    if (row == NULL)
        outcome_nil(cx->out);
    else
        outcome_bulk(cx->out, row->value, row->value_len);
}

void op_reply_typed(struct op_context *cx, const struct row *row)
{
    if (row == NULL) {
        outcome_nil(cx->out);
        return;
    }
    const char *type = value_type_name(row->type);
    outcome_array(cx->out, 4);
    outcome_bulk(cx->out, row->value, row->value_len);
    outcome_simple(cx->out, type != NULL ? type : "raw");
    outcome_int(cx->out, (int64_t)row->version);
    outcome_int(cx->out, expiry_left_ms(cx, row));
}
