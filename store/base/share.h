/* share.h - the one rule by which the users of a cluster share a limit. Replicated commands depend on its results. */
#pragma once
#include <stdint.h>

/* May a user who holds `held` of a limit take more, while `used` of `max` is in use?
 *
 * The last tenth is kept for users who hold little. As fractions of the limit, a user may hold 90 times the square of
 * what is free: 90% while 10% is free, 22% at 5%, and 1% at 1%. So nobody is rejected before the last tenth, a user who
 * holds less than a rejected one can go on, and each further user with a leak gets less than the one before.
 *
 * If the cluster has only one user, pass 0 for `held`. */
static inline bool share_allows(uint64_t held, uint64_t used, uint64_t max)
{
    if (used >= max)
        return false;
    uint64_t available = max - used;
    for (; max >> 28 != 0; max >>= 1) { /* Keeps the products within 64 bits. */
        available >>= 1;
        held >>= 1;
    }
    return held == 0 || (held < max && held * max < 90 * available * available);
}
