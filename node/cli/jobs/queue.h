/* queue.h - the verbs of `holdfast queue` that have files of their own. ctl->argv[1] is the name of the queue. */
#pragma once
#include "node/cli/jobs/job_call.h"

/* queue_put.c */
enum ctl_exit queue_put(struct ctl *ctl);
/* Adds the options that describe a job, except its ID and type, as far as the command line has them. */
void queue_add_job_options(struct job_call *call, const struct options *o);

/* queue_jobs.c */
enum ctl_exit queue_jobs(struct ctl *ctl);
enum ctl_exit queue_retry(struct ctl *ctl);
enum ctl_exit queue_cancel(struct ctl *ctl);
enum ctl_exit queue_remove(struct ctl *ctl);
/* Prints the jobs that --state and --batch select. */
enum ctl_exit queue_print_jobs(const struct ctl *ctl, const struct view_column *columns);
/* The cell with the result or the error of a job. */
void queue_print_outcome(FILE *to, const struct resp_value *job);

/* queue_wait.c */
enum ctl_exit queue_wait(struct ctl *ctl);

/* queue_settings.c */
enum ctl_exit queue_config(struct ctl *ctl);
enum ctl_exit queue_pause(struct ctl *ctl);
enum ctl_exit queue_resume(struct ctl *ctl);
/* Returns CTL_NO, with a message, if the queue does not exist. */
enum ctl_exit queue_require(const struct ctl *ctl);
/* Prints these fields of QUEUE INFO. */
enum ctl_exit queue_print_info(const struct ctl *ctl, const char *const *fields);
