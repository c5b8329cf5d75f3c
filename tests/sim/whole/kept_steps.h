/* kept_steps.h - keeps the steps of a run from one start to the next, as a worker does, and checks that they equal the
 * real steps. Workers may share a copy, because a mark is valid for any of them. */
#pragma once
#include "tests/sim/whole/connection.h"

constexpr int KEPT_STEPS_MAX = 8;

/* Zeroed: nothing is kept. */
struct kept_steps {
    char since[96]; /* " SINCE mark", or empty. */
    int64_t n;
    uint64_t digests[KEPT_STEPS_MAX];
};

/* `started` is the reply to a start with k->since. `real` has all steps of the run, from the same transaction. */
void kept_steps_update(const struct connection *c, struct kept_steps *k, const struct resp_value *started,
                       const struct resp_value *real);
