/* queue_show.c - `holdfast queue show`: one queue, one batch, or one job with its failed attempts. */
#include "node/cli/jobs/history.h"
#include "node/cli/jobs/queue.h"

static enum ctl_exit show_job(const struct ctl *ctl)
{
    static const char *const fields[] = {"id",         "state",       "payload",  "type",     "result", "error",
                                         "progress",   "attempt",     "attempts", "priority", "group",  "batch",
                                         "unique",     "timeout",     "worker",   "token",    "due-in", "created-at",
                                         "started-at", "finished-at", NULL};
    struct resp_value *job = NULL;
    enum ctl_exit status = job_call_get(NEW_READ(ctl, "QUEUE GET $1 $2 HISTORY"), "job", ctl->argv[2], &job);
    if (status == CTL_OK)
        status = view_map(ctl, job, fields);
    if (status == CTL_OK && !ctl->options->json && history_exists(job)) {
        putchar('\n');
        status = history_print(ctl, job);
    }
    resp_value_free(job);
    return status;
}

static const struct ctl_action show_batch = {.read = "QUEUE BATCH $1 $batch",
                                             .print = action_print_map,
                                             .none = "no such batch: '$batch'",
                                             .fields = FIELDS("total", "pending", "done", "dead", "canceled")};

static enum ctl_exit queue_show(struct ctl *ctl)
{
    if (!option_given(ctl->options, "batch"))
        return ctl->argc > 2 ? show_job(ctl) : action_run(ctl);
    if (ctl->argc > 2)
        return ctl_say(CTL_USAGE, "give a job ID or --batch, but not both");
    return action_run_other(ctl, &show_batch);
}

// clang-format off
const struct ctl_verb queue_show_verb = {
    .name = "show", .usage = "QUEUE [ID]\nQUEUE --batch BATCH", .args_min = 1, .args_max = 2, .run = queue_show,
    .action = ACTION(
        .read = "QUEUE INFO $1", .print = action_print_map, .none = NO_SUCH_QUEUE,
        .fields = FIELDS("name", "paused", "paused-by", "waiting", "delayed", "active", "done", "dead", "canceled",
                         "oldest", "total-put", "total-done", "total-failed", "total-dead", "user")),
    .options = OPTIONS({"batch", "BATCH", .help = "Show the numbers of jobs in BATCH."}, OPTION_NAMESPACE),
    .help = {
        .summary = "Show a queue, a job or a batch",
        .details = "For a job, 'attempt' counts the attempts that have begun, and 'error' is the reason of the "
                   "latest failure. 'due-in' is the time until a delayed job can be taken or another job times "
                   "out. The last ten failed attempts follow, with the tracebacks of the last three.",
        .examples = "holdfast queue show mail\n"
                    "holdfast queue show reminders r1\n"
                    "holdfast queue show thumbnails --batch album-7"}};
// clang-format on
