/* export_all.h - all queues, workflows and schedules of a state that does not change, as items (job_items.h). */
#pragma once
#include "store/records/job_export.h"

/* A failure shows in the rows, or in cx->out->failed. */
void job_export_all(struct job_export *e);
