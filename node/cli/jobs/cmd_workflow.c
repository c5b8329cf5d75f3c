/* cmd_workflow.c - the verbs of `holdfast workflow`, with their help. ctl->argv[1] is the name of the run. */
#include "node/cli/jobs/job_call.h"
#include "node/cli/base/payload.h"
#include "node/cli/jobs/workflow_show.h"
#include "node/cli/base/json.h"
#include "node/cli/base/operator.h"
#include "store/codec/job_args.h"
#include <string.h>

#define HELP_RESUMING                                                                                                  \
    "If the run belongs to a job, the job becomes available, and a worker resumes the run. Otherwise the run resumes " \
    "when a program starts it again."

/* ---- Reading ---- */

static void print_last_step(FILE *to, const struct resp_value *run)
{
    const struct resp_value *step = view_field(run, "step");
    if (step == NULL) {
        fputc('-', to);
        return;
    }
    view_print(to, step, "name");
    fputs(" (", to);
    view_print(to, step, "state");
    fputc(')', to);
}

static enum ctl_exit workflow_list(struct ctl *ctl)
{
    static const struct view_column columns[] = {
        {"workflow", "name"},
        {"state"},
        {"steps", "step-count"},
        {"last step", .print = print_last_step},
        {"changed", "changed-at"},
        {"error", .width_max = 60},
        {NULL},
    };
    bool is_recent = option_given(ctl->options, "recent");
    struct job_call call;
    if (is_recent && ctl->argc > 1)
        return ctl_say(CTL_USAGE, "--recent cannot be used with a PREFIX");
    job_call_init(&call, "WORKFLOW", "LIST", NULL);
    job_call_option(&call, "STATE", option_text(ctl->options, "state"));
    if (is_recent)
        job_call_text(&call, "RECENT");
    return job_call_list(ctl, &call, columns, "no workflows");
}

static enum ctl_exit workflow_wait(struct ctl *ctl)
{
    struct job_call call;
    struct resp_value *run = NULL;
    job_call_init(&call, "WORKFLOW", "WAIT", ctl->argv[1]);
    enum ctl_exit status = job_call_wait(ctl, &call, "workflow", ctl->argv[1], &run);
    if (status != CTL_OK)
        return status;
    status = job_print_outcome(ctl, run, "workflow", ctl->argv[1]);
    resp_value_free(run);
    return status;
}

/* ---- Changing ---- */

/* Prints a note if the run is in `state` and no job will start it. The write has succeeded, so errors are ignored. */
static void note_if_unattended(const struct ctl *ctl, const char *state, const char *note)
{
    const char *const argv[] = {"WORKFLOW", "GET", ctl->argv[1], "BRIEF", "COUNT", "1"};
    struct resp_value *run = NULL;
    if (client_call(ctl->client, false, sizeof argv / sizeof *argv, argv, NULL, &run) == 0 &&
        strcmp(view_text(run, "state"), state) == 0 && view_field(run, "job") == NULL)
        job_say(CTL_OK, "workflow '%s' %s", ctl->argv[1], note);
    resp_value_free(run);
}

/* Sends the write with the verb's optional argument at `index`, which follows `word`, and with its type. */
static enum ctl_exit write_with_value(const struct ctl *ctl, struct job_call *call, int index, const char *word,
                                      int64_t *ret)
{
    struct buf value = {0};
    if (index >= ctl->argc && option_text(ctl->options, "type") != NULL)
        return ctl_say(CTL_USAGE, "--type and --json need a %s", word);
    if (index >= ctl->argc)
        return job_call_write(ctl, call, ret);
    enum ctl_exit status = payload_read_at_most(ctl->argv[index], JOB_RESULT_BYTES_MAX, &value);
    if (status == CTL_OK) {
        job_call_text(call, word);
        job_call_bytes(call, value.text, value.len);
        job_call_option(call, "TYPE", option_text(ctl->options, "type"));
        status = job_call_write(ctl, call, ret);
    }
    buf_release(&value);
    return status;
}

