/* op_expiry.c - see op_expiry.h. */
#include "store/context/op_expiry.h"
#include <stdckdint.h>

struct expiry expiry_from_now(const struct op_context *cx, int64_t left_ms, int64_t wall_ms)
{
    const int64_t last = ROW_NO_EXPIRY - 1;
    int64_t clock_ms = cx->clock_ms > (uint64_t)last ? last : (int64_t)cx->clock_ms;
    int64_t ms;
    if (ckd_add(&ms, clock_ms, left_ms) || ms > last)
        ms = last; /* Only a positive left_ms can overflow: the clock is not negative. */
    return (struct expiry){.ms = ms, .wall_ms = wall_ms};
}

struct expiry expiry_of_row(const struct row *row)
{
    return (struct expiry){.ms = row->expire_ms, .wall_ms = row->wall_ms};
}

int64_t expiry_left_ms(const struct op_context *cx, const struct row *row)
{
    if (row->expire_ms == ROW_NO_EXPIRY)
        return -1;
    if (row->expire_ms < 0 || (uint64_t)row->expire_ms <= cx->now_ms)
        return 0;
    return row->expire_ms - (int64_t)cx->now_ms;
}
