/* wall_clocks.c - see wall_clocks.h */
#include "node/server/cluster/wall_clocks.h"
#include <assert.h>

#define READING_AGE_MS_MAX 2500
#define AGREEMENT_MS 1000
#define WALL_MS_MAX 253402300799999 /* The end of the year 9999. */

/* The node's reading, or else the oldest. */
static size_t place_of(const struct wall_clocks *w, uint64_t node)
{
    size_t oldest = 0;
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (w->readings[i].node == node)
            return i;
        if (w->readings[i].node == 0 || w->readings[i].asked_ms < w->readings[oldest].asked_ms)
            oldest = i;
    }
    return oldest;
}

void wall_clocks_note(struct wall_clocks *w, uint64_t node, uint64_t wall_ms, uint64_t asked_ms, uint64_t now_ms)
{
    if (wall_ms <= WALL_MS_MAX && asked_ms <= now_ms && now_ms <= WALL_MS_MAX)
        w->readings[place_of(w, node)] = (struct wall_reading){.node = node,
                                                               .asked_ms = asked_ms,
                                                               .least_ms = (int64_t)wall_ms - (int64_t)now_ms,
                                                               .greatest_ms = (int64_t)wall_ms - (int64_t)asked_ms};
}

struct ballot {
    struct wall_reading readings[REPLICA_MEMBERS_MAX];
    size_t n, majority;
};

/* The greatest offset that a majority has certainly reached, and the least that a majority has certainly not passed. */
static void find_bounds(const struct ballot *b, int64_t *ret_least_ms, int64_t *ret_greatest_ms)
{
    *ret_least_ms = INT64_MIN;
    *ret_greatest_ms = INT64_MAX;
    for (const struct wall_reading *r = b->readings; r < b->readings + b->n; r++) {
        size_t ahead = 0, behind = 0;
        for (size_t i = 0; i < b->n; i++) {
            ahead += b->readings[i].least_ms >= r->least_ms;
            behind += b->readings[i].greatest_ms <= r->greatest_ms;
        }
        if (ahead >= b->majority && r->least_ms > *ret_least_ms)
            *ret_least_ms = r->least_ms;
        if (behind >= b->majority && r->greatest_ms < *ret_greatest_ms)
            *ret_greatest_ms = r->greatest_ms;
    }
}

static bool majority_is_near(const struct ballot *b, int64_t offset_ms)
{
    size_t n = 0;
    for (const struct wall_reading *r = b->readings; r < b->readings + b->n; r++)
        n += r->least_ms >= offset_ms - AGREEMENT_MS && r->greatest_ms <= offset_ms + AGREEMENT_MS;
    return n >= b->majority;
}

static struct ballot collect(const struct wall_clocks *w, const uint64_t *voters, size_t n_voters, uint64_t since_ms)
{
    struct ballot b = {.majority = n_voters / 2 + 1};
    assert(n_voters <= REPLICA_MEMBERS_MAX);
    for (size_t i = 0; i < n_voters; i++) {
        const struct wall_reading *r = &w->readings[place_of(w, voters[i])];
        if (r->node == voters[i] && r->asked_ms >= since_ms)
            b.readings[b.n++] = *r;
    }
    return b;
}

uint64_t wall_clocks_reached_us(const struct wall_clocks *w, const uint64_t *voters, size_t n_voters, uint64_t own_us,
                                uint64_t now_ms)
{
    const struct ballot b = collect(w, voters, n_voters, 0);
    int64_t least_ms, greatest_ms, own_ms = (int64_t)(own_us / 1000) - (int64_t)now_ms;
    if (b.n < b.majority)
        return 0;
    find_bounds(&b, &least_ms, &greatest_ms);
    bool is_near = own_ms >= least_ms - AGREEMENT_MS && own_ms <= least_ms + AGREEMENT_MS;
    return is_near ? own_us : (now_ms + (uint64_t)least_ms) * 1000;
}

struct wall_verdict wall_clocks_judge(const struct wall_clocks *w, const uint64_t *voters, size_t n_voters,
                                      int64_t offset_ms, uint64_t now_ms)
{
    const struct ballot b = collect(w, voters, n_voters, now_ms > READING_AGE_MS_MAX ? now_ms - READING_AGE_MS_MAX : 0);
    int64_t least_ms, greatest_ms;
    find_bounds(&b, &least_ms, &greatest_ms);
    if (least_ms > offset_ms + WALL_CLOCKS_DRIFT_MS)
        offset_ms = least_ms;
    else if (greatest_ms < offset_ms - WALL_CLOCKS_DRIFT_MS)
        offset_ms = greatest_ms;
    return (struct wall_verdict){b.n >= b.majority, majority_is_near(&b, offset_ms), offset_ms};
}