static enum ctl_exit workflow_signal(struct ctl *ctl)
{
    struct job_call call;
    int64_t was_awaited = 0;
    job_call_init(&call, "WORKFLOW", "SIGNAL", ctl->argv[1]);
    job_call_text(&call, ctl->argv[2]);
    job_call_int_option(&call, ctl->options, "ttl", "KEEP");
    enum ctl_exit status = write_with_value(ctl, &call, 3, "PAYLOAD", &was_awaited);
    if (status != CTL_OK)
        return status;
    if (was_awaited == 0)
        note_if_unattended(ctl, "pending", "has not started; check the name if that is unexpected");
    if (ctl->options->json)
        return ctl_print_json(json_pack("{s:b}", "delivered", was_awaited != 0));
    puts(was_awaited != 0 ? "delivered" : "stored");
    return CTL_OK;
}

/* The nodes' logs record who made a decision about a run. */
static void begin_decision(const struct ctl *ctl, struct job_call *call, const char *subcommand, const char *action)
{
    operator_sign(ctl->client);
    operator_audit(ctl->client, action, ctl->argv[1]);
    job_call_init(call, "WORKFLOW", subcommand, ctl->argv[1]);
}

static enum ctl_exit report_decision(const struct ctl *ctl, int64_t has_changed, const char *why_not)
{
    if (has_changed == 0)
        return job_say(CTL_NO, "workflow '%s' %s", ctl->argv[1], why_not);
    note_if_unattended(ctl, "idle", "resumes when a program starts it again");
    return view_changed(ctl, true);
}

static enum ctl_exit workflow_retry(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "RETRY", "workflow retry");
    job_call_int_option(&call, ctl->options, "from-step", "FROMSTEP");
    enum ctl_exit status = job_call_write(ctl, &call, &n);
    return status == CTL_OK ? report_decision(ctl, n, "has nothing to retry") : status;
}

static enum ctl_exit workflow_skip(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "SKIP", "workflow skip");
    enum ctl_exit status = write_with_value(ctl, &call, 2, "RESULT", &n);
    return status == CTL_OK ? report_decision(ctl, n, "has no step to skip") : status;
}

static enum ctl_exit workflow_cancel(struct ctl *ctl)
{
    struct job_call call;
    int64_t n = 0;
    begin_decision(ctl, &call, "CANCEL", "workflow cancel");
    enum ctl_exit status = job_call_write(ctl, &call, &n);
    return status == CTL_OK ? report_decision(ctl, n, "has already finished") : status;
}

static enum ctl_exit workflow_delete(struct ctl *ctl)
{
    return job_call_delete(ctl, "workflow");
}

// clang-format off
static const struct ctl_verb signal_verb = {
    .name = "signal", .usage = "NAME SIGNAL [PAYLOAD]", .args_min = 2, .args_max = 3, .run = workflow_signal,
    .options = OPTIONS(
        OPTION_TTL("If the run does not exist, discard its signals unless it starts within TIME (default: 1d)."),
        OPTION_TYPE_AND_JSON("the payload")),
    .help = {
        .summary = "Send a signal to a run",
        .details = "Prints 'delivered' if a step was waiting for SIGNAL. Otherwise it prints 'stored', and a later "
                   "step can consume the signal, even if the run has not started yet. PAYLOAD becomes the result of "
                   "that step. If PAYLOAD is '-', it is read from standard input.",
        .examples = "holdfast workflow signal deploy:v2 approved\n"
                    "holdfast workflow signal deploy:v2 sized '{\"replicas\": 3}' --json",
        .exits = "0\tThe signal was delivered or stored.\n"
                 "5\tThe cluster rejected the signal, for example because the run is done or canceled."}};

static const struct ctl_verb list_verb = {
    .name = "list", .usage = "[PREFIX] [--state STATE]", .args_max = 1, .run = workflow_list,
    .options = OPTIONS(
        {"state", "STATE", .only_one = "--state or --dead",
         .help = "Select the runs that are pending, running, idle, stopped, done, failed or canceled."},
        {"recent", .help = "List up to 1000 runs that changed most recently, newest first."}),
    .help = {
        .summary = "List the runs with their last steps",
        .details = "Runs are ordered by name. PREFIX selects those whose names start with it.",
        .examples = "holdfast workflow list deploy:\n"
                    "holdfast workflow list --state stopped"}};

