/* cost.h - what a command takes, in instructions of a script: about 5 ns each. A rough measure, but the same on every
 * node: it goes by what is in the state and in the command, never by a clock. */
#pragma once
#include "store/ops/family.h"

/* Of one script, or of the commands of one transaction: applying an entry holds up all that come after it, on every
 * node and again at each start that finds it in the log. */
#define COST_MAX 50000000u

/* Asked for before the command runs, as it may change what it looks at. */
uint64_t cost_of(struct family *f, const struct command *c);
