/* workflow_wait.c - `holdfast workflow wait`. A run can wait for a decision without having stopped itself, so the wait
 * reports such a decision, and continues. */
#include "node/cli/jobs/workflow.h"

static bool note_decision(const struct ctl *ctl, const char *name)
{
    struct resp_value *run = workflow_peek(ctl, name);
    bool is_noted = !workflow_in_state(run, "stopped") && workflow_print_decision(ctl, run, stderr);
    resp_value_free(run);
    return is_noted;
}

enum ctl_exit workflow_await(const struct ctl *ctl, const char *name, int64_t limit_ms)
{
    struct resp_value *run = nullptr;
    struct ctl_request *wait = NEW_READ(ctl, "WORKFLOW WAIT %s", name);
    enum ctl_exit status = job_call_wait_for(wait, "workflow", name, limit_ms, note_decision, &run);
    if (status != CTL_OK)
        return status;
    status = job_print_outcome(ctl, run, "workflow", name);
    if (workflow_is_ending(run))
        workflow_print_decision(ctl, run, stderr);
    else if (workflow_has_bug(run))
        ctl_say(status,
                "a bug has stopped the run, and it continues with corrected code; see 'holdfast workflow show'");
    resp_value_free(run);
    return status;
}

static enum ctl_exit workflow_wait(struct ctl *ctl)
{
    return workflow_await(ctl, ctl->argv[1], option_given(ctl->options, "timeout") ? ctl->options->timeout_ms : -1);
}

// clang-format off
const struct ctl_verb workflow_wait_verb = {
    .name = "wait", .usage = "NAME", .args_min = 1, .args_max = 1, .run = workflow_wait,
    .options = OPTIONS(OPTION_NAMESPACE),
    .help = {
        .summary = "Wait until a run has finished or stopped, and print its result",
        .details = "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                   "failovers and outages. If the run cannot end without a decision, the commands for that "
                   "decision go to standard error.",
        .timeout = "Wait at most TIME (default: no limit).",
        .examples = "holdfast workflow wait deploy:v2 --timeout 100ms || echo $?",
        .exits = "0\tThe run is done.\n"
                 "1\tThe run has failed or stopped, was canceled, or does not exist.\n"
                 "9\tThe timeout expired."}};
// clang-format on
