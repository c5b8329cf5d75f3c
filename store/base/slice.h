/* slice.h - limits work that is not replicated by the clock.
 *
 * The clock is first read after some work has been done, so short work costs no system call and is never stopped. */
#pragma once
#include <stdint.h>

#define SLICE_STEPS_A_CHECK 20000 /* A step takes a few nanoseconds. */

/* Set the first three fields. Without a clock, the slice never ends. With a length of 0, it ends at its first step. */
struct slice {
    uint64_t (*now_us)(void *ctx);
    void *ctx;
    uint64_t length_us;
    uint64_t begun_us, steps;
    bool is_over;
};

/* Reads the clock, and returns how long the slice has lasted. */
uint64_t slice_check(struct slice *s);

/* Notes work that has been done. False: the slice is over. */
static inline bool slice_step(struct slice *s, uint64_t steps)
{
    s->steps += steps;
    if (!s->is_over && (s->steps >= SLICE_STEPS_A_CHECK || s->length_us == 0))
        slice_check(s);
    return !s->is_over;
}
