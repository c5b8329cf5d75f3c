/* cost.h - what a command takes, in instructions of a script: about 5 ns each. A rough measure, but the same on every
 * node: it goes by what is in the state and in the command, never by a clock. */
#pragma once
#include "store/context/op.h"

/* Of one script, or of the commands of one transaction: applying an entry holds up all that come after it, on every
 * node and again at each start that finds it in the log. */
#define COST_MAX 50000000u

/* An estimate from the sizes of the values, taken before the command runs. It is 0 from feature level 3 on, where the
 * work meter charges each command for what it actually touches (store/base/work.h). */
uint64_t cost_of(struct op_context *cx, const struct command *c);

/* For the table of operations: what a command with at least one arg costs beyond any other. */
uint64_t cost_all_keys(struct op_context *cx, const struct command *c); /* Looks at every key. */
uint64_t cost_scan(struct op_context *cx, const struct command *c);     /* Looks at nums[1] keys. */
uint64_t cost_compare(struct op_context *cx,
                      const struct command *c); /* Each byte of one value with each of another. */
uint64_t cost_rewrite(struct op_context *cx, const struct command *c);  /* Writes the value of args[0] anew. */
uint64_t cost_elements(struct op_context *cx, const struct command *c); /* Walks the list or hash args[0]. */