static const struct ctl_verb wait_verb = {
    .name = "wait", .usage = "NAME", .args_min = 1, .args_max = 1, .run = workflow_wait,
    .help = {
        .summary = "Wait until a run has finished or stopped, and print its result",
        .details = "The command blocks on the server. Once it has reached the cluster, it keeps waiting through "
                   "failovers and outages.",
        .timeout = "Wait at most TIME (default: no limit).",
        .examples = "holdfast workflow wait deploy:v2 --timeout 100ms || echo $?",
        .exits = "0\tThe run is done.\n"
                 "1\tThe run has failed or stopped, was canceled, or does not exist.\n"
                 "9\tThe timeout expired."}};

static const struct ctl_verb cancel_verb = {
    .name = "cancel", .usage = "NAME", .args_min = 1, .args_max = 1, .run = workflow_cancel,
    .help = {
        .summary = "Cancel a run",
        .details = "The worker loses the run. Recorded steps stay, and their effects are not undone.",
        .examples = "holdfast workflow cancel deploy:v2",
        .exits = "0\tThe run was canceled.\n"
                 "1\tThe run does not exist or has already finished."}};

static const struct ctl_verb retry_verb = {
    .name = "retry", .usage = "NAME [--from-step N]", .args_min = 1, .args_max = 1, .run = workflow_retry,
    .options = OPTIONS(
        {"from-step", "N", OPTION_INTEGER, 1, INT64_MAX, .expected = "the position of a step, from 1",
         .help = "Delete step N and all later steps, so that they are executed again. Use this after changing a "
                 "workflow's steps."}),
    .help = {
        .summary = "Let a stopped, failed or canceled run continue",
        .details = "The last step is executed again, unless it is done or skipped. For a run in a backoff or a "
                   "sleep, the rest of the delay is skipped. A run that is done never runs again.\n" HELP_RESUMING,
        .examples = "holdfast workflow retry deploy:v2",
        .exits = "0\tThe run can continue.\n"
                 "1\tThe run or the step does not exist, or there is nothing to retry."}};

static const struct ctl_verb skip_verb = {
    .name = "skip", .usage = "NAME [RESULT]", .args_min = 1, .args_max = 2, .run = workflow_skip,
    .options = OPTIONS(OPTION_TYPE_AND_JSON("RESULT")),
    .help = {
        .summary = "Skip the last step of a run, and let the run continue",
        .details = "Use this command when you have finished an interrupted or failed step by hand, or to end a "
                   "sleep or a wait. The worker receives RESULT as the step's result. If RESULT is '-', it is read "
                   "from standard input.\n" HELP_RESUMING,
        .examples = "holdfast workflow skip deploy:v1 'migrated by hand'",
        .exits = "0\tThe step was skipped.\n"
                 "1\tThe run does not exist, or has no step to skip.\n"
                 "5\tThe cluster rejected the request, for example because a worker is executing the step."}};

static const struct ctl_verb delete_verb = {
    .name = "delete", .usage = "NAME [--force]", .args_min = 1, .args_max = 1, .run = workflow_delete,
    .options = OPTIONS({"force", .help = "Delete the run even if it has started and not finished."}),
    .help = {
        .summary = "Delete a run with its steps and signals",
        .details = "Afterward, the same name starts a new run, which repeats all steps. Deleting an unfinished run "
                   "also cancels its job. To stop a run and keep its record, cancel it instead.",
        .examples = "holdfast workflow delete deploy:v2 --force"}};

const struct ctl_command workflow_command = {
    .name = "workflow", .group = GROUP_JOBS, .run = ctl_run_verb, .args_min = 1, .args_max = INT_MAX,
    .writes_once = true, .has_json = true,
    .verbs = VERBS(&signal_verb, &list_verb, &workflow_show_verb, &wait_verb, &cancel_verb, &retry_verb, &skip_verb,
                   &delete_verb),
    .help = {
        .summary = "Inspect, signal and repair the runs of workflows",
        .exits = "0\tSuccess.\n"
                 "1\tThe run does not exist.\n"
                 "5\tThe cluster rejected the request. The message gives the reason."}};
// clang-format on
