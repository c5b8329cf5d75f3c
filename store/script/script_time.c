/* script_time.c - see script_time.h. The numbers come from the log, so the arithmetic is unsigned and may wrap. */
#include "store/script/script_time.h"

#define PACE_US_A_MS 990
#define STALL_US_MAX 100000 /* A smaller step back is waited out. The two clocks are not read at the same instant. */

uint64_t script_time_next(struct script_time *t, uint64_t clock_ms, uint64_t wall_us)
{
    uint64_t paced_us = clock_ms * PACE_US_A_MS;
    int64_t offset_us = (int64_t)(wall_us - paced_us);
    if (t->last_us == 0 || (wall_us != 0 && offset_us > t->offset_us))
        t->offset_us = offset_us;
    uint64_t continued_us = paced_us + (uint64_t)t->offset_us;
    uint64_t now_us = continued_us > wall_us + STALL_US_MAX ? continued_us : wall_us;
    t->last_us = now_us > t->last_us ? now_us : t->last_us + 1;
    return t->last_us;
}

void script_time_follow(struct script_time *t, const struct script_time *other)
{
    if (other->last_us != 0 && (t->last_us == 0 || other->offset_us > t->offset_us))
        t->offset_us = other->offset_us;
    if (other->last_us > t->last_us)
        t->last_us = other->last_us;
}
