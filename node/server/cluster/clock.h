/* clock.h - the replicated clock as one node counts it. Stamps in the log form one chain in which no step is longer
 * than the time that really passed: nothing ends early. A node counts on from the last stamp it applied, by its own
 * monotonic time since; and from what the leader tells it of its count now and then, so that little is lost of it when
 * a node leads that was just started, or has stamps behind it that it applied late.
 *
 * Taking the greatest of all counts would break the chain: a key set under a leader whose count lags would end early
 * under one whose does not. So what one leader told does not count any more once a stamp of a later one is applied.
 *
 * A leader's clock never goes back within its term. Followers count on from the values that it has sent them, so a
 * key set after a step back would expire early under the next leader. */
#pragma once
#include <stdint.h>

struct clock {
    uint64_t base_ms, since_ms, term; /* The last stamp applied, when by our time, and the term of its entry. */
    uint64_t told_ms, told_since_ms, told_term; /* The same of the leader's word; term 0: there is none. */
    uint64_t led_term;                          /* The term whose stamps come from this very count; 0: none. */
};

uint64_t clock_now(const struct clock *c, uint64_t now_ms);
/* The state stands at this stamp. */
void clock_stamped(struct clock *c, uint64_t stamp_ms, uint64_t term, uint64_t now_ms);
/* An entry of this term was applied. The node's own stamps are ignored, however late they are committed. */
void clock_applied(struct clock *c, uint64_t stamp_ms, uint64_t term, uint64_t now_ms);
/* Whoever leads in this term counts so far. */
void clock_told(struct clock *c, uint64_t leader_ms, uint64_t term, uint64_t now_ms);
/* We lead from now on: our count is the one that counts. */
void clock_lead(struct clock *c, uint64_t term, uint64_t now_ms);
