/* directives.h - runs the steps of one case on a testbed. docs/internals/transcripts.md describes them. */
#pragma once
#include <stdint.h>

void directives_begin(uint64_t seed);
/* Runs one step, which appends its lines to step.output. */
void directives_run(const char *line);
void directives_end(void);
/* The index of the node that a number, "leader" or "follower" names. The last two wait for an election. */
int directives_find_node(const char *name);
