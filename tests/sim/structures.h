/* structures.h - runs the product's own invariant checkers on the logs and stores of the nodes. */
#pragma once

void structures_begin(void);
/* Call it after each event of a running node. It checks only now and then, to bound the cost. */
void structures_sample(int i);
/* Checks every node, at the end of a run. */
void structures_finish(void);
