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
    enum ctl_exit status = queue_print_jobs(ctl, columns);
    if (status != CTL_OK || dead + canceled == 0)
        return status;
    return job_say(CTL_NO, "batch '%s' has failed: %" PRId64 " done, %" PRId64 " dead, %" PRId64 " canceled",
                   ctl->options->batch, done, dead, canceled);
}

enum ctl_exit queue_wait(struct ctl *ctl)
{
    bool is_batch = ctl->options->batch != NULL;
    struct job_call call;
    struct resp_value *reply = NULL;
    if (is_batch == (ctl->argc > 2))
        return ctl_say(CTL_USAGE, "give either a job ID or --batch; see 'holdfast help queue wait'");
    const char *name = is_batch ? ctl->options->batch : ctl->argv[2];
    job_call_init(&call, "QUEUE", is_batch ? "WAITBATCH" : "WAIT", ctl->argv[1]);
    job_call_text(&call, name);
    enum ctl_exit status = job_call_wait(ctl, &call, is_batch ? "batch" : "job", name, &reply);
    if (status != CTL_OK)
        return status;
    status = is_batch ? report_batch(ctl, reply) : job_print_outcome(ctl, reply, "job", name);
    resp_value_free(reply);
    return status;
}
