/* queue_wait.c - `holdfast queue wait`: blocks until a job or a batch has finished, and prints the results. */
#include "node/cli/jobs/queue.h"
#include <inttypes.h>

static enum ctl_exit report_batch(const struct ctl *ctl, const struct resp_value *counts)
{
    static const struct view_column columns[] = {
        {"id"},
        {"state"},
        {"payload", .width_max = 30},
        {"result or error", .width_max = 80, .print = queue_print_outcome},
        {NULL},
    };
    int64_t done = view_int(counts, "done"), dead = view_int(counts, "dead"), canceled = view_int(counts, "canceled");
    int64_t total = view_int(counts, "total"), n_listed = 0;
    enum ctl_exit status = queue_print_jobs(ctl, columns, &n_listed);
    if (status == CTL_OK && n_listed < total)
        ctl_say(status, "the list lacks %" PRId64 " of the %" PRId64 " jobs of batch '%s', which have been removed",
                total - n_listed, total, option_text(ctl->options, "batch"));
    if (status != CTL_OK || dead + canceled == 0)
        return status;
    return ctl_say(CTL_NO, "batch '%s' has failed: %" PRId64 " done, %" PRId64 " dead, %" PRId64 " canceled",
                   option_text(ctl->options, "batch"), done, dead, canceled);
}

static enum ctl_exit queue_wait(struct ctl *ctl)
{
    bool is_batch = option_given(ctl->options, "batch");
    struct resp_value *reply = NULL;
    if (is_batch == (ctl->argc > 2))
        return ctl_say(CTL_USAGE, "give either a job ID or --batch; see 'holdfast help queue wait'");
    const char *name = is_batch ? option_text(ctl->options, "batch") : ctl->argv[2];
    struct ctl_request *wait = NEW_READ(ctl, "QUEUE %s $1 %s", is_batch ? "WAITBATCH" : "WAIT", name);
    enum ctl_exit status = job_call_wait(wait, is_batch ? "batch" : "job", name, &reply);
    if (status != CTL_OK)
        return status;
    status = is_batch ? report_batch(ctl, reply) : job_print_outcome(ctl, reply, "job", name);
    resp_value_free(reply);
    return status;
}

// clang-format off
const struct ctl_verb queue_wait_verb = {
    .name = "wait", .usage = "QUEUE ID\nQUEUE --batch BATCH", .args_min = 1, .args_max = 2, .run = queue_wait,
    .options = OPTIONS({"batch", "BATCH", .help = "Wait until all jobs of BATCH have finished."}, OPTION_NAMESPACE),
    .help = {
        .summary = "Wait for a job or a batch, and print the results",
        .details = "For a job, the command prints its result. For a batch, it lists the jobs with their results or "
                   "errors, and reports on standard error how many have been removed. Put all jobs of a batch "
                   "before you wait.\n"
                   "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                   "failovers and outages.",
        .timeout = "Wait at most TIME (default: no limit).",
        .examples = "holdfast queue wait thumbnails --batch album-7 --timeout 100ms || echo $?\n"
                    "holdfast queue wait reminders r1 --timeout 100ms || echo $?",
        .exits = "0\tThe job, or every job of the batch, is done.\n"
                 "1\tA job is dead or canceled, or the job or batch does not exist.\n"
                 "9\tThe timeout expired."}};
// clang-format on
