/* op_reply.h - outcomes that many ops share. store/codec/outcome.h has the plain types. */
#pragma once
#include "store/context/op_context.h"

/* The limits on one reply, and on all replies of a batch, beyond which those with values are rejected. They are the
 * same on every node. Without them, a small entry could ask for any amount of memory, and again at every replay. */
#define OP_REPLY_BYTES_MAX ((size_t)48 << 20)
#define OP_BATCH_REPLIES_BYTES_MAX ((size_t)64 << 20)

void op_refuse(struct op_context *cx, enum refusal code);
/* With a number, usually the limit, as the detail. */
void op_refuse_limit(struct op_context *cx, enum refusal code, size_t limit);
void op_refuse_queue_full(struct op_context *cx, struct bytes name);
void op_refuse_too_long(struct op_context *cx, size_t limit);
/* The row's value, or nil if the row is NULL. */
void op_reply_value(struct op_context *cx, const struct row *row);
/* The reply of VGET, or nil if the row is NULL. */
void op_reply_typed(struct op_context *cx, const struct row *row);

/* Many clients keep a number in a double. So a cursor is a position of 63 bits without the last ten. Whole positions
 * are accepted too, because older nodes returned them. Below feature level 3, log entries use only whole positions. */
#define CURSOR_SHIFT 10
static inline unsigned op_cursor_shift(const struct op_context *cx)
{
    return !op_is_in_log(cx) || cx->level >= LEVEL_THIRD ? CURSOR_SHIFT : 0;
}
static inline uint64_t op_cursor_place(const struct op_context *cx, uint64_t cursor)
{
    return cursor >> (63 - CURSOR_SHIFT) == 0 ? cursor << op_cursor_shift(cx) : cursor;
}
