/* job_summary.h - what a restore or import has done to queues, workflows and schedules, or would do. */
#pragma once
#include "node/cli/import/loader.h"

/* The lines that follow the numbers of what was read and written. */
void job_summary_print(const struct loader *l);
/* In a dry run, the field "written" is 0, and the others tell what would happen. */
json_t *job_summary_json(const struct loader *l);
/* Call it last, also after a failure. Prints how to resume what the load has paused, and frees the names. */
void job_summary_end(struct loader_jobs *j);
