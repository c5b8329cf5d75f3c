/* cmd_queue.c - the verbs of `holdfast queue`, with their help. The longer verbs have files of their own. */
#include "node/cli/jobs/delete.h"
#include "node/cli/jobs/queue.h"
#include <limits.h>

// clang-format off
static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PREFIX]", .args_max = 1, .run = job_call_list,
    .action = ACTION(
        .read = "QUEUE LIST", .none = "no queues",
        .columns = COLUMNS({"queue", "name"}, {"waiting"}, {"delayed"}, {"active"}, {"done"}, {"dead"}, {"canceled"},
                           {"oldest"}, {"paused"}, {"user"})),
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "List the queues with their numbers of jobs",
        .details = "PREFIX selects the queues whose names start with it. OLDEST is how long the oldest waiting job "
                   "has been waiting.",
        .examples = "holdfast queue list"}};

static const struct ctl_verb delete_verb = {
    .name = "delete", .usage = "(QUEUE | --prefix TEXT) [--force]", .args_max = 1, .run = delete_run,
    .options = OPTIONS({"force", .help = "Delete the queue even if it has unfinished jobs."}, OPTION_DELETE_PREFIX,
                       OPTION_NAMESPACE),
    .help = {
        .summary = "Delete a queue with its jobs and settings",
        .details = "On a terminal, the command asks first if the queue has jobs. A queue that has workers keeps its settings, so that their limits still "
                   "apply. To delete the settings too, stop the workers first.",
        .examples = "holdfast queue delete mail --force\n"
                    "holdfast queue delete --prefix billing:"}};

const struct ctl_command queue_command = {
    .name = "queue", .group = GROUP_JOBS, .run = job_run_verb, .args_min = 1, .args_max = INT_MAX,
    .has_json = true, .send = job_call_send,
    .verbs = VERBS(&queue_put_verb, &queue_work_verb, &list_verb, &queue_show_verb, &queue_jobs_verb,
                   &queue_errors_verb, &queue_wait_verb, &queue_retry_verb, &queue_cancel_verb, &queue_remove_verb,
                   &queue_pause_verb, &queue_resume_verb, &queue_config_verb, &delete_verb),
    .help = {
        .summary = "Put jobs into queues, run them and inspect them",
        .exits = "0\tSuccess.\n"
                 "1\tThe queue or the job does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
