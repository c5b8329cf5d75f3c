/* clock.c - see clock.h */
#include "node/server/cluster/clock.h"

uint64_t clock_now(const struct clock *c, uint64_t now_ms)
{
    /* A stamp as high as the word may have been made long after it, when the leader's own time is slow. */
    bool counts = c->told_term != 0 && c->told_term >= c->term && c->told_ms > c->base_ms;
    return counts ? c->told_ms + (now_ms - c->told_since_ms) : c->base_ms + (now_ms - c->since_ms);
}

void clock_stamped(struct clock *c, uint64_t stamp_ms, uint64_t term, uint64_t now_ms)
{
    c->base_ms = stamp_ms;
    c->since_ms = now_ms;
    c->term = term;
    c->led_term = 0;
}

void clock_applied(struct clock *c, uint64_t stamp_ms, uint64_t term, uint64_t now_ms)
{
    if (term != c->led_term)
        clock_stamped(c, stamp_ms, term, now_ms);
}

void clock_told(struct clock *c, uint64_t leader_ms, uint64_t term, uint64_t now_ms)
{
    c->told_ms = leader_ms;
    c->told_since_ms = now_ms;
    c->told_term = term;
}

void clock_lead(struct clock *c, uint64_t term, uint64_t now_ms)
{
    if (term == c->led_term)
        return;
    clock_stamped(c, clock_now(c, now_ms), term, now_ms);
    c->led_term = term;
    c->told_term = 0;
}
