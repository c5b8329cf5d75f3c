/* schedule_probes.h - a part of the workload `schedule`, which has two schedules of its own.
 *   - "manual" has NOOVERLAP and no workers. Clients run it by hand, and cancel and retry its jobs. It never has two
 *     unfinished jobs.
 *   - "zoned" is in a zone that changes with each release of the zone database, and the nodes get the releases at
 *     different times. The schedule never goes back to an older release, and ends with the last. */
#pragma once
#include "store/text/zone.h"
#include "tests/sim/workloads/workers.h"

#define PROBE_KINDS_FROM 100 /* The kinds of its calls. */

void schedule_probes_begin(void);
/* Adds no command if there is nothing to do. */
void schedule_probes_plan(struct worker *w);
void schedule_probes_judge(const struct call *call, struct response r);
/* Returns what has yet to finish, or NULL. */
const char *schedule_probes_unfinished(void);
/* The zone database of a node. False: it has no such zone. */
bool schedule_probes_find_zone(int node, struct bytes name, struct zone_edition *ret);
