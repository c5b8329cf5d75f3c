/* scenarios.h - directed faults. A scenario steers a healthy cluster into one state that random faults almost never
 * reach, and checks that the cluster recovers from it. A run has either scenarios or a random schedule of faults. */
#pragma once
#include "tests/sim/world.h"

/* Decides whether this run has scenarios, and adapts its profile. Call it after profile_begin(). */
void scenarios_draw(bool always);
/* Runs the world for at least for_ms, with one scenario after another. Every node is a running voter afterward. */
void scenarios_run(uint64_t for_ms, const struct world_hooks *hooks);
