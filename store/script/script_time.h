/* script_time.h - the Unix time that TIME returns in scripts, from feature level 4.
 *
 * The time follows a wall clock, but each reading is at least a microsecond after the previous one. If the wall clock
 * steps back, the time continues at 99% of the pace of the replicated clock until the wall clock has caught up. A
 * sliding window thus keeps sliding. From level 5, the log and the state hold the struct, so a new leader continues
 * from it. */
#pragma once
#include <stdint.h>

/* Zero-initialize. */
struct script_time {
    uint64_t last_us;  /* The latest reading. 0: there was none. */
    int64_t offset_us; /* Without a wall clock, the time is this plus 99% of the replicated clock. */
};

/* Takes the next reading. wall_us is the wall clock at the replicated time clock_ms, or 0 if it is unknown. */
uint64_t script_time_next(struct script_time *t, uint64_t clock_ms, uint64_t wall_us);
/* Makes all further readings of t later than those of `other`. */
void script_time_follow(struct script_time *t, const struct script_time *other);
