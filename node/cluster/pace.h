/* pace.h - what a leader notes of the batches it proposes, to tell where their time went: a fixed few of the last ones,
 * more than can be in flight. Loop thread. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

#define PACE_NOTES 256 /* A power of two. */

struct pace_note {
    uint64_t index;
    uint64_t proposed_us;
    uint64_t applied_us; /* The time all applying had taken by then. */
};

struct pace {
    struct pace_note notes[PACE_NOTES];
};

void pace_note(struct pace *p, uint64_t index, uint64_t now_us, uint64_t applied_us);
/* NULL: it was not proposed here, or is forgotten. */
const struct pace_note *pace_of(const struct pace *p, uint64_t index);
/* Leadership has gone, and others write to these indexes. */
void pace_forget(struct pace *p);
