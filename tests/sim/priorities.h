/* priorities.h - gives the nodes random values of leader_priority, and checks where leadership ends up. */
#pragma once
#include "tests/sim/world.h"

/* Of node i; 0 without profile.priorities. */
unsigned priorities_of(int i);
/* At the end of a run: a node with the highest priority comes to lead, and stays. If it then crashes, it must wait for
 * twice the shortest probation. */
void priorities_finish(const struct world_hooks *hooks);
