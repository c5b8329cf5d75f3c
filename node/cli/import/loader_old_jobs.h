/* loader_old_jobs.h - queues, workflows and schedules for a cluster below feature level 7. IMPORTJOBS can only add or
 * replace them whole there, and cannot store the cause of a pause. So the loader only adds, with an ordinary pause.
 * Both functions are called before the first write. False means that the loader's job has failed. */
#pragma once
#include "node/cli/import/loader.h"

/* Changes the head into what the cluster accepts. */
[[nodiscard]] bool loader_old_jobs_take_head(struct loader *l, struct job_item *head);
[[nodiscard]] bool loader_old_jobs_take_part(struct loader *l, const struct job_item *part);
