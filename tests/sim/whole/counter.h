/* counter.h - what a client knows about a counter that no other client increments. */
#pragma once
#include "tests/sim/world.h"
#include <inttypes.h>

/* Add 1 to `most` for an increment of unknown outcome, which may be applied at any later time. */
struct counter {
    char key[32];
    int64_t least, most;
};

/* Call it with the reply to a read or to an increment. */
static inline void counter_check(struct counter *c, int64_t value, bool is_increment)
{
    c->least += is_increment;
    c->most += is_increment;
    if (value < c->least || value > c->most)
        fail("%s of %s returns %" PRId64 ", but the counter must be between %" PRId64 " and %" PRId64,
             is_increment ? "an increment" : "a read", c->key, value, c->least, c->most);
    c->least = value;
}
