/* draws.c - the generator is SplitMix64. */
#include "store/types/draws.h"
#include <assert.h>
#include <stdlib.h>

#define DENSE_RATIO 32   /* With at most so many ranks for each one wanted, a pass over all of them is cheapest. */
#define WORK_DISTINCT 40 /* For each rank wanted, with either method. */

uint64_t draws_next(struct draws *d, uint64_t n)
{
    assert(n > 0);
    uint64_t x = d->state += 0x9e3779b97f4a7c15u;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9u;
    x = (x ^ x >> 27) * 0x94d049bb133111ebu;
    return (x ^ x >> 31) % n;
}

/* Selection sampling (Knuth, TAOCP 3.4.2, Algorithm S). */
static void select_in_order(struct draws *d, uint64_t n, uint64_t k, uint64_t *ranks)
{
    for (uint64_t rank = 0, taken = 0; taken < k; rank++)
        if (draws_next(d, n - rank) < k - taken)
            ranks[taken++] = rank;
}

static int compare_ranks(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

/* Each round replaces the duplicates of the one before, which are at most one in DENSE_RATIO on average. */
static void draw_until_distinct(struct draws *d, uint64_t n, uint64_t k, uint64_t *ranks)
{
    for (uint64_t distinct = 0; distinct < k;) {
        for (uint64_t i = distinct; i < k; i++)
            ranks[i] = draws_next(d, n);
        qsort(ranks, k, sizeof *ranks, compare_ranks);
        distinct = 1;
        for (uint64_t i = 1; i < k; i++)
            if (ranks[i] != ranks[distinct - 1])
                ranks[distinct++] = ranks[i];
    }
}

uint64_t *draws_distinct(struct op_context *cx, struct draws *d, uint64_t n, uint64_t k)
{
    assert(k <= n);
    uint64_t *ranks = op_step(cx, k * WORK_DISTINCT) ? op_allocate(cx, k * sizeof *ranks) : NULL;
    if (ranks == NULL)
        return NULL;
    if (n / DENSE_RATIO < k)
        select_in_order(d, n, k, ranks);
    else
        draw_until_distinct(d, n, k, ranks);
    return ranks;
}
