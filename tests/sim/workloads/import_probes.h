/* import_probes.h - a part of the workload `schedule`. Clients import a few jobs into the queue "merged" again and again,
 * and resume it only in the script that cancels its jobs. From feature level 7:
 *   - The queue is paused whenever a job is waiting.
 *   - An import never adds a job that was imported before, whatever has become of that job. */
#pragma once
#include "tests/sim/workloads/workers.h"

constexpr int IMPORT_PROBE_KINDS_FROM = 200; /* The kinds of its calls. */

void import_probes_begin(void);
void import_probes_plan(struct worker *w);
void import_probes_judge(const struct call *call, struct response r);
