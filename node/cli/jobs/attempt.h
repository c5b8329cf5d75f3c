/* attempt.h - the ways in which `holdfast queue work` ends an attempt. A status other than CTL_OK ends the worker, and
 * its reason has been printed. */
#pragma once
#include "node/cli/jobs/job_worker.h"
#include "node/cli/jobs/taken_job.h"

/* Returns the job to its queue. The attempt does not count. */
enum ctl_exit attempt_release(struct job_worker *w, const struct taken_job *job);
/* Completes, fails or releases the job, depending on how its command has ended. */
enum ctl_exit attempt_report(struct job_worker *w, const struct taken_job *job, const struct execution *e);
