/* draws.h - random ranks for SPOP, SRANDMEMBER and ZRANDMEMBER. They are computed from a seed in the log entry, so all
 * nodes draw the same ranks. */
#pragma once
#include "store/context/op.h"

#define DRAWS_REPEATED_MAX 262144 /* The limit for a negative count, which no size of the value bounds. */

struct draws {
    uint64_t state; /* Initially the seed. */
};

/* One of 0 to n - 1; n > 0. */
uint64_t draws_next(struct draws *d, uint64_t n);
/* k different ranks below n, in ascending order; k <= n. Every subset is equally likely. The caller frees the array.
 * NULL: memory ran out, or op_step() failed. */
uint64_t *draws_distinct(struct op_context *cx, struct draws *d, uint64_t n, uint64_t k);
