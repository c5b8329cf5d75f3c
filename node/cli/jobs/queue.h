/* queue.h - the verbs of `holdfast queue` that have files of their own. ctl->argv[1] is the name of the queue. */
#pragma once
#include "node/cli/jobs/job_call.h"
#include "store/codec/job_args.h"

extern const struct ctl_verb queue_put_verb, queue_work_verb, queue_show_verb, queue_errors_verb, queue_jobs_verb,
    queue_wait_verb, queue_retry_verb, queue_cancel_verb, queue_remove_verb, queue_pause_verb, queue_resume_verb,
    queue_config_verb;

/* The options of a job that both `queue put` and `schedule set` accept, and their part of the request. */
// clang-format off
#define OPTIONS_OF_JOB(batch_help) \
    {"delay", "TIME", OPTION_DURATION_OR_ZERO, \
     .help = "Keep the job from workers for TIME (default: 0)."}, \
    {"priority", "N", OPTION_INTEGER, -JOB_PRIORITY_MAX, JOB_PRIORITY_MAX, \
     .help = "Set the priority, from -1000000 to 1000000. Higher goes first (default: 0)."}, \
    {"group", "GROUP", \
     .help = "Put the job into a group. The queue's setting per-group limits the active jobs of each group."}, \
    {"batch", "BATCH", .help = (batch_help)}, \
    {"attempts", "N", OPTION_INTEGER, 1, JOB_ATTEMPTS_MAX, \
     .help = "Try the job at most N times (default: the queue's setting)."}, \
    {"job-timeout", "TIME", OPTION_DURATION, \
     .help = "Fail an attempt that takes longer than TIME (default: the queue's setting)."}
#define WORDS_OF_JOB \
    "[DELAY $delay] [PRIORITY $priority] [GROUP $group] [BATCH $batch] [ATTEMPTS $attempts] [TIMEOUT $job-timeout]"
// clang-format on

/* queue_jobs.c */
/* Prints the jobs that --state and --batch select, and counts them. */
enum ctl_exit queue_print_jobs(const struct ctl *ctl, const struct view_column *columns, int64_t *ret_n);
/* Returns CTL_USAGE, with a message, if --state does not name a state. */
enum ctl_exit queue_check_state(const struct ctl *ctl);
/* The cell with the result or the error of a job. */
void queue_print_outcome(FILE *to, const struct resp_value *job);

/* queue_settings.c */
#define NO_SUCH_QUEUE "no such queue: '$1'"
/* Returns CTL_NO, with a message, if the queue does not exist. */
enum ctl_exit queue_require(const struct ctl *ctl);
