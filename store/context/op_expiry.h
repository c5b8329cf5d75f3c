/* op_expiry.h - the deadlines of rows, on the replicated clock. */
#pragma once
#include "store/context/op_context.h"

struct expiry {
    int64_t ms;      /* Decides when the row expires. ROW_NO_EXPIRY: never. */
    int64_t wall_ms; /* The same as a Unix time, which EXPIRETIME returns. Must be 0 if the row never expires. */
};
#define EXPIRY_NEVER ((struct expiry){.ms = ROW_NO_EXPIRY, .wall_ms = 0})

/* The encoder computes wall_ms from encoding_wall_ms(), and sends it in the command. A deadline that is too far ahead
 * becomes the last millisecond, not "never". */
struct expiry expiry_from_now(const struct op_context *cx, int64_t left_ms, int64_t wall_ms);
struct expiry expiry_of_row(const struct row *row);
/* The time until the row expires, at least 0; or -1 if it never does. */
int64_t expiry_left_ms(const struct op_context *cx, const struct row *row);

static inline bool row_has_expired(const struct op_context *cx, const struct row *row)
{
    return row_is_due(row, cx->clock_ms);
}
