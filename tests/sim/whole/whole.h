/* whole.h - runs with whole nodes (daemons.h) under the usual schedule of faults. The clients are programs
 * (program.h) that connect to the nodes and speak RESP. */
#pragma once
#include "tests/sim/run.h"

/* As run_seed(). The run takes place in a child process, because a node that is killed leaks its memory. */
uint64_t whole_run_seed(uint64_t seed, const struct run_options *o);
/* Exits with a list of the programs, unless one of them has this name. */
void whole_check_program(const char *name);
