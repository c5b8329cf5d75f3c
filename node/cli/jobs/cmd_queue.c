/* cmd_queue.c - the verbs of `holdfast queue`, with their help. The longer verbs have files of their own. */
#include "node/cli/base/payload.h"
#include "node/cli/jobs/queue.h"
#include <limits.h>

static enum ctl_exit queue_list(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"queue", "name"}, {"waiting"},  {"delayed"}, {"active"}, {"done"},
        {"dead"},          {"canceled"}, {"oldest"},  {"paused"}, {NULL},
    };
    struct job_call call;
    job_call_init(&call, "QUEUE", "LIST", NULL);
    return job_call_list(ctl, &call, columns, "no queues");
}

/* A job with QUEUE GET, or a batch with QUEUE BATCH. */
static enum ctl_exit show_part(const struct ctl *ctl, const char *subcommand, const char *kind, const char *name,
                               const char *const *fields)
{
    struct job_call call;
    job_call_init(&call, "QUEUE", subcommand, ctl->argv[1]);
    job_call_text(&call, name);
    return job_call_show(ctl, &call, kind, name, fields);
}

static enum ctl_exit queue_show(struct ctl *ctl)
{
    static const char *const of_queue[] = {"name",       "paused",       "waiting",    "delayed", "active",
                                           "done",       "dead",         "canceled",   "oldest",  "total-put",
                                           "total-done", "total-failed", "total-dead", NULL};
    static const char *const of_job[] = {"id",     "state",      "payload",    "type",        "result",
                                         "error",  "progress",   "attempt",    "attempts",    "priority",
                                         "group",  "batch",      "timeout",    "worker",      "token",
                                         "due-in", "created-at", "started-at", "finished-at", NULL};
    static const char *const of_batch[] = {"total", "pending", "done", "dead", "canceled", NULL};
    const char *batch = option_text(ctl->options, "batch");
    if (batch != NULL && ctl->argc > 2)
        return ctl_say(CTL_USAGE, "give a job ID or --batch, but not both");
    if (batch != NULL)
        return show_part(ctl, "BATCH", "batch", batch, of_batch);
    return ctl->argc > 2 ? show_part(ctl, "GET", "job", ctl->argv[2], of_job) : queue_print_info(ctl, of_queue);
}

static enum ctl_exit queue_delete(struct ctl *ctl)
{
    return job_call_delete(ctl, "queue");
}

// clang-format off
static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PREFIX]", .args_max = 1, .run = queue_list,
    .help = {
        .summary = "List the queues with their numbers of jobs",
        .details = "PREFIX selects the queues whose names start with it. OLDEST is how long the oldest waiting job "
                   "has been waiting.",
        .examples = "holdfast queue list"}};

static const struct ctl_verb show_verb = {
    .name = "show", .usage = "QUEUE [ID]\nQUEUE --batch BATCH", .args_min = 1, .args_max = 2, .run = queue_show,
    .options = OPTIONS({"batch", "BATCH", .help = "Show the numbers of jobs in BATCH."}),
    .help = {
        .summary = "Show a queue, a job or a batch",
        .details = "For a job, 'attempt' counts the attempts that have begun, and 'error' is the reason of the "
                   "latest failure. 'due-in' is the time until a delayed job can be taken or an active job times "
                   "out.",
        .examples = "holdfast queue show mail\n"
                    "holdfast queue show reminders r1\n"
                    "holdfast queue show thumbnails --batch album-7"}};

static const struct ctl_verb delete_verb = {
    .name = "delete", .usage = "QUEUE [--force]", .args_min = 1, .args_max = 1, .run = queue_delete,
    .options = OPTIONS({"force", .help = "Delete the queue even if it has unfinished jobs."}),
    .help = {
        .summary = "Delete a queue with its jobs and settings",
        .examples = "holdfast queue delete mail --force"}};

const struct ctl_command queue_command = {
    .name = "queue", .group = GROUP_JOBS, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX, .writes_once = true,
    .has_json = true,
    .verbs = VERBS(&queue_put_verb, &queue_work_verb, &list_verb, &show_verb, &queue_jobs_verb, &queue_wait_verb,
                   &queue_retry_verb, &queue_cancel_verb, &queue_remove_verb, &queue_pause_verb, &queue_resume_verb,
                   &queue_config_verb, &delete_verb),
    .help = {
        .summary = "Put jobs into queues, run them and inspect them",
        .exits = "0\tSuccess.\n"
                 "1\tThe queue or the job does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
